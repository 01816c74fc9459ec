//! Notifies holders when their lock file is deleted or replaced, without waiting for a renewal.
//!
//! A background thread polls the files. The system's change notifications would miss the rename of
//! a parent folder, and a mount over the path.

use std::{
    io,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError, mpsc},
    thread,
    time::Duration,
};

use tenure_core::Token;
use tenure_store::LockName;

use crate::{
    counter,
    folder::Folder,
    holdings::{Grant, Holdings},
};

const INTERVAL: Duration = Duration::from_millis(100);
/// Lets an `rm -r` finish before a counter is written into the folder that it is removing.
const SETTLE: Duration = Duration::from_millis(20);
/// How long the notices to holders may be delayed while their counters are restored.
const RESTORE_TIMEOUT: Duration = Duration::from_millis(250);

/// One thread for each store, which runs only while the store holds a lock.
pub(crate) struct Monitor {
    folder: PathBuf,
    holdings: Arc<Holdings>,
    running: Mutex<bool>,
}

impl Monitor {
    pub(crate) fn new(folder: PathBuf, holdings: Arc<Holdings>) -> Arc<Self> {
        Arc::new(Self { folder, holdings, running: Mutex::new(false) })
    }

    /// Starts the thread unless it runs. The caller's attempt must be in the holdings already.
    pub(crate) fn start(self: &Arc<Self>) -> io::Result<()> {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        if !*running {
            let monitor = Arc::clone(self);
            thread::Builder::new().name("tenure-file".to_owned()).spawn(move || monitor.run())?;
            *running = true;
        }
        Ok(())
    }

    /// Writes the counters of lost locks again if they were deleted too. Best effort.
    pub(crate) fn restore_counters(&self, lost: &[(LockName, Token)]) {
        thread::sleep(SETTLE);
        let Ok(folder) = Folder::open_fit(&self.folder) else { return };
        for (lock, token) in lost {
            let _best_effort = counter::restore(&folder, lock, *token);
        }
    }

    fn run(self: Arc<Self>) {
        loop {
            thread::sleep(INTERVAL);
            let Some(mut grants) = self.grants_or_stop() else { return };
            // A check that fails proves nothing. The next renewal reports it.
            grants.retain(|grant| matches!(grant.file.is_at_its_path(), Ok(false)));
            if !grants.is_empty() {
                self.revoke(grants);
            }
        }
    }

    /// Returns the grants to check. If the store holds and acquires nothing, this marks the thread
    /// as stopped, and returns `None`.
    fn grants_or_stop(&self) -> Option<Vec<Arc<Grant>>> {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let grants = self.holdings.grants();
        *running = grants.is_some();
        grants
    }

    /// Tells the holders that their locks are lost. It restores the counters first, because a
    /// holder may exit as soon as it is notified.
    fn revoke(self: &Arc<Self>, lost: Vec<Arc<Grant>>) {
        // Restore them on another thread, so that a slow disk delays the notices only briefly.
        let (done, restored) = mpsc::channel::<()>();
        let monitor = Arc::clone(self);
        let counters: Vec<_> = lost.iter().map(|it| (it.key.lock.clone(), it.token)).collect();
        let _best_effort = thread::Builder::new().spawn(move || {
            monitor.restore_counters(&counters);
            drop(done);
        });
        let _slow_disk = restored.recv_timeout(RESTORE_TIMEOUT);
        for grant in lost {
            self.holdings.revoke(&grant);
        }
    }
}
