use std::{pin::Pin, time::Duration};

use tenure_core::Leader;

use crate::{LockName, StoreError};

/// Storage for the value that a lock's holder publishes, which an election needs besides the lock.
///
/// A value is visible only while its leader's nonce holds the lock, even if the store keeps the
/// value for longer.
pub trait Leaders: Send + Sync {
    /// Publishes `value` for `leader`. Publishing the same edition (version) again is allowed.
    ///
    /// # Errors
    ///
    /// The store refuses the request if the leader's nonce does not hold the lock, or has published
    /// a later edition (invariant S32). See [`StoreError::deposed`].
    #[doc(alias = "publish")]
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a>;

    /// Returns the current leader, or `None` if the lock is free or its holder has published no
    /// value.
    ///
    /// A store that shares its layout with other programs derives the leader's nonce and edition
    /// from its own metadata. They differ for each leadership and for each value.
    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a>;
}

/// The future returned by [`Leaders::proclaim`].
pub type Proclaiming<'a> = Pin<Box<dyn Future<Output = Result<(), StoreError>> + Send + 'a>>;

/// The future returned by [`Leaders::look`].
pub type LeaderFuture<'a> =
    Pin<Box<dyn Future<Output = Result<Option<LeaderRecord>, StoreError>> + Send + 'a>>;

/// A leader's record, as read from the store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "stores build it")]
pub struct LeaderRecord {
    /// The leader's identity.
    pub leader: Leader,
    /// The remaining TTL of the leader's lease, if known.
    pub remaining: Option<Duration>,
    /// The value that the leader published.
    pub value: Vec<u8>,
}

impl LeaderRecord {
    /// Creates a record from a dialect's result, copying `value`.
    #[must_use]
    pub fn new(leader: Leader, remaining: Option<Duration>, value: &[u8]) -> Self {
        Self { leader, remaining, value: value.to_vec() }
    }
}
