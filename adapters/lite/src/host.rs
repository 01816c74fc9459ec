use core::{fmt, time::Duration};

use tenure_core::Instant;

/// The clock, timers and randomness of a platform.
pub trait Host: Clone {
    /// How much time may have passed that [`now`](Self::now) does not show yet. It is the minimum
    /// [margin](tenure_core::LeaseConfigBuilder::margin) of a lease.
    const CLOCK_MARGIN: Duration = Duration::from_millis(1);

    /// A timer. Its output is ignored.
    type Sleep: Future;

    /// Reads a clock that never goes back, is not cached, and counts while the machine is
    /// suspended. Any other clock can give two holders. All clones of a host must read the same
    /// one.
    fn now(&self) -> Instant;

    /// Starts a timer, which may stop during a suspend. Locks ask for at most a second.
    fn sleep(&self, duration: Duration) -> Self::Sleep;

    /// Returns fresh bytes from the system's random source. Two clients with the same bytes both
    /// hold the lock.
    fn entropy(&self) -> [u8; 16];

    /// Logs a failed request, or something about the store that weakens the guarantees. The default
    /// discards it.
    fn warn(&self, _message: &dyn fmt::Display) {}
}
