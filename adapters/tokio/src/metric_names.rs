//! The names of the metrics that the feature `metrics` records through the `metrics` crate.
//!
//! No metric is labelled with a lock's name, because the number of names is unbounded.

/// Counter of leases granted.
pub const ACQUIRED: &str = "tenure_acquired_total";

/// Counter of acquires that found the lock held. Each acquire counts at most once.
pub const CONTENDED: &str = "tenure_contended_total";

/// Histogram of the time left until the deadline when a renewal succeeded, in seconds.
pub const RENEW_MARGIN: &str = "tenure_renew_margin_seconds";

/// Counter of renewals that succeeded after a failed one.
pub const NEAR_MISSES: &str = "tenure_near_misses_total";

/// Counter of timers that fired more than 100 ms late, because the runtime was busy, the process
/// was paused or the machine was suspended.
pub const LATE_TICKS: &str = "tenure_late_ticks_total";

/// Counter of leases lost, labelled by [`CAUSE`].
pub const LOST: &str = "tenure_lost_total";

/// Label of [`LOST`]: `expired`, `gone`, `session_lost`, `session_unknown`, `clock_went_back`,
/// `time_limit` or `closed`.
pub const CAUSE: &str = "cause";
