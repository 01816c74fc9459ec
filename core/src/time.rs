use core::{fmt, time::Duration};

use crate::micros::Micros;

/// A reading of the host's clock, in whole microseconds since an origin that the host chooses.
///
/// The core never reads a clock. The caller passes the time in, from a clock that must:
///
/// - never go backwards (if it does, a [`Lease`](crate::Lease) ends with
///   [`LossReason::ClockWentBack`](crate::LossReason::ClockWentBack); see S23);
/// - keep counting while the host is suspended (use `CLOCK_BOOTTIME` on Linux and
///   `CLOCK_MONOTONIC_RAW` on macOS, not `std::time::Instant`);
/// - keep the same origin for the lifetime of a state machine.
///
/// The clock does not need to be synchronised with other hosts. Only its *rate* matters; see
/// [`Drift`].
///
/// Arithmetic on deadlines saturates towards an earlier instant (S24).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(transparent))]
pub struct Instant {
    micros: u64,
}

impl Instant {
    /// The origin of the host's clock.
    pub const ZERO: Self = Self { micros: 0 };

    /// An instant that no clock reaches. Use it to mean "no limit" where an `Instant` is required.
    pub const NEVER: Self = Self { micros: u64::MAX };

    /// Creates the instant `micros` microseconds after the origin.
    #[must_use]
    pub const fn from_micros(micros: u64) -> Self {
        Self { micros }
    }

    /// Returns the number of microseconds since the origin.
    #[must_use]
    pub const fn as_micros(self) -> u64 {
        self.micros
    }

    /// Returns `self + span`, or `None` if the result overflows a `u64` of microseconds.
    #[must_use]
    pub fn checked_add(self, span: Duration) -> Option<Self> {
        Some(Self { micros: self.micros.checked_add(Micros::checked(span)?.0)? })
    }

    /// Returns the deadline `self + span`. On overflow it returns `self`, so the lease ends at
    /// once.
    #[cfg_attr(target_os = "none", inline(never))]
    pub(crate) const fn deadline_after(self, span: Micros) -> Self {
        match self.micros.checked_add(span.0) {
            Some(micros) => Self { micros },
            None => self,
        }
    }

    /// Returns the timer `self + span`. On overflow it returns `NEVER`, so the timer does not
    /// fire.
    #[cfg_attr(target_os = "none", inline(never))]
    pub(crate) const fn timer_after(self, span: Micros) -> Self {
        Self { micros: self.micros.saturating_add(span.0) }
    }

    #[cfg_attr(target_os = "none", inline(never))]
    pub(crate) const fn before(self, span: Micros) -> Self {
        Self { micros: self.micros.saturating_sub(span.0) }
    }

    #[cfg_attr(target_os = "none", inline(never))]
    pub(crate) const fn since(self, earlier: Self) -> Micros {
        Micros(self.micros.saturating_sub(earlier.micros))
    }

    /// Returns the time from `earlier` to `self`, or zero if `earlier` is later.
    #[must_use]
    pub const fn saturating_since(self, earlier: Self) -> Duration {
        self.since(earlier).get()
    }
}

/// A bound on the difference between the client's and the store's clock *rates*, in parts per
/// million. It covers the errors of both clocks together.
///
/// The time guarantee (T1: no two clients are locally valid at once) holds while the actual
/// difference stays within this bound. A quartz clock is accurate to 100 ppm, and NTP slews a clock
/// by up to 500 ppm. The default allows for two slewed clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(transparent))]
pub struct Drift {
    ppm: u32,
}

impl Drift {
    /// The default of 1,000 ppm, which covers NTP slewing both clocks by 500 ppm in opposite
    /// directions.
    pub const DEFAULT: Self = Self::from_ppm(1_000);

    /// Creates a bound of `ppm` parts per million. A bound of 1,000,000 or more leaves none of the
    /// TTL usable, and [`LeaseConfig`](crate::LeaseConfig) rejects it.
    #[must_use]
    pub const fn from_ppm(ppm: u32) -> Self {
        Self { ppm }
    }

    /// Returns the bound in parts per million.
    #[must_use]
    pub const fn ppm(self) -> u32 {
        self.ppm
    }

    /// Returns ⌈span · ρ⌉, the most that drift within this bound (ρ) can shorten or lengthen
    /// `span`.
    #[must_use]
    pub const fn of(self, span: Duration) -> Duration {
        self.of_micros(Micros::of(span)).get()
    }

    pub(crate) const fn of_micros(self, span: Micros) -> Micros {
        // Whole seconds and the remainder are scaled separately, so that no TTL overflows 64 bits.
        let ppm = self.ppm as u64;
        let million = Micros(1_000_000);
        let whole = span.divided_by(million.0);
        let rest = span.minus(whole.times(million.0));
        whole.times(ppm).plus(Micros(rest.0.saturating_mul(ppm).div_ceil(million.0)))
    }
}

impl Default for Drift {
    fn default() -> Self {
        Self::DEFAULT
    }
}

impl fmt::Display for Drift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ppm", self.ppm)
    }
}
