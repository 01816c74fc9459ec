use std::pin::Pin;

use crate::StoreError;

/// Removal of what free locks leave behind, for stores that keep a row or a file for each name.
pub trait Pruner: Send + Sync {
    /// Removes the records of free locks, and returns how many locks it removed. Held locks and
    /// fences stay. The store keeps a *floor*, a minimum for new tokens, so a name that is used
    /// again gets a higher token than it ever had.
    ///
    /// Call this only when every client of the store knows about the floor. An older client would
    /// restart a pruned name at token 1.
    fn prune(&self) -> Pruning<'_>;
}

/// The future returned by [`Pruner::prune`].
pub type Pruning<'a> = Pin<Box<dyn Future<Output = Result<u64, StoreError>> + Send + 'a>>;
