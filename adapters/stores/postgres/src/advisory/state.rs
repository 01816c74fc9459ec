//! Which session holds or may hold each lock, and the choice of a session for each attempt.

use std::{sync::Arc, time::Duration};

use foldhash::HashMap;
use tenure_core::{Nonce, Token};
use tenure_dialects::{postgres::advisory, sql::Key};
use tenure_store::Notices;
use tokio::time::Instant;

use super::connection::LockConnection;

/// The most sessions that uncontended locks share.
const MAX_SHARED: usize = 4;

/// Another session is opened once every session has this many requests in flight.
const GROW_THRESHOLD: usize = 8;

/// The most sessions that are kept open without holding a lock.
const MAX_IDLE: usize = 2;

/// The open sessions, and the attempts that have begun.
#[derive(Default)]
pub(super) struct State {
    pub(super) connections: Vec<Entry>,
    pub(super) slots: HashMap<Attempt, Slot>,
}

/// A session of the pool, and what it is being used for.
pub(super) struct Entry {
    connection: Arc<LockConnection>,
    /// The families of the locks that it holds or may hold, each with its holder's grace period.
    pub(super) families: HashMap<i64, Duration>,
    /// The number of requests that wait for its reply.
    pub(super) in_flight: usize,
    /// Set while it is blocked waiting for a lock, and so cannot serve other requests.
    pub(super) waiting_since: Option<Instant>,
}

/// One attempt at one lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Attempt {
    pub(crate) key: Key,
    pub(crate) nonce: Nonce,
    /// Whether the lock is requested in shared mode.
    pub(crate) shared: bool,
}

/// The state of an attempt.
pub(super) enum Slot {
    /// The attempt has begun, and no request is in flight.
    Begun,
    /// The request has been sent on this session.
    Sent(Arc<LockConnection>),
    /// The attempt was cancelled while its request was in flight on this session.
    Undone(Arc<LockConnection>),
    /// The session holds the lock.
    Held(Holding),
}

/// A lock that is held.
#[derive(Clone)]
pub(crate) struct Holding {
    pub(crate) connection: Arc<LockConnection>,
    pub(crate) token: Token,
    /// The process ID of the server's backend that holds the lock.
    pub(crate) backend: i64,
    pub(crate) notices: Notices,
    /// Whether its last probe has had no reply.
    pub(crate) unanswered: bool,
}

/// How a lock is requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// The server answers at once.
    Try,
    /// The server answers when the lock is free. The session serves nothing else until then.
    Wait,
}

impl State {
    pub(super) fn add(&mut self, connection: Arc<LockConnection>) {
        self.connections.push(Entry {
            connection,
            families: HashMap::default(),
            in_flight: 0,
            waiting_since: None,
        });
    }

    /// Picks the session with the fewest locks, because a statement delays their renewals.
    pub(super) fn any_session(&mut self) -> Option<Arc<LockConnection>> {
        let available = self.connections.iter_mut().filter(|entry| entry.is_available());
        let entry = available.min_by_key(|entry| entry.families.len())?;
        entry.in_flight += 1;
        Some(Arc::clone(&entry.connection))
    }

    /// Assigns the attempt to a session. Returns `None` if no session has room, and `Some(None)` if
    /// the attempt was undone meanwhile.
    pub(super) fn checkout(
        &mut self,
        attempt: Attempt,
        mode: Mode,
        grace: Duration,
    ) -> Option<Option<Arc<LockConnection>>> {
        if !matches!(self.slots.get(&attempt), Some(Slot::Begun)) {
            return Some(None);
        }

        let family = advisory::family(attempt.key);
        let available = self.connections.iter().filter(|entry| entry.is_available());
        let chosen = match mode {
            Mode::Wait => available.clone().find(|entry| entry.is_idle()),
            Mode::Try => {
                // Prefer a new session to a busy one, until there are `MAX_SHARED`.
                let candidates =
                    available.clone().filter(|entry| !entry.families.contains_key(&family));
                candidates.min_by_key(|entry| entry.in_flight).filter(|entry| {
                    entry.in_flight < GROW_THRESHOLD || available.count() >= MAX_SHARED
                })
            }
        };

        let connection = Arc::clone(&chosen?.connection);
        let entry = self.entry(&connection)?;
        entry.families.insert(family, grace);
        entry.in_flight += 1;
        entry.waiting_since = (mode == Mode::Wait).then(Instant::now);
        self.slots.insert(attempt, Slot::Sent(Arc::clone(&connection)));
        Some(Some(connection))
    }

    pub(super) fn entry(&mut self, connection: &LockConnection) -> Option<&mut Entry> {
        self.connections.iter_mut().find(|entry| entry.connection.id == connection.id)
    }

    /// Removes an attempt's slot. A request in flight may still be granted, and then releases the
    /// lock. Until it has, the session is asked for no other lock of the family.
    pub(super) fn undo(&mut self, attempt: Attempt) -> Option<Slot> {
        let slot = self.slots.remove(&attempt)?;
        if let Slot::Sent(connection) | Slot::Undone(connection) = &slot {
            self.slots.insert(attempt, Slot::Undone(Arc::clone(connection)));
        }
        Some(slot)
    }

    /// Records that the session does not hold the lock.
    pub(super) fn free(&mut self, connection: &LockConnection, key: Key) {
        if let Some(entry) = self.entry(connection) {
            entry.families.remove(&advisory::family(key));
            entry.waiting_since = None;
        }
        self.trim(connection);
    }

    /// Closes a session that holds nothing, if it is broken or enough others are idle.
    pub(super) fn trim(&mut self, connection: &LockConnection) {
        let idle = self.connections.iter().filter(|entry| entry.is_idle()).count();
        if idle > MAX_IDLE || connection.session.is_broken() {
            self.connections
                .retain(|entry| entry.connection.id != connection.id || !entry.is_empty());
        }
    }

    pub(super) fn longest_grace(&mut self, connection: &LockConnection) -> Option<Duration> {
        self.entry(connection)?.families.values().copied().max()
    }

    pub(super) fn is_waiting(&self, connection: &LockConnection) -> bool {
        self.connections
            .iter()
            .any(|entry| entry.connection.id == connection.id && entry.is_waiting())
    }

    /// Removes a session, and returns the holders to notify.
    pub(super) fn remove(&mut self, id: u64) -> Option<Vec<(Nonce, Notices)>> {
        let index = self.connections.iter().position(|entry| entry.connection.id == id)?;
        self.connections.remove(index);
        let gone = self.slots.extract_if(|_, slot| match slot {
            Slot::Held(Holding { connection, .. })
            | Slot::Sent(connection)
            | Slot::Undone(connection) => connection.id == id,
            Slot::Begun => false,
        });
        let holders = gone.filter_map(|(attempt, slot)| match slot {
            Slot::Held(holding) => Some((attempt.nonce, holding.notices)),
            Slot::Begun | Slot::Sent(_) | Slot::Undone(_) => None,
        });
        Some(holders.collect())
    }
}

impl Entry {
    pub(super) const fn is_waiting(&self) -> bool {
        self.waiting_since.is_some()
    }

    pub(super) fn is_available(&self) -> bool {
        !self.is_waiting() && !self.connection.session.is_broken()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.is_empty() && self.is_available()
    }

    fn is_empty(&self) -> bool {
        self.families.is_empty() && self.in_flight == 0
    }
}
