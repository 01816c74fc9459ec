use std::{
    collections::HashMap,
    fmt,
    sync::{
        Arc, Mutex, MutexGuard, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tenure_core::Nonce;
use tenure_store::Notices;
use tenure_support::{locked, timeouts::WatchCheck};
use tokio::task::JoinHandle;

use crate::connection::{Connection, WatchStream};

/// The watches under way, each by its attempt.
#[derive(Default)]
pub(crate) struct Watches {
    watches: Mutex<HashMap<Nonce, Watch>>,
}

struct Watch {
    task: Task,
    /// Before anybody is hinted at it.
    heard: Arc<AtomicBool>,
    connection: Weak<Connection>,
    /// `None` until its key is known to have outlived the start of the watch. Otherwise no event may come.
    check: Option<WatchCheck>,
}

impl Watches {
    /// Hints once, when `events` say something or end; whatever it is, it is worth a look.
    pub(crate) fn start(
        &self,
        nonce: Nonce,
        connection: &Arc<Connection>,
        events: WatchStream,
        notices: Notices,
    ) {
        let heard = Arc::new(AtomicBool::new(false));
        let hears = Arc::clone(&heard);
        let task = Task(tokio::spawn(async move {
            wait(events).await;
            hears.store(true, Ordering::Release);
            notices.hint();
        }));
        let mut watches = self.watches();
        watches.retain(|_, watch| !watch.task.0.is_finished());
        let connection = Arc::downgrade(connection);
        watches.insert(nonce, Watch { task, heard, connection, check: None });
    }

    /// Whether the attempt's has heard something; `None` if it has none.
    pub(crate) fn heard(&self, nonce: Nonce) -> Option<bool> {
        self.watches().get(&nonce).map(|watch| watch.heard.load(Ordering::Acquire))
    }

    /// Returns whether the attempt can skip a poll, because its watch would have reported any change.
    /// Its renewals reveal a connection that has gone silent.
    pub(crate) fn replaces_poll(&self, nonce: Nonce, ttl: Duration) -> bool {
        self.watches().get(&nonce).is_some_and(|watch| {
            !watch.heard.load(Ordering::Acquire)
                && watch.connection.upgrade().is_some_and(|connection| !connection.is_broken())
                && watch.check.is_some_and(|check| !check.is_due(ttl))
        })
    }

    /// Records that the watched key still existed after the watch had started.
    pub(crate) fn verify(&self, nonce: Nonce) {
        if let Some(watch) = self.watches().get_mut(&nonce) {
            watch.check = Some(WatchCheck::default());
        }
    }

    /// Records that a poll has found the attempt still waiting.
    pub(crate) fn confirm(&self, nonce: Nonce) {
        if let Some(watch) = self.watches().get_mut(&nonce) {
            watch.check = watch.check.map(|_| WatchCheck::default());
        }
    }

    pub(crate) fn stop(&self, nonce: Nonce) {
        self.watches().remove(&nonce);
    }

    fn watches(&self) -> MutexGuard<'_, HashMap<Nonce, Watch>> {
        locked(&self.watches)
    }
}

async fn wait(mut events: WatchStream) {
    while let Ok(Some(said)) = events.responses.message().await {
        if said.canceled || !said.events.is_empty() {
            return;
        }
    }
}

/// Ends with its entry.
struct Task(JoinHandle<()>);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl fmt::Debug for Watches {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Watches({})", self.watches().len())
    }
}
