use core::{error, fmt, time::Duration};

use crate::{Drift, Failure, micros::Micros};

/// The configuration of a [`Lease`](crate::Lease). It is validated when built, and immutable.
///
/// # Examples
///
/// ```
/// use core::time::Duration;
/// use tenure_core::LeaseConfig;
///
/// let config = LeaseConfig::builder().ttl(Duration::from_secs(12)).build()?;
/// assert_eq!(config.grace(), Duration::from_millis(1_200));
/// # Ok::<(), tenure_core::ConfigError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(try_from = "LeaseConfigBuilder", into = "LeaseConfigBuilder"))]
pub struct LeaseConfig {
    /// The TTL.
    term: Micros,
    grace: Micros,
    /// The resolution of the store's clock.
    quantum: Micros,
    margin: Micros,
    attempt_timeout: Micros,
    /// The shortest pause between two polls.
    poll_floor: Micros,
    /// The longest pause between two polls.
    poll_ceiling: Micros,
    drift: Drift,
    waiting: Waiting,
    assurance: Assurance,
    retry_refusals: bool,
}

/// How a waiter waits for a lease that another client holds. This depends on the store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Waiting {
    /// Sends non-blocking `Acquire` requests with a jittered pause between them.
    #[default]
    Poll,
    /// Polls, and also sends a `Watch` so that the store can wake the waiter earlier.
    PollAndWatch,
    /// Joins the store's queue with `Enqueue`, `Watch` and `Claim`, and polls as a fallback.
    Queue,
    /// Sends one `Acquire` that the store answers when the lease is free. Only for session locks,
    /// because a TTL counts from when the request was sent.
    Block,
}

/// The kind of lock that a store grants: one with a TTL, or one tied to a session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Assurance {
    /// The store keeps the lease for at least its TTL.
    #[default]
    Term,
    /// The store keeps the lease while a session lives, with no minimum duration. A missing reply
    /// counts as a loss.
    Session,
}

/// The builder's `assurance` and `retry_refusals` in one value. Formats such as postcard have no
/// optional fields, so another field would make every recorded trace unreadable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename = "Assurance"))]
enum Mode {
    Term,
    Session,
    TermWithRetries,
    SessionWithRetries,
}

impl Mode {
    const fn new(assurance: Assurance, retry_refusals: bool) -> Self {
        match (assurance, retry_refusals) {
            (Assurance::Term, false) => Self::Term,
            (Assurance::Session, false) => Self::Session,
            (Assurance::Term, true) => Self::TermWithRetries,
            (Assurance::Session, true) => Self::SessionWithRetries,
        }
    }

    const fn assurance(self) -> Assurance {
        match self {
            Self::Term | Self::TermWithRetries => Assurance::Term,
            Self::Session | Self::SessionWithRetries => Assurance::Session,
        }
    }

    const fn retry_refusals(self) -> bool {
        matches!(self, Self::TermWithRetries | Self::SessionWithRetries)
    }
}

impl LeaseConfig {
    /// The shortest TTL, 1 ms. Stores that count in milliseconds cannot distinguish a shorter one
    /// from zero.
    pub const MIN_TTL: Duration = Duration::from_millis(1);

    /// The longest TTL, 365 days.
    pub const MAX_TTL: Duration = Duration::from_secs(365 * 24 * 60 * 60);

    /// Returns a builder with the default settings, including a TTL of 30 s.
    pub const fn builder() -> LeaseConfigBuilder {
        LeaseConfigBuilder {
            term: Duration::from_secs(30),
            grace: None,
            drift: Drift::DEFAULT,
            quantum: Duration::from_millis(1),
            margin: Duration::from_millis(1),
            attempt_timeout: None,
            poll_floor: Duration::from_millis(20),
            poll_ceiling: Duration::from_secs(1),
            waiting: Waiting::Poll,
            mode: Mode::Term,
        }
    }

    /// Returns the requested TTL. Deadlines are computed from the TTL that the store grants.
    #[must_use]
    pub const fn ttl(&self) -> Duration {
        self.term.get()
    }

    /// Returns the grace period: how long before the deadline the machine reports `Stopping`.
    #[must_use]
    pub const fn grace(&self) -> Duration {
        self.grace.get()
    }

    /// Returns the bound on the difference between clock rates.
    #[must_use]
    pub const fn drift(&self) -> Drift {
        self.drift
    }

    /// Returns how long the machine waits for a reply to one request.
    #[must_use]
    pub const fn attempt_timeout(&self) -> Duration {
        self.attempt_timeout.get()
    }

    /// Returns the shortest and the longest pause between a waiter's polls.
    #[must_use]
    pub const fn poll_pause(&self) -> (Duration, Duration) {
        (self.poll_floor.get(), self.poll_ceiling.get())
    }

    /// Returns how a waiter waits on this store.
    #[must_use]
    pub const fn waiting(&self) -> Waiting {
        self.waiting
    }

    /// Returns the kind of lock that this store grants.
    #[must_use]
    pub const fn assurance(&self) -> Assurance {
        self.assurance
    }

    /// Returns whether renewals and releases are retried after a permanent refusal.
    #[must_use]
    pub const fn retry_refusals(&self) -> bool {
        self.retry_refusals
    }

    /// Returns the failure of a renewal or a release as the machine should treat it (L12).
    pub(crate) const fn effective_failure(&self, failure: Failure) -> Failure {
        match failure {
            Failure::Refused { retry_after, .. } if self.retry_refusals => {
                Failure::Refused { permanent: false, retry_after }
            }
            Failure::Refused { .. } | Failure::NotSent | Failure::Unknown => failure,
        }
    }

    /// Returns how long a grant with TTL `term` is valid, counted from when its request was sent
    /// (D1).
    ///
    /// The result is `term − ⌈term·ρ⌉ − quantum − margin`, where ρ is the drift bound, or zero if
    /// that is negative. `term` is capped at [`MAX_TTL`](Self::MAX_TTL).
    #[must_use]
    pub const fn usable(&self, term: Duration) -> Duration {
        self.usable_micros(Micros::of(term)).get()
    }

    /// Returns what is subtracted from every TTL in addition to the drift.
    pub(crate) const fn total_margin(&self) -> Micros {
        self.quantum.plus(self.margin)
    }

    pub(crate) const fn usable_micros(&self, term: Micros) -> Micros {
        let longest = Micros::of(Self::MAX_TTL);
        let term = if term.0 > longest.0 { longest } else { term };
        term.minus(self.drift.of_micros(term)).minus(self.quantum).minus(self.margin)
    }

    /// Returns the worst-case failure timings, assuming that the store grants the requested TTL.
    /// Returns `None` for session locks, because the server decides when a session ends.
    #[must_use]
    pub fn worst_case(&self) -> Option<WorstCase> {
        if self.assurance != Assurance::Term {
            return None;
        }
        let loss = self.usable(self.ttl());
        Some(WorstCase {
            warning: loss.saturating_sub(self.grace()),
            loss,
            takeover: self.max_lifetime().plus(self.poll_ceiling).get(),
        })
    }

    /// Returns this configuration for a store that is polled and grants a TTL.
    pub(crate) const fn with_polling(self) -> Self {
        Self { waiting: Waiting::Poll, assurance: Assurance::Term, ..self }
    }

    /// Returns the longest time that the store keeps a lease after its last renewal (L1).
    pub(crate) const fn max_lifetime(&self) -> Micros {
        self.term.plus(self.drift.of_micros(self.term)).plus(self.quantum)
    }

    /// Returns the time from sending a successful renewal to sending the next.
    pub(crate) const fn renewal_interval(term: Micros) -> Micros {
        term.divided_by(3)
    }

    /// Returns the exponential backoff before retry `number`, counted from 0.
    ///
    /// It is at most 4 s. That is shorter than the time for which a queue reserves the lock for its
    /// next waiter, so a waiter does not miss its grant while it backs off.
    pub(crate) fn retry_pause(&self, number: u32) -> Micros {
        // A twelfth of this TTL is the longest pause, 4 s.
        const TTL_CAP: Micros = Micros(48_000_000);
        const MAX_DOUBLINGS: u32 = 4;

        let ttl = self.term.min(TTL_CAP);
        let first_pause = ttl.divided_by(64);
        let longest_pause = ttl.divided_by(12);
        first_pause.times(1 << number.min(MAX_DOUBLINGS)).min(longest_pause)
    }

    pub(crate) const fn timing(&self) -> Timing {
        let Self { term, grace, attempt_timeout, poll_floor, poll_ceiling, .. } = *self;
        Timing { ttl: term, grace, attempt_timeout, poll_floor, poll_ceiling }
    }
}

/// The configured durations in microseconds.
pub(crate) struct Timing {
    pub(crate) ttl: Micros,
    pub(crate) grace: Micros,
    pub(crate) attempt_timeout: Micros,
    pub(crate) poll_floor: Micros,
    pub(crate) poll_ceiling: Micros,
}

impl Default for LeaseConfig {
    /// Returns the builder's default configuration.
    fn default() -> Self {
        Self::builder().unchecked()
    }
}

/// A builder for [`LeaseConfig`]. Each setter documents its default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[must_use = "does nothing until `build`"]
pub struct LeaseConfigBuilder {
    term: Duration,
    grace: Option<Duration>,
    drift: Drift,
    quantum: Duration,
    margin: Duration,
    attempt_timeout: Option<Duration>,
    poll_floor: Duration,
    poll_ceiling: Duration,
    waiting: Waiting,
    #[cfg_attr(feature = "serde", serde(rename = "assurance"))]
    mode: Mode,
}

impl LeaseConfigBuilder {
    /// Sets the TTL to request from the store. The default is 30 s.
    ///
    /// A holder that crashes is replaced after about this long. The maximum is 365 days. With the
    /// default grace period, the minimum is about 350 ms.
    ///
    /// A session lock has no TTL. For it, a third of this value is the interval between checks of
    /// the session.
    #[doc(alias("lease_duration"))]
    pub const fn ttl(mut self, ttl: Duration) -> Self {
        self.term = ttl;
        self
    }

    /// Sets the grace period: how long before the deadline the machine reports `Stopping`. Allow at
    /// least the time that the protected work needs to stop. The default is a tenth of the TTL,
    /// clamped to between 100 ms and 5 s.
    #[doc(alias("grace_period"))]
    pub const fn grace(mut self, grace: Duration) -> Self {
        self.grace = Some(grace);
        self
    }

    /// Sets the bound on the difference between the client's and the store's clock rates. The
    /// default is 1,000 ppm.
    pub const fn drift(mut self, drift: Drift) -> Self {
        self.drift = drift;
        self
    }

    /// Sets the resolution of the store's clock, such as 1 ms for Redis or 1 s for Azure Blob
    /// Storage. The default is 1 ms.
    #[doc(alias("clock_resolution"))]
    pub const fn quantum(mut self, quantum: Duration) -> Self {
        self.quantum = quantum;
        self
    }

    /// Sets the extra time to subtract from every TTL. It should cover the resolution of the host's
    /// clock, plus any safety margin that you want. The default is 1 ms.
    pub const fn margin(mut self, margin: Duration) -> Self {
        self.margin = margin;
        self
    }

    /// Sets how long to wait for a reply to one request. The default is a sixth of the TTL, up to
    /// 5 s.
    ///
    /// For a quorum, allow four times the slowest reply time. An acquire can have two phases, and
    /// each may use only half of the time that remains.
    #[doc(alias("request_timeout"))]
    pub const fn attempt_timeout(mut self, timeout: Duration) -> Self {
        self.attempt_timeout = Some(timeout);
        self
    }

    /// Sets the shortest and the longest pause between a waiter's polls. The defaults are 20 ms and
    /// 1 s. The waiter polls sooner if the store reports that the holder's TTL ends earlier.
    #[doc(alias("poll_interval", "backoff"))]
    pub const fn poll_pause(mut self, floor: Duration, ceiling: Duration) -> Self {
        self.poll_floor = floor;
        self.poll_ceiling = ceiling;
        self
    }

    /// Sets how a waiter waits on this store. The default is [`Waiting::Poll`].
    pub const fn waiting(mut self, waiting: Waiting) -> Self {
        self.waiting = waiting;
        self
    }

    /// Sets the kind of lock that this store grants. The default is [`Assurance::Term`].
    pub const fn assurance(mut self, assurance: Assurance) -> Self {
        self.mode = Mode::new(assurance, self.mode.retry_refusals());
        self
    }

    /// Sets whether a renewal or a release is retried after a permanent refusal, like any other
    /// failure (L12). The default is `false`, but a new driver should turn this on: a login or a
    /// permission that worked for the grant is often only missing for a moment.
    ///
    /// A permanent refusal still ends the wait for a lock. If the release of a session lock is
    /// refused, the machine still closes the session.
    pub const fn retry_refusals(mut self, retry: bool) -> Self {
        self.mode = Mode::new(self.mode.assurance(), retry);
        self
    }

    /// Validates the settings and builds the configuration.
    ///
    /// # Errors
    ///
    /// Returns a [`ConfigError`] that says what to change. In particular, two renewal attempts must
    /// fit between a third of the TTL and `deadline − grace` (D7), so that one lost packet does not
    /// lose the lease.
    pub fn build(self) -> Result<LeaseConfig, ConfigError> {
        let Self { term, drift, poll_floor, poll_ceiling, .. } = self;
        if term < LeaseConfig::MIN_TTL {
            return Err(ConfigError::TermTooShort { term });
        }
        if term > LeaseConfig::MAX_TTL {
            return Err(ConfigError::TermTooLong { term });
        }
        if drift.ppm() >= 1_000_000 {
            return Err(ConfigError::DriftTooLarge { drift });
        }
        let attempt_timeout = self.attempt_timeout_or_default();
        if attempt_timeout.is_zero() {
            return Err(ConfigError::NoAttemptTimeout);
        }
        if poll_floor < Duration::from_millis(1) || poll_floor > poll_ceiling {
            return Err(ConfigError::PollPause { floor: poll_floor, ceiling: poll_ceiling });
        }
        if self.waiting == Waiting::Block && self.mode.assurance() == Assurance::Term {
            return Err(ConfigError::BlockingNeedsSession);
        }

        let config = self.unchecked();
        let needed = LeaseConfig::renewal_interval(config.term)
            .plus(config.attempt_timeout.times(2))
            .plus(config.retry_pause(0))
            .plus(config.grace)
            .get();
        let available = config.usable(term);
        if needed > available {
            return Err(ConfigError::NoRoomToRenew { needed, available });
        }
        Ok(config)
    }

    fn unchecked(self) -> LeaseConfig {
        LeaseConfig {
            term: Micros::of(self.term),
            grace: Micros::rounded_up(self.grace_or_default()),
            quantum: Micros::rounded_up(self.quantum),
            margin: Micros::rounded_up(self.margin),
            attempt_timeout: Micros::rounded_up(self.attempt_timeout_or_default()),
            poll_floor: Micros::of(self.poll_floor),
            poll_ceiling: Micros::of(self.poll_ceiling),
            drift: self.drift,
            waiting: self.waiting,
            assurance: self.mode.assurance(),
            retry_refusals: self.mode.retry_refusals(),
        }
    }

    fn grace_or_default(&self) -> Duration {
        self.grace.unwrap_or_else(|| {
            let tenth = Micros::of(self.term).divided_by(10).get();
            tenth.clamp(Duration::from_millis(100), Duration::from_secs(5))
        })
    }

    fn attempt_timeout_or_default(&self) -> Duration {
        self.attempt_timeout.unwrap_or_else(|| {
            let sixth = Micros::of(self.term).divided_by(6).get();
            sixth.min(Duration::from_secs(5))
        })
    }
}

impl Default for LeaseConfigBuilder {
    fn default() -> Self {
        LeaseConfig::builder()
    }
}

impl TryFrom<LeaseConfigBuilder> for LeaseConfig {
    type Error = ConfigError;

    fn try_from(builder: LeaseConfigBuilder) -> Result<Self, ConfigError> {
        builder.build()
    }
}

impl From<LeaseConfig> for LeaseConfigBuilder {
    fn from(config: LeaseConfig) -> Self {
        Self {
            term: config.term.get(),
            grace: Some(config.grace.get()),
            drift: config.drift,
            quantum: config.quantum.get(),
            margin: config.margin.get(),
            attempt_timeout: Some(config.attempt_timeout.get()),
            poll_floor: config.poll_floor.get(),
            poll_ceiling: config.poll_ceiling.get(),
            waiting: config.waiting,
            mode: Mode::new(config.assurance, config.retry_refusals),
        }
    }
}

/// The worst-case failure timings of a [`LeaseConfig`]. [`Display`](fmt::Display) formats them as a
/// sentence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct WorstCase {
    /// The time from the last acknowledged renewal to `Stopping`.
    pub warning: Duration,
    /// The time from the last acknowledged renewal to `Lost`.
    pub loss: Duration,
    /// The time from a crashed holder's last renewal to the grant to a client that is already
    /// waiting. Add one round trip, or two for a quorum.
    pub takeover: Duration,
}

impl fmt::Display for WorstCase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "if the store stops replying, the holder is warned {:?} after its last renewal and stops \
             at {:?}; if the holder crashes, a waiter gets the lease at most {:?} after that renewal",
            self.warning, self.loss, self.takeover,
        )
    }
}

/// The error for an invalid [`LeaseConfig`]. Its message says what to change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum ConfigError {
    /// The TTL is less than 1 ms.
    TermTooShort {
        /// The requested TTL.
        term: Duration,
    },
    /// The TTL is more than 365 days.
    TermTooLong {
        /// The requested TTL.
        term: Duration,
    },
    /// The drift bound is 100% or more, which leaves none of the TTL usable.
    DriftTooLarge {
        /// The requested bound.
        drift: Drift,
    },
    /// The attempt timeout is zero.
    NoAttemptTimeout,
    /// The shortest poll pause is less than 1 ms, or exceeds the longest.
    PollPause {
        /// The requested shortest pause.
        floor: Duration,
        /// The requested longest pause.
        ceiling: Duration,
    },
    /// [`Waiting::Block`] was combined with [`Assurance::Term`].
    BlockingNeedsSession,
    /// Two renewal attempts do not fit before `deadline − grace` (D7).
    NoRoomToRenew {
        /// The time needed: a third of the TTL, two attempts, the pause between them, and the grace
        /// period.
        needed: Duration,
        /// The time available: the TTL minus drift, quantum and margin.
        available: Duration,
    },
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = Micros::of;
        match *self {
            Self::TermTooShort { term } => {
                write!(f, "a TTL of {} is too short: use at least 1ms", shown(term))
            }
            Self::TermTooLong { term } => {
                write!(f, "a TTL of {} is too long: use at most 365 days", shown(term))
            }
            Self::DriftTooLarge { drift } => {
                write!(f, "a drift bound of {drift} is too large: use less than 1000000 ppm")
            }
            Self::NoAttemptTimeout => f.write_str("the attempt timeout must be greater than zero"),
            Self::PollPause { floor, ceiling } => write!(
                f,
                "a poll pause between {} and {} is invalid: \
                 the first must be at least 1ms, and must not exceed the second",
                shown(floor),
                shown(ceiling)
            ),
            Self::BlockingNeedsSession => f.write_str(
                "a blocking acquire needs a session lock, because the wait would use up a TTL: \
                 poll or queue instead",
            ),
            Self::NoRoomToRenew { needed, available } => write!(
                f,
                "two renewal attempts and the grace period need {}, but only {} of the TTL is \
                 usable: use a longer TTL or a shorter grace period, or lower the attempt timeout \
                 if you set one",
                shown(needed),
                shown(available)
            ),
        }
    }
}

impl error::Error for ConfigError {}
