use std::{fmt, sync::Arc, time::Duration};

use tenure_dialects::{
    postgres::{CHANNEL, lease::STATEMENTS},
    sql::Key,
};
use tenure_store::{StoreError, Unanswered};
use tokio::{
    spawn,
    sync::{Mutex, OnceCell},
    time::timeout,
};

use crate::{
    address::Address,
    failure::not_connected,
    pinning::is_soon_pinned,
    session::{Ears, PATIENCE, READ_ONLY, Session},
    watchers::Watchers,
};

/// The way to the lease table: a session, opened when it is first needed and again when it broke.
pub(crate) struct Link {
    way: Way,
    /// Whoever finds no session has one opened while the others wait for this.
    slot: Arc<Mutex<Option<Arc<Line>>>>,
}

/// What it takes to open a session.
#[derive(Clone)]
struct Way {
    address: Address,
    pooled: bool,
    watchers: Arc<Watchers>,
}

/// A session that many requests share, and that may listen.
pub(crate) struct Line {
    pub(crate) session: Session,
    pinned: bool,
    listening: OnceCell<()>,
}

impl Link {
    pub(crate) fn new(address: Address, pooled: bool, watchers: Arc<Watchers>) -> Self {
        Self { way: Way { address, pooled, watchers }, slot: Arc::default() }
    }

    pub(crate) const fn address(&self) -> &Address {
        &self.way.address
    }

    pub(crate) const fn is_pooled(&self) -> bool {
        self.way.pooled
    }

    /// A session that was whole when last heard of.
    ///
    /// # Errors
    ///
    /// Whatever was to be sent in it has not been sent.
    pub(crate) async fn line(&self, time_left: Option<Duration>) -> Result<Arc<Line>, StoreError> {
        // Almost always there is one, and then no timer is needed.
        if let Ok(slot) = self.slot.try_lock()
            && let Some(line) = whole(&slot)
        {
            return Ok(line);
        }
        // A little less than the machine gives, so that it hears "not sent" rather than nothing.
        let patience = time_left.unwrap_or(PATIENCE).mul_f32(0.9);
        // In a box, or every request would be as large as the opening of a session.
        timeout(patience, Box::pin(self.opened())).await.unwrap_or_else(|_| {
            let address = self.address();
            Err(StoreError::not_sent(format!("{address}: no connection within {patience:?}")))
        })
    }

    async fn opened(&self) -> Result<Arc<Line>, StoreError> {
        let mut slot = Arc::clone(&self.slot).lock_owned().await;
        if let Some(line) = whole(&slot) {
            return Ok(line);
        }
        // Whoever asks may have less patience than it takes. The next finds it open.
        let way = self.way.clone();
        let opened = spawn(async move {
            let opened = timeout(PATIENCE, way.open()).await;
            let silent = |_| StoreError::not_sent(format!("{}: no connection", way.address));
            let line = Arc::new(opened.map_err(silent)??);
            *slot = Some(Arc::clone(&line));
            Ok(line)
        });
        opened.await.unwrap_or_else(|_| Err(StoreError::not_sent("the runtime ends")))
    }
}

impl Way {
    async fn open(&self) -> Result<Line, StoreError> {
        let ears = Wakes(Arc::clone(&self.watchers));
        let mut session = Session::open(&self.address, ears).await?;
        // A new connection may lead through a pooler although the first one did not.
        if self.pooled || !is_soon_pinned(&session).await? {
            session.stop_pipelining();
            return Ok(Line { session, pinned: false, listening: OnceCell::new() });
        }
        session.prepare(&STATEMENTS).await?;
        let line = Line { session, pinned: true, listening: OnceCell::new() };
        let set = line.session.client().batch_execute(SETTINGS).await;
        set.map_err(|error| not_connected(&self.address, &error))?;
        if !self.watchers.is_empty() {
            line.listen().await?;
            self.watchers.wake_all();
        }
        Ok(line)
    }
}

impl Line {
    /// Has the session listen for wake-ups, once.
    pub(crate) async fn listen(&self) -> Result<(), StoreError> {
        const { assert!(matches!(CHANNEL.as_bytes(), b"tenure_v1"), "as in the statement below") };
        if !self.pinned {
            // Waiters also poll.
            return Ok(());
        }
        let listen = || async {
            match self.session.client().batch_execute("LISTEN tenure_v1").await {
                // A standby cannot, and wakes nobody. The next session listens again.
                Err(error) if error.code() == Some(&READ_ONLY) => {
                    self.session.give_up_soon();
                    Ok(())
                }
                listening => listening,
            }
        };
        let listening = self.listening.get_or_try_init(listen).await;
        listening.copied().map_err(|error| {
            self.session.give_up();
            // Nothing else was asked of the server.
            not_connected(self.session.address(), &error)
        })
    }

    pub(crate) fn unanswered(&self, time_left: Option<Duration>) -> Unanswered<impl FnOnce()> {
        Unanswered::new(time_left.unwrap_or(PATIENCE), || self.session.give_up())
    }
}

/// Two grants that meet wait for one another instead of failing, and what is granted is on the disk. A
/// stronger setting stays.
const SETTINGS: &str = "\
SELECT set_config('default_transaction_isolation', 'read committed', false);
SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'";

fn whole(slot: &Option<Arc<Line>>) -> Option<Arc<Line>> {
    slot.as_ref().filter(|line| !line.session.is_broken()).map(Arc::clone)
}

/// Wakes those who wait for the lock that was told of.
struct Wakes(Arc<Watchers>);

impl Ears for Wakes {
    fn told(&self, payload: &str) {
        if let Some(key) = Key::from_hex(payload.as_bytes()) {
            self.0.wake(key);
        }
    }
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Link")
            .field("address", self.address())
            .field("pooled", &self.is_pooled())
            .finish_non_exhaustive()
    }
}
