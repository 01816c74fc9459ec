//! Records the holder of a lease that has lived until a renewal, unless its lock says otherwise.
//!
//! Each recorded lease has a task that writes the record, and erases it when the lease ends. The
//! lease never waits for that task.

mod sender;

use std::{
    pin::pin,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use futures_util::future::{Either, select};
use tenure_core::{Instant, Nonce, Token};
use tenure_store::{DefaultRecords, HolderRecord, Store};
use tenure_support::locked;
use tokio::{
    runtime::Handle,
    sync::{mpsc, oneshot},
    time::timeout,
};

use self::sender::Sender;
use crate::{
    context::LockContext,
    host,
    process::{delay_close::DelayClose, exit::PendingRelease, fork::PerProcess},
    store_call::is_permanent,
};

/// The most leases of a process that have a record at a time. A record for each of thousands of
/// leases would multiply the store's work.
const MAX_RECORDED: usize = 64;

/// The longest pause between two attempts to write a record.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

/// How long a record can delay a close or an exit. One that is left behind is never shown.
const LONGEST_DELAY: Duration = Duration::from_secs(2);

/// One entry for each recorded lease. It can be upgraded until that lease's task has ended.
static PLACES: PerProcess<Mutex<Vec<Weak<Place>>>> = PerProcess::new();

/// A lease's handle to its record. Dropping it erases the record in the background.
pub(crate) struct DefaultRecord {
    lock: Arc<LockContext>,
    /// Has a message for each renewal, and closes at the end of the lease.
    renewals: mpsc::UnboundedSender<()>,
    end: Option<oneshot::Sender<Delays>>,
}

/// Closing the store and exiting wait until this is dropped.
struct Delays {
    _close: DelayClose,
    _exit: Option<PendingRelease>,
}

/// One of the [`MAX_RECORDED`] places.
struct Place {
    store: usize,
    sender: Arc<Sender>,
}

/// The state of a record's task.
struct Keeper {
    lock: Arc<LockContext>,
    /// A permit has two: those of its slot and of the name.
    records: Vec<HolderRecord>,
    place: Arc<Place>,
}

impl DefaultRecord {
    /// Begins to record a lease that has been `held_for` some time. Returns `None` if its lock or
    /// its store has no such records, or if no place is free.
    pub(crate) fn start(
        lock: &Arc<LockContext>,
        nonce: Nonce,
        token: Token,
        held_for: Duration,
    ) -> Option<Box<Self>> {
        if !lock.records_by_default() {
            return None;
        }
        records_of(&*lock.store)?;
        let runtime = Handle::try_current().ok()?;
        let place = Place::take(lock)?;

        let since = host::wall_clock().checked_sub(held_for)?;
        let info = host::this_process(None, since);
        let ttl = lock.config.ttl();
        let record = |grant| HolderRecord { grant, ttl, info: info.clone() };
        let records = lock.grants(nonce, token).into_iter().map(record).collect();

        let keeper = Keeper { lock: Arc::clone(lock), records, place };
        let (renewals, renewed) = mpsc::unbounded_channel();
        let (end, ended) = oneshot::channel();
        runtime.spawn(delay_exit(keeper.run(renewed), ended));
        Some(Box::new(Self { lock: Arc::clone(lock), renewals, end: Some(end) }))
    }

    /// Reports a later renewal, at which the record is written again if that is necessary.
    pub(crate) fn renewed(&self) {
        // The task may have ended with its runtime.
        let _ = self.renewals.send(());
    }
}

impl Drop for DefaultRecord {
    fn drop(&mut self) {
        let Some(end) = self.end.take() else { return };
        drop(end.send(Delays {
            _close: DelayClose::of(&self.lock.store),
            _exit: self.lock.background.then(PendingRelease::begin),
        }));
    }
}

impl Place {
    fn take(lock: &LockContext) -> Option<Arc<Self>> {
        let store = lock.parent().unwrap_or(lock).store.instance();
        let mut places = locked(PLACES.get());
        places.retain(|place| place.strong_count() > 0);
        if places.len() >= MAX_RECORDED {
            return None;
        }

        let neighbour = places.iter().filter_map(Weak::upgrade).find(|place| place.store == store);
        let sender = neighbour.map(|place| Arc::clone(&place.sender)).unwrap_or_default();
        let place = Arc::new(Self { store, sender });
        places.push(Arc::downgrade(&place));
        Some(place)
    }
}

impl Keeper {
    async fn run(self, mut renewals: mpsc::UnboundedReceiver<()>) {
        let Some(store) = records_of(&*self.lock.store) else { return };
        let began = self.lock.now();
        let mut due = self.write(store, began).await;

        while renewals.recv().await.is_some() {
            if self.lock.now() >= due && !renewals.is_closed() {
                due = self.write(store, began).await;
            }
        }

        let grants = self.records.into_iter().map(|record| record.grant);
        self.place.sender.erase(store, grants).await;
    }

    /// Writes the record, and returns when the next write is due. The first one `began` earlier.
    async fn write(&self, store: &dyn DefaultRecords, began: Instant) -> Instant {
        let now = self.lock.now();
        let pause = match self.place.sender.write(store, &self.records).await {
            Ok(refresh) => refresh,
            Err(error) => {
                tracing::debug!(lock = %self.lock.name, %error, "the holder was not recorded");
                // The pauses double, because the server may log each failure.
                let pause = now.saturating_since(began).min(LONGEST_PAUSE);
                (!is_permanent(&error)).then_some(pause)
            }
        };
        pause.and_then(|it| now.checked_add(it)).unwrap_or(Instant::NEVER)
    }
}

/// Runs a record's `task`. Once its lease has `ended`, closing and exiting wait for it briefly.
async fn delay_exit(task: impl Future<Output = ()>, ended: oneshot::Receiver<Delays>) {
    let mut task = pin!(task);
    let Either::Left((delays, _)) = select(ended, &mut task).await else { return };

    if timeout(LONGEST_DELAY, &mut task).await.is_err() {
        drop(delays);
        task.await;
    }
}

fn records_of(store: &dyn Store) -> Option<&dyn DefaultRecords> {
    store.admin()?.default_records()
}
