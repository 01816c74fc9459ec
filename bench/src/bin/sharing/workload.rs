//! Describes what the clients of one run do.

use std::time::Duration;

/// The limit of every semaphore.
pub(crate) const LIMIT: u32 = 3;

/// In a mixed workload, one request in this many is a write.
pub(crate) const WRITE_EVERY: usize = 10;

/// Clients that each have a connection, and acquire, hold, release and pause in a loop.
pub(crate) struct Workload {
    pub(crate) clients: Vec<Clients>,
    /// How long the run is measured. It first runs for the same time to warm up.
    pub(crate) duration: Duration,
}

/// A group of clients that behave alike.
#[derive(Clone, Copy)]
pub(crate) struct Clients {
    pub(crate) count: usize,
    pub(crate) kind: Kind,
    /// How long a client holds each grant.
    pub(crate) hold: Duration,
    /// How long it waits between a release and its next acquire.
    pub(crate) pause: Duration,
}

/// What a client acquires.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A permit of a semaphore.
    Permit,
    /// A permit that does not exclude an exclusive lock. The peers' permits work this way.
    Slot,
    Read,
    Write,
    /// A read lock, or a write lock once in [`WRITE_EVERY`] requests.
    Mixed,
}

impl Kind {
    pub(crate) const fn has_limit(self) -> bool {
        matches!(self, Self::Permit | Self::Slot)
    }
}
