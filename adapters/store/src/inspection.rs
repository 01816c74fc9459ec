use std::time::Duration;

use tenure_core::Token;

use crate::{HolderInfo, LockName};

/// The state of a lock, as read by [`Store::inspect`](crate::Store::inspect). It may be out of date
/// when it arrives.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Inspection {
    /// The lock is free.
    Free,
    /// The lock is held exclusively.
    Held {
        /// The holder's fencing token. `None` if the holder does not use Tenure, such as a plain
        /// `SET NX PX` client.
        token: Option<Token>,
        /// The remaining TTL, if the lock has one.
        remaining: Option<Duration>,
        /// A description of the holder for people to read, such as a process or a host.
        holder: Option<String>,
    },
    /// The lock is held by readers.
    Shared {
        /// The readers. There is at least one.
        readers: Vec<Grant>,
    },
}

/// One holder's grant of a lock, as an operator sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Grant {
    /// The fencing token, or `None` if the store does not know it or the holder has none.
    pub token: Option<Token>,
    /// The remaining TTL, if the grant has one.
    pub remaining: Option<Duration>,
    /// What the store itself knows about the holder, such as a process or a session.
    pub holder: Option<String>,
    /// What the holder recorded with [`Admin::record_holder`](crate::Admin::record_holder).
    pub info: Option<HolderInfo>,
    /// How much longer than `remaining` a dead holder can keep out a client that does not wait, and
    /// be shown as the holder. It is zero unless waiters measure the TTL, and [`Duration::MAX`] if
    /// only a waiter can reclaim the lock.
    pub lingers: Duration,
}

impl Grant {
    /// Creates a grant whose holder is unknown.
    #[must_use]
    pub const fn new(token: Option<Token>, remaining: Option<Duration>) -> Self {
        Self { token, remaining, holder: None, info: None, lingers: Duration::ZERO }
    }
}

/// A lock and its holders. It may be out of date when it arrives.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LockStatus {
    /// The lock's name.
    pub name: LockName,
    /// Whether the holders are readers.
    pub shared: bool,
    /// The holders' grants. Empty if the lock is free.
    pub grants: Vec<Grant>,
    /// One sentence for each key that blocks the lock and may be application data. It names the key,
    /// escaped, and never has its value. Such a key is also among the grants if it is first in line.
    pub warnings: Vec<String>,
    /// A writer that waits for the lock and holds off new readers, while the lock is free or has
    /// readers. It has no token yet. A listing need not include it.
    pub waiting_writer: Option<Grant>,
}

impl LockStatus {
    /// Converts what [`Store::inspect`](crate::Store::inspect) returned for `name`.
    #[must_use]
    pub fn new(name: LockName, inspection: Inspection) -> Self {
        let (shared, grants) = match inspection {
            Inspection::Free => (false, Vec::new()),
            Inspection::Held { token, remaining, holder } => {
                (false, vec![Grant { holder, ..Grant::new(token, remaining) }])
            }
            Inspection::Shared { readers } => (true, readers),
        };
        Self { name, shared, grants, warnings: Vec::new(), waiting_writer: None }
    }

    /// Attaches a stored [`HolderInfo`] to the grant with this token. A record of an earlier
    /// holder, or one that cannot be decoded, is ignored.
    pub fn attach(&mut self, token: Token, stored: &[u8]) {
        if let Some(grant) = self.grants.iter_mut().find(|grant| grant.token == Some(token)) {
            grant.info = HolderInfo::decode(stored);
        }
    }

    /// Returns whether the lock has a holder.
    #[must_use]
    pub const fn is_held(&self) -> bool {
        !self.grants.is_empty()
    }
}
