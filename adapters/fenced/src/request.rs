//! The arguments of a call.

use alloc::{sync::Arc, vec::Vec};
use core::time::Duration;

use tenure_dialects::fenced::{Claim, Isolation, Server};

use crate::commits::CommitCounter;

/// By default, a call waits behind one other transaction for this many TTLs.
const DEFAULT_TIMEOUT_IN_TTLS: u32 = 2;

/// The default timeout of a call with a received token, which has no TTL. It is two default TTLs.
const DEFAULT_TIMEOUT_WITHOUT_LEASE: Duration = Duration::from_secs(60);

/// What a call is to do.
#[derive(Clone, Debug)]
pub struct Request<'a> {
    /// Where the tokens come from.
    pub holder: Holder,
    /// The fences and their tokens, in any order. There must be at least one.
    pub claims: Vec<Claim<'a>>,
    /// The kind of database.
    pub server: Server,
    /// A number that two calls share only if they use the same database, such as that of their client.
    pub database: Option<u64>,
    /// The level of the block's transaction, if the client does not set it.
    pub isolation: Option<Isolation>,
    /// How long the call waits behind one other transaction. `None` selects the default.
    pub timeout: Option<Duration>,
    /// How long PostgreSQL lets a transaction stay idle before it ends the session.
    pub idle_timeout: Option<Duration>,
    /// Whether the host cancels the block at the lease's time limit. If not, the block still commits.
    pub can_stop_block: bool,
    /// Whether the client may lack MySQL's last insert ID, or take a user variable for a placeholder.
    pub is_generic_client: bool,
    /// Whether a test framework runs each transaction as a savepoint of its own transaction.
    pub is_in_test_transaction: bool,
}

/// On whose behalf a call runs.
#[derive(Clone, Debug)]
pub enum Holder {
    /// A lease of this process.
    Lease {
        /// Its TTL.
        ttl: Duration,
        /// Each lease has its own, so this also identifies it.
        commits: Arc<CommitCounter>,
    },
    /// A holder elsewhere, which has sent its token.
    Remote,
}

/// The state of a call's lease. For a received token it is always `Held`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseState {
    /// It is valid.
    Held,
    /// It is lost or released.
    Ended,
    /// Its time limit has passed, even if it had ended before.
    PastTimeLimit,
}

impl<'a> Request<'a> {
    /// Returns a request without options.
    #[must_use]
    pub const fn new(holder: Holder, claims: Vec<Claim<'a>>, server: Server) -> Self {
        Self {
            holder,
            claims,
            server,
            database: None,
            isolation: None,
            timeout: None,
            idle_timeout: None,
            can_stop_block: false,
            is_generic_client: false,
            is_in_test_transaction: false,
        }
    }

    pub(crate) fn effective_timeout(&self) -> Duration {
        self.timeout.unwrap_or_else(|| match self.holder {
            Holder::Lease { ttl, .. } => ttl.saturating_mul(DEFAULT_TIMEOUT_IN_TTLS),
            Holder::Remote => DEFAULT_TIMEOUT_WITHOUT_LEASE,
        })
    }
}

impl Holder {
    pub(crate) const fn commits(&self) -> Option<&Arc<CommitCounter>> {
        if let Self::Lease { commits, .. } = self { Some(commits) } else { None }
    }
}
