use std::{
    collections::HashMap,
    fmt,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
};

use tenure_core::Nonce;
use tenure_store::Notices;
use tenure_support::locked;
use tokio::task::JoinHandle;
use tonic::Streaming;

use crate::proto::WatchResponse;

/// The watches under way, each by its attempt.
#[derive(Default)]
pub(crate) struct Watches {
    watches: Mutex<HashMap<Nonce, Watch>>,
}

struct Watch {
    task: Task,
    /// Before anybody is hinted at it.
    heard: Arc<AtomicBool>,
}

impl Watches {
    /// Hints once, when `events` say something or end; whatever it is, it is worth a look.
    pub(crate) fn start(&self, nonce: Nonce, events: Streaming<WatchResponse>, notices: Notices) {
        let heard = Arc::new(AtomicBool::new(false));
        let hears = Arc::clone(&heard);
        let task = Task(tokio::spawn(async move {
            wait(events).await;
            hears.store(true, Ordering::Release);
            notices.hint();
        }));
        let mut watches = self.watches();
        watches.retain(|_, watch| !watch.task.0.is_finished());
        watches.insert(nonce, Watch { task, heard });
    }

    /// Whether the attempt's has heard something; `None` if it has none.
    pub(crate) fn heard(&self, nonce: Nonce) -> Option<bool> {
        self.watches().get(&nonce).map(|watch| watch.heard.load(Ordering::Acquire))
    }

    pub(crate) fn stop(&self, nonce: Nonce) {
        self.watches().remove(&nonce);
    }

    fn watches(&self) -> MutexGuard<'_, HashMap<Nonce, Watch>> {
        locked(&self.watches)
    }
}

async fn wait(mut events: Streaming<WatchResponse>) {
    while let Ok(Some(said)) = events.message().await {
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
