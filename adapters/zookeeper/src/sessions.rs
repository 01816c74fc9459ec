use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure_core::Instant;
use tenure_dialects::zookeeper::Pulse;
use tenure_store::StoreError;
use tenure_support::{ConnectGate, locked};
use tokio::runtime::Handle;
use zookeeper_client::Client;

use crate::{
    address::Address, attempts::Attempts, connection::Connection, open::open, session::Session,
    upkeep,
};

/// The timeout of a session that is opened for no particular lock.
pub(crate) const DEFAULT_TERM: Duration = Duration::from_secs(30);

/// No server grants less by default.
const SHORTEST_TERM: Duration = Duration::from_millis(500);

/// The open sessions, one for each requested TTL. Locks with the same TTL share theirs.
#[derive(Debug)]
pub(crate) struct Sessions {
    address: Address,
    attempts: Arc<Attempts>,
    /// The servers' `tickTime`, or `None` for a standalone server.
    tick: Option<Duration>,
    /// Opens sessions on the store's runtime, because a caller's may end sooner.
    gate: ConnectGate,
    open: Mutex<HashMap<Duration, Arc<Session>>>,
}

impl Sessions {
    pub(crate) fn new(address: Address, attempts: Arc<Attempts>, tick: Option<Duration>) -> Self {
        let gate = ConnectGate::on(Handle::current());
        Self { address, attempts, tick, gate, open: Mutex::default() }
    }

    pub(crate) const fn address(&self) -> &Address {
        &self.address
    }

    pub(crate) const fn tick(&self) -> Option<Duration> {
        self.tick
    }

    /// Returns a session for locks with the TTL `term`, and waits up to `limit` for a new one. After
    /// an error, the caller's request has not been sent.
    pub(crate) async fn of_term(
        self: &Arc<Self>,
        term: Duration,
        limit: Duration,
    ) -> Result<Arc<Session>, StoreError> {
        let millis = u64::try_from(term.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX);
        let longest = Duration::from_millis(i32::MAX.unsigned_abs().into());
        let term = Duration::from_millis(millis).clamp(SHORTEST_TERM, longest);
        let existing =
            || locked(&self.open).get(&term).filter(|it| !it.connection().is_over()).cloned();
        let opening = || {
            let sessions = Arc::clone(self);
            async move {
                // It continues after the caller's timeout, so that the next request finds the session.
                let limit = sessions.address.connect_timeout;
                let (client, started) = open(&sessions.address, term, limit).await?;
                Ok(sessions.insert(term, client, started))
            }
        };
        self.gate.get_or_open(&self.address, limit, existing, opening).await
    }

    /// Adds a session that was requested at `started`, and drops unused ones. Call it on the
    /// store's runtime.
    pub(crate) fn insert(&self, term: Duration, client: Client, started: Instant) -> Arc<Session> {
        let pulse = Pulse::new(started, self.tick);
        let session = Arc::new(Session::new(Connection::new(client, &self.address, pulse)));
        upkeep::start(&session, &self.attempts, &self.address, Pulse::beat(self.tick));
        let mut open = locked(&self.open);
        open.retain(|_, other| !other.connection().is_over() && Arc::strong_count(other) > 1);
        open.insert(term, Arc::clone(&session));
        session
    }
}
