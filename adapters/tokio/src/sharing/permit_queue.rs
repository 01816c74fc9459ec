//! The local queue for a semaphore, or for the readers of a store that limits their number.
//!
//! The queue has one *place* for each grant that the store can give. A caller needs a place to ask
//! the store, and keeps it for as long as it holds its grant.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::poll_immediate;
use tenure_core::{Access, Wait};
use tenure_support::locked;
use tokio::{sync::Semaphore, time::timeout};

use super::lease;
use crate::{
    contention::{Epoch, Key, Obstacle, Outcomes, Registered, Registry, Window, timeout_error},
    context::{Contended, LockContext},
    error::AcquireError,
    guard::Guard,
};

/// The queues that have a holder or a waiter.
static QUEUES: Registry<Queue> = Registry::new();

/// Admits as many callers as the store can grant, in FIFO order. The others send nothing.
///
/// It decides only who asks the store. Each caller gets its own grant there.
pub(super) struct PermitQueue {
    key: Key,
    places: u32,
}

struct Queue {
    places: Semaphore,
    state: Mutex<State>,
}

struct State {
    /// How many places have no grant.
    ungranted: u32,
    /// For each slot, how many callers hold it or are asking for it.
    users: Vec<u32>,
    /// The slot that was freed last.
    freed: Option<u32>,
    window: Window,
}

/// A caller's admission. Dropping it admits the next caller.
pub(super) struct Place {
    queue: Arc<Registered<Queue>>,
    /// Whether it counts towards the limit. A caller that cannot wait is admitted beyond that.
    counted: bool,
    /// Whether the caller has waited behind others of its process.
    waited: AtomicBool,
    outcomes: Outcomes,
    /// When the caller's acquire began.
    since: Epoch,
    granted: bool,
    /// The slot that the caller holds or is asking for.
    slot: Mutex<Option<u32>>,
}

/// A caller in the [`Window`].
pub(super) struct SlotWaiter<'a> {
    place: &'a Place,
    id: u64,
}

impl PermitQueue {
    pub(super) fn new(lock: &LockContext, access: Access, places: u32) -> Self {
        Self { key: Key::new(lock, access), places }
    }

    /// Waits for a place. A caller with no time left asks the store even if there is none, because
    /// a holder may have lost its grant without knowing yet.
    pub(super) async fn enter(
        &self,
        lock: &LockContext,
        wait: Wait,
    ) -> Result<Place, AcquireError> {
        let queue = self.open();
        let counted = match queue.places.try_acquire() {
            Ok(permit) => {
                // `Place` returns the permit when it is dropped.
                permit.forget();
                true
            }
            Err(_) => false,
        };
        let must_wait = !counted && lease::time_left(lock, wait) != Some(Duration::ZERO);
        let mut place = Place {
            queue,
            counted,
            waited: AtomicBool::new(must_wait),
            outcomes: Outcomes::of(lock),
            since: Epoch::begin(),
            granted: false,
            slot: Mutex::new(None),
        };

        if must_wait {
            place.wait_for_admission(lock, wait).await?;
        }
        Ok(place)
    }

    fn open(&self) -> Arc<Registered<Queue>> {
        QUEUES.open(self.key.clone(), || {
            let state = State {
                ungranted: self.places,
                users: Vec::new(),
                freed: None,
                window: Window::new(),
            };
            Queue { places: Semaphore::new(self.places as usize), state: Mutex::new(state) }
        })
    }
}

impl Place {
    /// Returns whether the caller has waited behind others of its process.
    pub(super) fn waited(&self) -> bool {
        self.waited.load(Ordering::Relaxed)
    }

    /// Adds the caller to those that want a slot, until the result is dropped.
    pub(super) fn want_slot(&self) -> SlotWaiter<'_> {
        SlotWaiter { place: self, id: locked(&self.queue.state).window.join() }
    }

    /// Runs `work` until the end of `wait`. A timeout is reported as `Busy` if the caller has
    /// waited behind holders or was refused, unless the store is failing.
    pub(super) async fn within<T>(
        &self,
        lock: &LockContext,
        wait: Wait,
        work: impl Future<Output = T>,
    ) -> Result<T, AcquireError> {
        let Some(time_left) = lease::time_left(lock, wait) else { return Ok(work.await) };
        timeout(time_left, work).await.map_err(|_| timeout_error(self.obstacle()))
    }

    /// Returns what has kept the caller from a grant. It leaves out the holder's token, because a
    /// semaphore has several holders.
    pub(super) fn obstacle(&self) -> Option<Obstacle> {
        // A caller that waited behind others relies on the latest answer that any of them got.
        let since = if self.waited() { Epoch::default() } else { self.since };
        let obstacle =
            self.outcomes.obstacle(since).or_else(|| self.outcomes.held_back(self.since))?;
        Some(obstacle.map(|_| Contended::default()))
    }

    /// Records that another waiter holds the semaphore's queue, or this process every place.
    pub(super) fn found_busy(&self) {
        self.outcomes.shared();
        self.outcomes.held(Contended::default());
    }

    /// Returns the slot to ask for first: one that no other local caller has or is asking for. It
    /// is the caller's previous choice, the one that was freed last, or else `preferred`, if
    /// possible.
    pub(super) fn choose_slot(&self, limit: u32, preferred: u32) -> u32 {
        let mut state = locked(&self.queue.state);
        let mut chosen = locked(&self.slot);
        state.users.resize(limit as usize, 0);

        let first = chosen.or(state.freed).unwrap_or(preferred);
        state.move_user(&mut chosen, None);

        let mut slots = (first..limit).chain(0..first);
        let slot = slots.find(|slot| state.users[*slot as usize] == 0).unwrap_or(first);
        state.move_user(&mut chosen, Some(slot));
        slot
    }

    /// Keeps the place until the lease of `guard` is lost, or its release has been answered.
    pub(super) fn keep_for(mut self, guard: &Guard, slot: Option<u32>) {
        let mut state = locked(&self.queue.state);
        state.move_user(&mut locked(&self.slot), slot);
        if self.counted {
            state.ungranted -= 1;
        }
        drop(state);

        self.granted = true;
        self.outcomes.shared();
        guard.view().keep_until_end(Box::new(self));
    }

    async fn wait_for_admission(
        &mut self,
        lock: &LockContext,
        wait: Wait,
    ) -> Result<(), AcquireError> {
        // Joins the queue before it reports the wait, so that no later caller overtakes it.
        let mut admission = pin!(self.queue.places.acquire());
        let admitted = poll_immediate(&mut admission).await;

        // Nobody asks the store while all places have grants, so an old failure would stay.
        if locked(&self.queue.state).ungranted == 0 {
            self.found_busy();
        }
        self.report_wait(lock);

        let admitted = match admitted {
            Some(admitted) => admitted,
            None => self.within(lock, wait, admission).await?,
        };
        if let Ok(permit) = admitted {
            permit.forget();
            self.counted = true;
        }
        Ok(())
    }

    /// Reports that the caller waits behind others of its process.
    fn report_wait(&self, lock: &LockContext) {
        self.outcomes.queued();
        lock.notify_contended(Contended::default());
    }
}

impl SlotWaiter<'_> {
    /// Waits until the caller may ask the store. The first wait is reported to `lock`.
    pub(super) async fn admitted(&self, lock: &LockContext) {
        poll_fn(|cx| {
            let admitted = locked(&self.place.queue.state).window.poll_admitted(self.id, cx);
            if admitted.is_pending() && !self.place.waited() {
                self.place.waited.store(true, Ordering::Relaxed);
                self.place.report_wait(lock);
            }
            admitted
        })
        .await;
    }

    /// Records that the caller got a slot without waiting.
    pub(super) fn granted(&self) {
        locked(&self.place.queue.state).window.grant(false);
    }

    /// Records that the caller got no slot. Returns whether it is the first, who now waits at the
    /// store.
    pub(super) fn refused(&self) -> bool {
        let window = &mut locked(&self.place.queue.state).window;
        window.refuse();
        window.is_first(self.id)
    }

    /// Runs the first caller's wait at the store.
    pub(super) async fn wait<T>(
        &self,
        wait: impl Future<Output = Result<T, AcquireError>>,
    ) -> Result<T, AcquireError> {
        let granted = wait.await?;
        locked(&self.place.queue.state).window.grant(true);
        Ok(granted)
    }
}

impl Drop for SlotWaiter<'_> {
    fn drop(&mut self) {
        if !self.place.queue.generation.is_inherited() {
            let next = locked(&self.place.queue.state).window.leave(self.id);
            for waker in next {
                waker.wake();
            }
        }
    }
}

impl State {
    fn move_user(&mut self, from: &mut Option<u32>, to: Option<u32>) {
        if let Some(users) = from.and_then(|slot| self.users.get_mut(slot as usize)) {
            *users -= 1;
        }
        if let Some(users) = to.and_then(|slot| self.users.get_mut(slot as usize)) {
            *users += 1;
        }
        *from = to;
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        if self.queue.generation.is_inherited() {
            return;
        }

        let mut state = locked(&self.queue.state);
        let mut next = Vec::new();
        if self.granted {
            state.freed = *locked(&self.slot);
            next = state.window.free();
            if self.counted {
                state.ungranted += 1;
            }
        }
        state.move_user(&mut locked(&self.slot), None);
        drop(state);

        for waker in next {
            waker.wake();
        }
        if self.counted {
            self.queue.places.add_permits(1);
        }
    }
}
