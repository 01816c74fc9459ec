//! The waits of each runtime in the order of their due times, and the task that follows them.

use std::{
    collections::BTreeMap,
    mem,
    sync::{Arc, Mutex},
    time::Duration,
};

use foldhash::HashMap;
use tenure_support::locked;
use tokio::{
    runtime::{Handle, Id},
    sync::Notify,
    time::{Instant, timeout_at},
};

use super::overdue::Waiter;
use crate::process::fork::{Generation, PerProcess};

/// A runtime has an entry for as long as it has the task.
static WAITS: PerProcess<Mutex<HashMap<Id, Waits>>> = PerProcess::new();

/// When a wait is overdue, and a number that tells simultaneous ones apart.
type Position = (Instant, usize);

struct Waits {
    by_due: BTreeMap<Position, Arc<Waiter>>,
    /// When the task wakes by itself. Most waits are due later, and so need not wake it.
    alarm: Instant,
    has_earlier_alarm: Arc<Notify>,
}

/// A wait's place in the order. Dropping it removes the wait.
pub(super) struct Registration {
    runtime: Id,
    position: Position,
    generation: Generation,
}

impl Registration {
    /// Has `runtime` tell `waiter` that it is overdue, after `delay`.
    pub(super) fn new(runtime: &Handle, delay: Duration, waiter: Arc<Waiter>) -> Self {
        // In a test, each runtime can have its own paused time.
        let _entered = runtime.enter();
        let due = Instant::now() + delay;
        let position = (due, Arc::as_ptr(&waiter).addr());

        let mut all = locked(WAITS.get());
        let needs_task = !all.contains_key(&runtime.id());
        let waits = all.entry(runtime.id()).or_insert_with(|| Waits {
            by_due: BTreeMap::new(),
            alarm: due,
            has_earlier_alarm: Arc::default(),
        });
        waits.by_due.insert(position, waiter);
        if due < waits.alarm {
            waits.alarm = due;
            waits.has_earlier_alarm.notify_one();
        }
        let has_earlier_alarm = Arc::clone(&waits.has_earlier_alarm);
        drop(all);

        if needs_task {
            runtime.spawn(Task { runtime: runtime.id(), has_earlier_alarm }.run());
        }
        Self { runtime: runtime.id(), position, generation: Generation::current() }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        if self.generation.is_inherited() {
            return;
        }
        if let Some(waits) = locked(WAITS.get()).get_mut(&self.runtime) {
            waits.by_due.remove(&self.position);
        }
    }
}

/// Follows the waits of one runtime, until it wakes and finds none.
struct Task {
    runtime: Id,
    has_earlier_alarm: Arc<Notify>,
}

impl Task {
    async fn run(self) {
        while let Some((overdue, alarm)) = self.take_overdue() {
            for waiter in overdue.into_values() {
                waiter.become_overdue();
            }
            let _ = timeout_at(alarm, self.has_earlier_alarm.notified()).await;
        }
    }

    /// Returns the waits that are overdue and the next alarm, or `None` if the task should end.
    fn take_overdue(&self) -> Option<(BTreeMap<Position, Arc<Waiter>>, Instant)> {
        let now = Instant::now();
        let mut all = locked(WAITS.get());
        let waits = all.get_mut(&self.runtime)?;
        // The task stays until its alarm, so that a series of short waits does not start one each.
        if waits.by_due.is_empty() && waits.alarm <= now {
            all.remove(&self.runtime);
            return None;
        }

        let later = waits.by_due.split_off(&(now, usize::MAX));
        let overdue = mem::replace(&mut waits.by_due, later);
        if let Some(((due, _), _)) = waits.by_due.first_key_value() {
            waits.alarm = *due;
        }
        Some((overdue, waits.alarm))
    }
}

/// Removes the entry of a runtime that shuts down, unless it belongs to a newer task.
impl Drop for Task {
    fn drop(&mut self) {
        let mut all = locked(WAITS.get());
        let is_own = |waits: &Waits| Arc::ptr_eq(&waits.has_earlier_alarm, &self.has_earlier_alarm);
        if all.get(&self.runtime).is_some_and(is_own) {
            let waits = all.remove(&self.runtime);
            // The waiters' locks may own a store, which must not be dropped under the mutex.
            drop(all);
            drop(waits);
        }
    }
}
