//! Sends the records of one store, one request at a time. Those that wait for a turn share it.

use std::{mem, sync::Mutex, time::Duration};

use tenure_store::{DefaultRecords, HolderRecord, RecordedGrant, StoreError};
use tenure_support::locked;
use tokio::{
    sync::{self, oneshot},
    task::yield_now,
    time::sleep,
};

/// How long a write waits for the records of leases that are renewed at about the same time.
const GATHER: Duration = Duration::from_millis(50);

/// The pause before the one retry of an erasure, which may have met a short lock on the table.
const ERASE_AGAIN: Duration = Duration::from_millis(500);

/// After how long a write must be repeated, if at all.
type Written = Result<Option<Duration>, StoreError>;

#[derive(Default)]
pub(super) struct Sender {
    /// Held during a request, so that a renewal is never behind more than one of them.
    turn: sync::Mutex<()>,
    unwritten: Mutex<Writes>,
    ended: Mutex<Vec<RecordedGrant>>,
}

#[derive(Default)]
struct Writes {
    records: Vec<HolderRecord>,
    callers: Vec<oneshot::Sender<Written>>,
}

impl Sender {
    /// Writes `records`, together with all others that wait for that.
    pub(super) async fn write(
        &self,
        store: &dyn DefaultRecords,
        records: &[HolderRecord],
    ) -> Written {
        let (caller, result) = oneshot::channel();
        {
            let mut unwritten = locked(&self.unwritten);
            unwritten.records.extend_from_slice(records);
            unwritten.callers.push(caller);
        }

        sleep(GATHER).await;
        let _turn = self.turn.lock().await;
        let Writes { records, callers } = mem::take(&mut *locked(&self.unwritten));
        if !records.is_empty() {
            let written = store.write(&records).await;
            for caller in callers {
                drop(caller.send(written.clone()));
            }
        }
        // The task that took these records may have ended with its runtime.
        result.await.map_err(StoreError::unknown)?
    }

    /// Erases the records of `grants`, together with all others that wait for that.
    pub(super) async fn erase(
        &self,
        store: &dyn DefaultRecords,
        grants: impl Iterator<Item = RecordedGrant>,
    ) {
        locked(&self.ended).extend(grants);

        // Leases are released in batches, whose other members can then join. An exit may be waiting.
        yield_now().await;
        let turn = self.turn.lock().await;
        let ended = mem::take(&mut *locked(&self.ended));
        if ended.is_empty() || store.erase(&ended).await.is_ok() {
            return;
        }
        drop(turn);

        sleep(ERASE_AGAIN).await;
        let _turn = self.turn.lock().await;
        if let Err(error) = store.erase(&ended).await {
            tracing::debug!(count = ended.len(), %error, "holders' records were not erased");
        }
    }
}
