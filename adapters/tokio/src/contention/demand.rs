//! How much a lock was wanted in this process when it was granted.

/// The demand for a lock at its grant. It decides whether the caller waits for optional requests,
/// such as recording the holder's identity, before it gets its guard.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Demand {
    /// No other caller is in the local queue.
    #[default]
    Alone,
    /// Other callers are waiting in the local queue.
    OthersWait,
    /// Callers reach the front of the queue just before their timeouts, so another round trip would
    /// waste the grant. Overload must cost only the excess callers (L15).
    Overload,
}
