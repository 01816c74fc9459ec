use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tenure_dialects::zookeeper::Pulse;
use tenure_store::StoreError;
use tokio::{runtime::Handle, sync::Mutex as AsyncMutex, time::timeout};
use zookeeper_client::Error;

use crate::{
    address::Address,
    attempts::Attempts,
    failure::not_connected,
    link::{Link, now},
    session::Session,
};

/// The term of a session that is opened for no lock in particular.
pub(crate) const DEFAULT_TERM: Duration = Duration::from_secs(30);

/// How long a request takes at most whose machine sets no limit.
pub(crate) const PATIENCE: Duration = Duration::from_secs(5);

/// No server grants less by default.
const SHORTEST_TERM: Duration = Duration::from_millis(500);

/// The sessions, one for each term that is asked for. Locks of one term share theirs, and its fate.
#[derive(Debug)]
pub(crate) struct Sessions {
    address: Address,
    attempts: Arc<Attempts>,
    /// The servers' `tickTime`; `None`: there is one server, and it stands alone.
    tick: Option<Duration>,
    /// Carries the sessions. The store was connected in it; who asks for one may be in another,
    /// which ends earlier.
    runtime: Handle,
    /// Whoever finds no session opens one while the others wait for this.
    opening: Arc<AsyncMutex<()>>,
    open: Mutex<HashMap<Duration, Arc<Session>>>,
}

impl Sessions {
    pub(crate) fn new(address: Address, attempts: Arc<Attempts>, tick: Option<Duration>) -> Self {
        Self {
            address,
            attempts,
            tick,
            runtime: Handle::current(),
            opening: Arc::default(),
            open: Mutex::default(),
        }
    }

    pub(crate) const fn address(&self) -> &Address {
        &self.address
    }

    pub(crate) const fn tick(&self) -> Option<Duration> {
        self.tick
    }

    /// A session for locks of this term.
    ///
    /// # Errors
    ///
    /// Whatever was to be sent in it has not been sent.
    pub(crate) async fn of_term(
        self: &Arc<Self>,
        term: Duration,
        patience: Duration,
    ) -> Result<Arc<Session>, StoreError> {
        let millis = u64::try_from(term.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX);
        let longest = Duration::from_millis(i32::MAX.unsigned_abs().into());
        let term = Duration::from_millis(millis).clamp(SHORTEST_TERM, longest);
        if let Some(session) = self.standing(term) {
            return Ok(session);
        }
        // In a box, or every request would be as large as the opening of a session.
        let opened = timeout(patience, Box::pin(self.opened(term, patience.max(PATIENCE)))).await;
        opened.map_err(|_| self.silent(patience))?
    }

    /// Takes in a session that was opened for [`DEFAULT_TERM`].
    pub(crate) fn adopt(&self, link: Link) {
        let session = self.with(link);
        self.open().insert(DEFAULT_TERM, session);
    }

    async fn opened(
        self: &Arc<Self>,
        term: Duration,
        limit: Duration,
    ) -> Result<Arc<Session>, StoreError> {
        let turn = Arc::clone(&self.opening).lock_owned().await;
        if let Some(session) = self.standing(term) {
            return Ok(session);
        }
        // It goes on when it is not waited for any more, and the next finds it open. Broken off, it would leave the
        // server with a session that nobody can close.
        let sessions = Arc::clone(self);
        let opening = self.runtime.spawn(async move {
            let link = timeout(limit, link(&sessions.address, term, sessions.tick)).await;
            let session = sessions.with(link.map_err(|_| sessions.silent(limit))??);
            let mut open = sessions.open();
            open.retain(|_, other| !other.link().is_over() && Arc::strong_count(other) > 1);
            open.insert(term, Arc::clone(&session));
            drop(turn);
            Ok(session)
        });
        opening.await.unwrap_or_else(|_| {
            let text = "the runtime that the store was connected in has ended";
            Err(StoreError::not_sent(format!("{}: {text}", self.address)))
        })
    }

    fn standing(&self, term: Duration) -> Option<Arc<Session>> {
        self.open().get(&term).filter(|session| !session.link().is_over()).cloned()
    }

    fn open(&self) -> MutexGuard<'_, HashMap<Duration, Arc<Session>>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn silent(&self, time: Duration) -> StoreError {
        StoreError::not_sent(format!("{}: no session within {time:?}", self.address))
    }

    fn with(&self, link: Link) -> Arc<Session> {
        let _within = self.runtime.enter();
        Session::new(link, self.address.layout, Pulse::beat(self.tick), &self.attempts)
    }
}

async fn link(
    address: &Address,
    term: Duration,
    tick: Option<Duration>,
) -> Result<Link, StoreError> {
    loop {
        let opened = now();
        match address.open(term).await {
            Ok(client) => return Ok(Link::new(client, address, Pulse::new(opened, tick))),
            // A session's timeout is also the time that its opening has. Nothing was asked yet.
            Err(Error::Timeout) => {}
            Err(error) => return Err(not_connected(address, &error)),
        }
    }
}
