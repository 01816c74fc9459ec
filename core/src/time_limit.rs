use core::{error, fmt, time::Duration};

use crate::{Basis, Event, Instant, LeaseConfig, LossReason, micros::Micros};

/// Limits how long a lease is held, however often it is renewed (S44).
///
/// It warns one grace period before the limit, and ends the lease at the limit. It only ever
/// shortens what the lease's own machine grants. A driver passes that machine's events through
/// [`filter`](Self::filter), calls [`poll`](Self::poll) no later than [`due`](Self::due), and
/// passes each validity through [`cap`](Self::cap).
///
/// # Examples
///
/// ```
/// use core::time::Duration;
/// use tenure_core::{Event, Instant, LeaseConfig, LossReason, TimeLimit};
///
/// let at = |seconds: u64| Instant::from_micros(seconds * 1_000_000);
/// let config = LeaseConfig::builder().build()?;
/// let mut limit = TimeLimit::new(Duration::from_secs(60), None, &config)?;
/// limit.start(at(10));
/// assert_eq!(limit.due(), Some(at(67)));
/// assert_eq!(limit.poll(at(67)), Some(Event::Stopping { until: at(70) }));
/// assert_eq!(limit.poll(at(70)), Some(Event::Lost { reason: LossReason::TimeLimit }));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TimeLimit {
    limit: Micros,
    grace: Micros,
    /// When the limit is reached. It is `NEVER` before the limit starts, and while it is paused.
    end: Instant,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum State {
    Working,
    /// The holder has been told to stop, because of the limit or by the lease.
    Warned,
    /// The limit has been reported as a loss, and the lease is not released yet.
    Reached,
    Ended,
}

impl TimeLimit {
    /// Creates a limit that is not counting yet. Without a `grace`, it uses that of `config`,
    /// shortened to half of the limit if necessary.
    ///
    /// # Errors
    ///
    /// Returns [`LimitTooShort`] unless the limit is longer than the grace period.
    pub fn new(
        limit: Duration,
        grace: Option<Duration>,
        config: &LeaseConfig,
    ) -> Result<Self, LimitTooShort> {
        let micros = Micros::of(limit);
        let default = || Micros::of(config.grace()).min(micros.divided_by(2));
        let grace = grace.map_or_else(default, Micros::of);
        if micros <= grace {
            return Err(LimitTooShort { limit, grace: grace.get() });
        }
        Ok(Self { limit: micros, grace, end: Instant::NEVER, state: State::Working })
    }

    /// Returns how long before the limit the holder is warned.
    #[must_use]
    pub const fn grace(&self) -> Duration {
        self.grace.get()
    }

    /// Counts the limit from `now`. Call it when the last lease that the work needs is granted. It
    /// does nothing once a warning is due, so a holder that was told to stop gets no more time.
    pub fn start(&mut self, now: Instant) {
        if self.is_working(now) {
            self.end = now.timer_after(self.limit);
        }
    }

    /// Stops counting while the holder waits for another lease. The next [`start`](Self::start)
    /// counts the full limit again. Like `start`, this does nothing once a warning is due.
    pub fn pause(&mut self, now: Instant) {
        if self.is_working(now) {
            self.end = Instant::NEVER;
        }
    }

    /// Ends the limit, because the lease was released or detached. It reports nothing more.
    pub const fn cancel(&mut self) {
        self.state = State::Ended;
    }

    /// Returns when the limit is reached, or [`Instant::NEVER`] before it starts and while it is
    /// paused. Cancelling the limit does not change this value.
    #[must_use]
    pub const fn end(&self) -> Instant {
        self.end
    }

    /// Returns when [`poll`](Self::poll) next has an event.
    #[must_use]
    pub fn due(&self) -> Option<Instant> {
        match self.state {
            _ if self.end == Instant::NEVER => None,
            State::Working => Some(self.end.before(self.grace)),
            State::Warned => Some(self.end),
            State::Reached | State::Ended => None,
        }
    }

    /// Returns [`Event::Stopping`] once the grace period has begun, and [`Event::Lost`] at the
    /// limit, each at most once. After `Lost`, release the lease.
    pub fn poll(&mut self, now: Instant) -> Option<Event> {
        if now < self.due()? {
            return None;
        }
        if now < self.end {
            self.state = State::Warned;
            return Some(Event::Stopping { until: self.end });
        }
        self.state = State::Reached;
        Some(Event::Lost { reason: LossReason::TimeLimit })
    }

    /// Returns `basis` with a deadline that is no later than the limit. A session has no deadline,
    /// so also compare the clock with [`end`](Self::end).
    #[must_use]
    pub fn cap(&self, basis: Basis) -> Basis {
        match basis {
            Basis::Term { until } => Basis::Term { until: until.min(self.end) },
            Basis::Session { .. } => basis,
        }
    }

    /// Adjusts an event of the lease, or drops one that would undo or repeat the warning.
    ///
    /// [`Event::Acquired`] acts like [`start`](Self::start), so another lease's grant gives a
    /// warned holder no more time. After [`cancel`](Self::cancel), or a lease's `Lost` or
    /// `Released`, it starts a new limit instead.
    pub fn filter(&mut self, now: Instant, event: Event) -> Option<Event> {
        let working = self.state == State::Working;
        match event {
            Event::Acquired { token, basis } => {
                if self.state == State::Ended {
                    self.state = State::Working;
                    self.end = Instant::NEVER;
                }
                self.start(now);
                Some(Event::Acquired { token, basis: self.cap(basis) })
            }
            Event::AtRisk => working.then_some(event),
            Event::Recovered { basis } => {
                working.then_some(Event::Recovered { basis: self.cap(basis) })
            }
            Event::Stopping { until } if working => {
                self.state = State::Warned;
                Some(Event::Stopping { until: until.min(self.end) })
            }
            // Warn again only if the lease's deadline is earlier than the limit.
            Event::Stopping { until } => {
                (self.state == State::Warned && until < self.end).then_some(event)
            }
            Event::Lost { .. } | Event::Released { .. } => {
                self.cancel();
                Some(event)
            }
            Event::Denied { .. } | Event::TokenWentBack { .. } | Event::Closed => Some(event),
        }
    }

    fn is_working(&self, now: Instant) -> bool {
        self.state == State::Working && self.due().is_none_or(|warning| now < warning)
    }
}

/// The error for a time limit that is not longer than its grace period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct LimitTooShort {
    /// The limit.
    pub limit: Duration,
    /// The grace period.
    pub grace: Duration,
}

impl fmt::Display for LimitTooShort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let limit = Micros::of(self.limit);
        let grace = Micros::of(self.grace);
        write!(f, "the time limit of {limit} must be longer than the grace period of {grace}")
    }
}

impl error::Error for LimitTooShort {}
