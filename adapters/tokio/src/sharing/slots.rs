use std::{
    future::poll_fn,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    task::Poll,
    time::Duration,
};

use futures_util::future::select_all;
use tenure_core::{Arrival, Role, SlotPlan, Wait};
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

use super::lease;
use crate::{
    context::{Contended, LockContext, Options},
    driver::Driver,
    error::{AcquireError, LockError},
    guard::Guard,
    request,
};

/// For how many shortest polls a caller waits at the slots before it joins the queue.
const BRIEF_POLLS: u32 = 5;

const NO_SLOT: u32 = u32::MAX;

/// The slots of a semaphore: one ordinary lock each (S38).
pub(super) struct Slots {
    lock: Arc<LockContext>,
    slots: Vec<(u32, Arc<LockContext>)>,
    plan: SlotPlan,
    queue: Arc<LockContext>,
    /// The slot that was granted last. A caller that acquires in a loop has just freed it.
    last: AtomicU32,
}

type Found = Result<(u32, Guard), AcquireError>;

impl Slots {
    pub(super) fn new(lock: &Arc<LockContext>, plan: SlotPlan) -> Result<Self, LockError> {
        let config = lease::reconfigured(&lock.config, lock.store.profile(), plan.waiting)?;
        let slot = |number| {
            let name = lease::derived_name(&lock.name, Role::Slot(number));
            let options = Options { on_contended: None, ..lock.options() };
            let mut slot = lock.derive(Arc::clone(&lock.store), name, options);
            slot.config = config;
            (number, Arc::new(slot))
        };
        Ok(Self {
            lock: Arc::clone(lock),
            slots: (0..plan.limit).map(slot).collect(),
            plan,
            queue: lease::for_ordering(lock, Role::Queue(plan.limit)),
            last: AtomicU32::new(NO_SLOT),
        })
    }

    /// Acquires any one slot.
    pub(super) async fn acquire(&self, wait: Wait) -> Found {
        let first = match self.last.swap(NO_SLOT, Ordering::Relaxed) {
            NO_SLOT => lease::random_below(&self.lock, self.plan.limit)?,
            last => last,
        };
        // What a slot or the queue says about its holder is not about the semaphore.
        let found = self
            .find(first, wait)
            .await
            .map_err(|error| if matches!(error, AcquireError::Busy(_)) { busy() } else { error })?;
        self.last.store(found.0, Ordering::Relaxed);
        Ok(found)
    }

    async fn find(&self, first: u32, wait: Wait) -> Found {
        let time_left = lease::time_left(&self.lock, wait);
        let once = time_left == Some(Duration::ZERO);
        if self.plan.arrival == Arrival::WaitBriefly && !once {
            return match self.wait_briefly(first, wait).await {
                Some(found) => found,
                None => self.wait_in_queue(first, wait).await,
            };
        }
        let mut contended = false;
        let found = if once {
            self.try_each(first, &mut contended).await
        } else {
            let arrive = self.arrive(first, &mut contended);
            match timeout(time_left.unwrap_or(Duration::MAX), arrive).await {
                Ok(found) => found,
                Err(_) if contended => return Err(busy()),
                Err(_) => return Err(AcquireError::Failed(request::timed_out())),
            }
        };
        if matches!(found, Err(AcquireError::Busy(_))) {
            self.lock.notify_contended(Contended::default());
        }
        // The queue's machine retries after a failure, or reports it if it is permanent.
        if once || found.is_ok() { found } else { self.wait_in_queue(first, wait).await }
    }

    /// Asks for one slot after another, and goes on waiting for those that are taken. Returns `None`
    /// a moment after all have refused. This spares a short wait the requests of the queue.
    async fn wait_briefly(&self, first: u32, wait: Wait) -> Option<Found> {
        let (answered, full) = (&AtomicU32::new(0), &Notify::new());
        let mut waits = Vec::new();
        for (number, slot) in self.starting_at(first) {
            waits.push(Box::pin(async move {
                let driver = Driver::start(slot, wait, None)?;
                driver.answered().await;
                if answered.fetch_add(1, Ordering::Relaxed) + 1 == self.plan.limit {
                    full.notify_one();
                }
                let token = driver.granted().await?;
                Ok((*number, Guard::new(driver, token)))
            }));
        }
        let any = poll_fn(|cx| {
            (0..)
                .zip(&mut waits)
                .take_while(|(position, _)| *position <= answered.load(Ordering::Relaxed))
                .map(|(_, waiting)| waiting.as_mut().poll(cx))
                .find(Poll::is_ready)
                .unwrap_or(Poll::Pending)
        });
        let moment = async {
            full.notified().await;
            self.lock.notify_contended(Contended::default());
            sleep(self.lock.config.poll_pause().0.saturating_mul(BRIEF_POLLS)).await;
        };
        tokio::select! {
            biased;
            found = any => Some(found),
            () = moment => None,
        }
    }

    /// Tries the slots, unless that would overtake a waiter who has no chance to compete.
    async fn arrive(&self, first: u32, contended: &mut bool) -> Found {
        if self.plan.arrival == Arrival::InspectQueue {
            let taken = lease::is_taken(&*self.queue.store, &self.queue.name);
            if matches!(timeout(self.lock.config.attempt_timeout(), taken).await, Ok(Ok(true))) {
                return Err(busy());
            }
        }
        self.try_each(first, contended).await
    }

    async fn try_each(&self, first: u32, contended: &mut bool) -> Found {
        for (number, slot) in self.starting_at(first) {
            match lease::acquire(slot, Wait::Once).await {
                Err(AcquireError::Busy(_)) => *contended = true,
                result => return result.map(|guard| (*number, guard)),
            }
        }
        Err(busy())
    }

    /// Waits for all slots at once, each in the store's own way, so any release wakes the caller.
    async fn wait_in_queue(&self, first: u32, wait: Wait) -> Found {
        let _turn = tokio::select! {
            biased;
            turn = lease::acquire(&self.queue, wait) => turn?,
            found = self.try_now_and_then(first) => return Ok(found),
        };
        if self.plan.tries_before_waiting {
            let time_left = lease::time_left(&self.lock, wait).unwrap_or(Duration::MAX);
            if let Ok(Ok(found)) = timeout(time_left, self.try_each(first, &mut false)).await {
                return Ok(found);
            }
        }
        let mut waits = Vec::new();
        for (number, slot) in self.starting_at(first) {
            waits.push(Box::pin(async move { Ok((*number, lease::acquire(slot, wait).await?)) }));
        }
        select_all(waits).await.0
    }

    /// Tries the slots once in each TTL. A suspended waiter keeps the queue if it is a session lock.
    async fn try_now_and_then(&self, first: u32) -> (u32, Guard) {
        loop {
            sleep(self.lock.config.term()).await;
            if let Ok(found) = self.try_each(first, &mut false).await {
                return found;
            }
        }
    }

    fn starting_at(&self, first: u32) -> impl Iterator<Item = &(u32, Arc<LockContext>)> + Send {
        self.slots.iter().cycle().skip(first as usize).take(self.slots.len())
    }
}

fn busy() -> AcquireError {
    AcquireError::Busy(Contended::default())
}
