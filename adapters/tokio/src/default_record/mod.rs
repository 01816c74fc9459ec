//! Records the holder of a lease that has lived until a renewal, unless its lock says otherwise.
//!
//! Each recorded lease has a task that writes the record, and erases it when the lease ends. The
//! lease never waits for that task.

mod sender;

use std::{
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use tenure_core::{Instant, Nonce, Token};
use tenure_store::{DefaultRecords, HolderRecord, Store};
use tenure_support::locked;
use tokio::{runtime::Handle, sync::mpsc};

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

/// One entry for each recorded lease. It can be upgraded until that lease's task has ended.
static PLACES: PerProcess<Mutex<Vec<Weak<Place>>>> = PerProcess::new();

/// A lease's handle to its record. Dropping it erases the record in the background.
pub(crate) struct DefaultRecord {
    lock: Arc<LockContext>,
    task: mpsc::UnboundedSender<Message>,
}

enum Message {
    Renewed,
    /// The lease has ended. Closing the store and exiting wait until these guards are dropped.
    Ended {
        _close: DelayClose,
        _exit: Option<PendingRelease>,
    },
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
        let ttl = lock.config.term();
        let record = |grant| HolderRecord { grant, ttl, info: info.clone() };
        let records = lock.grants(nonce, token).into_iter().map(record).collect();

        let keeper = Keeper { lock: Arc::clone(lock), records, place };
        let (task, messages) = mpsc::unbounded_channel();
        runtime.spawn(keeper.run(messages));
        Some(Box::new(Self { lock: Arc::clone(lock), task }))
    }

    /// Reports a later renewal, at which the record is written again if that is necessary.
    pub(crate) fn renewed(&self) {
        drop(self.task.send(Message::Renewed));
    }
}

impl Drop for DefaultRecord {
    fn drop(&mut self) {
        drop(self.task.send(Message::Ended {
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
    async fn run(self, mut messages: mpsc::UnboundedReceiver<Message>) {
        let Some(store) = records_of(&*self.lock.store) else { return };
        let mut due = self.write(store).await;

        let _delays = loop {
            match messages.recv().await {
                Some(Message::Renewed) if self.lock.now() >= due && !messages.is_closed() => {
                    due = self.write(store).await;
                }
                Some(Message::Renewed) => {}
                ended => break ended,
            }
        };

        let grants = self.records.into_iter().map(|record| record.grant);
        self.place.sender.erase(store, grants).await;
    }

    /// Writes the record, and returns when the next write is due.
    async fn write(&self, store: &dyn DefaultRecords) -> Instant {
        let now = self.lock.now();
        match self.place.sender.write(store, &self.records).await {
            Ok(refresh) => refresh.and_then(|it| now.checked_add(it)).unwrap_or(Instant::NEVER),
            Err(error) => {
                tracing::debug!(lock = %self.lock.name, %error, "the holder was not recorded");
                if is_permanent(&error) { Instant::NEVER } else { now }
            }
        }
    }
}

fn records_of(store: &dyn Store) -> Option<&dyn DefaultRecords> {
    store.admin()?.default_records()
}
