use core::{fmt, time::Duration};

/// A duration in whole microseconds, with saturating arithmetic. The machines use it because a
/// `Duration` is twice as large and much slower.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub(crate) struct Micros(pub(crate) u64);

impl Micros {
    pub(crate) const ZERO: Self = Self(0);

    /// Converts a duration, rounding down, so that a TTL is never overestimated.
    #[cfg_attr(target_os = "none", inline(never))] // Each copy is large on a 32-bit processor.
    pub(crate) const fn of(span: Duration) -> Self {
        let micros = span.as_secs().saturating_mul(1_000_000);
        Self(micros.saturating_add(span.subsec_micros() as u64))
    }

    /// Like [`of`](Self::of), but returns `None` instead of saturating.
    pub(crate) fn checked(span: Duration) -> Option<Self> {
        let micros = span.as_secs().checked_mul(1_000_000)?;
        micros.checked_add(span.subsec_micros().into()).map(Self)
    }

    /// Converts a duration, rounding up. Use it for values that are subtracted from a TTL.
    pub(crate) const fn rounded_up(span: Duration) -> Self {
        let whole = Self::of(span);
        let has_fraction = !span.subsec_nanos().is_multiple_of(1_000);
        whole.plus(Self(has_fraction as u64))
    }

    #[cfg_attr(target_os = "none", inline(never))]
    pub(crate) const fn get(self) -> Duration {
        Duration::from_micros(self.0)
    }

    #[cfg_attr(target_os = "none", inline(never))]
    pub(crate) const fn plus(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }

    #[cfg_attr(target_os = "none", inline(never))]
    pub(crate) const fn minus(self, other: Self) -> Self {
        Self(self.0.saturating_sub(other.0))
    }

    #[cfg_attr(target_os = "none", inline(never))]
    pub(crate) const fn times(self, factor: u64) -> Self {
        Self(self.0.saturating_mul(factor))
    }

    /// Divides, rounding down. A divisor of zero returns `self`.
    pub(crate) const fn divided_by(self, divisor: u64) -> Self {
        match self.0.checked_div(divisor) {
            Some(quotient) => Self(quotient),
            None => self,
        }
    }
}

/// Writes a duration such as `250ms` or `1.500s`. `Duration`'s own formatting takes kilobytes of
/// code.
impl fmt::Display for Micros {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(micros) = *self;
        let seconds = micros / 1_000_000;
        let millis = micros / 1_000 % 1_000;
        match (seconds, millis) {
            (0, 0) => write!(f, "{micros}µs"),
            (0, _) => write!(f, "{millis}ms"),
            (_, 0) => write!(f, "{seconds}s"),
            (..) => write!(f, "{seconds}.{millis:03}s"),
        }
    }
}
