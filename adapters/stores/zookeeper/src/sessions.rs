//! The store's sessions. A lock's TTL is its session's timeout, so each TTL needs its own session.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure_dialects::zookeeper::HeartbeatTracker;
use tenure_store::StoreError;
use tenure_support::{ConnectGate, locked, timeouts};
use tokio::runtime::Handle;

use crate::{
    address::Address, attempts::Attempts, chroot, connection::Connection, failure::no_chroot,
    open::open, reach::Opened, session::Session, upkeep,
};

/// The timeout of a session that is opened for no particular lock.
pub(crate) const DEFAULT_TTL: Duration = Duration::from_secs(30);

/// With default settings, no server grants a shorter timeout.
const SHORTEST_TTL: Duration = Duration::from_millis(500);

/// The latest session for each requested TTL, which locks with that TTL share. A session that was
/// replaced lasts as long as an attempt refers to it.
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

    /// Returns a session for a new attempt with this TTL, and waits up to `limit` for a new
    /// one. After an error, the caller's request has not been sent.
    pub(crate) async fn for_ttl(
        self: &Arc<Self>,
        ttl: Duration,
        limit: Duration,
    ) -> Result<Arc<Session>, StoreError> {
        self.get_or_open(ttl, limit, Connection::is_first).await
    }

    /// Returns a session for requests that do not depend on its timeout.
    pub(crate) async fn any(self: &Arc<Self>) -> Result<Arc<Session>, StoreError> {
        self.get_or_open(DEFAULT_TTL, timeouts::DEFAULT, |connection| !connection.is_over()).await
    }

    async fn get_or_open(
        self: &Arc<Self>,
        ttl: Duration,
        limit: Duration,
        is_usable: fn(&Connection) -> bool,
    ) -> Result<Arc<Session>, StoreError> {
        // The protocol has timeouts in whole milliseconds, as an `i32`.
        let millis = u64::try_from(ttl.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX);
        let longest = Duration::from_millis(i32::MAX.unsigned_abs().into());
        let ttl = Duration::from_millis(millis).clamp(SHORTEST_TTL, longest);

        let existing =
            || locked(&self.open).get(&ttl).filter(|it| is_usable(it.connection())).cloned();
        let opening = || {
            let sessions = Arc::clone(self);
            async move {
                // Opening continues after the caller's timeout, so that the next request finds the
                // session.
                let address = &sessions.address;
                let opened = open(address, ttl, address.connect_timeout).await?;
                ensure_chroot(&opened, address).await?;
                Ok(sessions.insert(ttl, opened))
            }
        };
        self.gate.get_or_open(&self.address, limit, existing, opening).await
    }

    /// Adds a session, and drops unused ones. Call it on the store's runtime.
    pub(crate) fn insert(&self, ttl: Duration, opened: Opened) -> Arc<Session> {
        let session = Arc::new(Session::new(Connection::new(opened, &self.address, self.tick)));
        upkeep::start(&session, &self.attempts, &self.address, HeartbeatTracker::beat(self.tick));
        let mut open = locked(&self.open);
        open.retain(|_, other| !other.connection().is_over() && Arc::strong_count(other) > 1);
        open.insert(ttl, Arc::clone(&session));
        session
    }
}

/// Creates the chroot if it is missing. The servers may have been rebuilt since the last session.
async fn ensure_chroot(opened: &Opened, address: &Address) -> Result<(), StoreError> {
    let creating = async {
        let created = chroot::create_if_missing(&opened.client, address.acls).await;
        created.map_err(|error| no_chroot(address, opened.client.path(), &error))
    };
    timeouts::connection(address, address.connect_timeout, creating).await
}
