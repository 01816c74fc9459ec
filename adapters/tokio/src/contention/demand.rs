//! How much a lock was wanted in this process when it was granted.

/// Decides which requests a caller awaits between its grant and its guard.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Demand {
    /// No other caller is in the local queue.
    #[default]
    Alone,
    OthersWait,
    /// The first waiter is always about to give up, so another round trip would waste the grant
    /// (L15).
    Overload,
}
