//! A call's place in the queue of its name.
//!
//! The callers of one lock wait in a local queue. Only the first is *admitted*, which means that it
//! may send requests to the store.

use alloc::{collections::BTreeMap, sync::Arc};
use core::{future::poll_fn, task::Poll, time::Duration};

use tenure_core::{DenyReason, Event, Instant, LeaseConfig, Reply, Token};

use super::queue::Queue;
use crate::{alarm::Alarm, call::Observer, error::Error, host::Host, mutex::Mutex, store::Step};

/// What the clones of a client share. A name takes no memory once its callers have left.
#[derive(Default)]
pub(super) struct Queues {
    by_name: BTreeMap<Arc<str>, Queue>,
    /// How many callers have joined any queue. It numbers the places.
    arrivals: u64,
    /// How many places exist. A slow cleanup keeps its place after its queue has passed it over.
    places: usize,
    /// The name and the token of the last grant. If the next grant of that name does not have a
    /// higher token, the store has lost its data.
    last_grant: Option<(Arc<str>, Token)>,
}

impl Queues {
    /// Returns whether every call and every cleanup has ended.
    pub(super) const fn is_idle(&self) -> bool {
        self.places == 0
    }
}

/// A caller's place in a queue. Dropping it leaves the queue.
pub(super) struct Place<H: Host> {
    host: H,
    queues: Arc<Mutex<Queues>>,
    name: Arc<str>,
    number: u64,
}

/// The state that an admitted caller inherits from the earlier callers.
pub(super) struct Admission {
    pub(super) waiting_since: Instant,
    pub(super) last_token: Option<Token>,
    /// How long the last acquire took, or zero.
    pub(super) round_trip: Duration,
}

impl<H: Host> Place<H> {
    pub(super) fn join(host: H, shared: &Arc<Mutex<Queues>>, name: Arc<str>, now: Instant) -> Self {
        let mut queues = shared.lock();
        queues.places += 1;
        queues.arrivals += 1;
        let number = queues.arrivals;

        let queue = queues.by_name.entry(Arc::clone(&name)).or_insert_with(|| Queue::new(now));
        queue.insert(number, None);
        Self { host, queues: Arc::clone(shared), name, number }
    }

    /// Waits until the caller may ask the store. A `deadline` of `None` does not wait.
    pub(super) async fn wait(&self, deadline: Option<Instant>) -> Result<Admission, Error> {
        let end = deadline.unwrap_or(Instant::ZERO);
        let mut alarm = Alarm::new();

        poll_fn(|cx| {
            let now = self.host.now();
            // Dropping a waker can drop a task and its calls, so it must outlast the mutex's guard.
            let _old_waker;
            let mut queues = self.queues.lock();
            let Queues { by_name, last_grant, .. } = &mut *queues;
            // The queue exists, because another caller can remove this one only after its
            // admission.
            let Some(queue) = by_name.get_mut(&self.name) else { unreachable!() };
            _old_waker = queue.take_waker(self.number);

            let start = queue.admission_time(self.number, now);
            if start <= now {
                let own_grant = last_grant.as_ref().filter(|(name, _)| *name == self.name);
                let last_token = own_grant.map(|(_, token)| *token);
                return Poll::Ready(Ok(Admission {
                    waiting_since: queue.waiting_since(),
                    last_token,
                    round_trip: queue.round_trip(),
                }));
            }
            if end <= now {
                return Poll::Ready(Err(queue.refusal(deadline.is_some())));
            }

            queue.insert(self.number, Some(cx.waker().clone()));
            drop(queues);
            alarm.wake_by(start.min(end), &self.host, cx);
            Poll::Pending
        })
        .await
    }

    /// Lets the next caller proceed after `remaining`, even if this place still exists.
    pub(super) fn expire_after(&self, remaining: Duration) {
        let now = self.host.now();
        self.update(|queue| queue.expire_first_after(now, remaining));
    }

    /// Changes the queue, unless this caller is no longer the first.
    fn update(&self, change: impl FnOnce(&mut Queue)) {
        if let Some(queue) = self.queues.lock().by_name.get_mut(&self.name)
            && queue.is_first(self.number)
        {
            change(queue);
        }
    }

    /// Records a grant or a renewal.
    fn record_lease(&self, config: LeaseConfig) {
        let now = self.host.now();
        self.update(|queue| queue.record_lease(now, config));
    }
}

impl<H: Host> Observer for &Place<H> {
    fn observe(&self, step: &Step, config: &LeaseConfig) {
        match step {
            Step::Event(Event::Acquired { token, .. }) => {
                self.queues.lock().last_grant = Some((Arc::clone(&self.name), *token));
                self.record_lease(*config);
            }
            Step::Replied { reply: Reply::Renewed { .. }, .. } => self.record_lease(*config),
            Step::Replied { reply: Reply::Granted { .. }, round_trip } => {
                self.update(|queue| queue.replied(*round_trip));
            }
            Step::Replied { reply: Reply::Busy { .. }, round_trip } => {
                self.update(|queue| queue.found_busy(*round_trip));
            }
            Step::Failed(message) => self.update(|queue| queue.failed(Some(message))),
            Step::Event(Event::Denied { reason: DenyReason::Failed(_) }) => {
                self.update(|queue| queue.failed(None));
            }
            Step::Continue | Step::Event(_) | Step::Replied { .. } | Step::Wait(_) => {}
        }
    }
}

impl<H: Host> Drop for Place<H> {
    fn drop(&mut self) {
        let now = self.host.now();
        let mut queues = self.queues.lock();
        queues.places -= 1;
        let Some(queue) = queues.by_name.get_mut(&self.name) else { return };

        let _own_waker = queue.take_waker(self.number);
        let next = queue.remove(self.number, now);
        if queue.is_empty() {
            queues.by_name.remove(&self.name);
        }

        drop(queues);
        if let Some(waker) = next {
            waker.wake();
        }
    }
}
