use tenure_core::Instant;

/// The clock that a driver uses to time leases, and that an adapter reads for
/// [`Answer::as_of`](crate::Answer::as_of). See [`Instant`] for its requirements.
pub trait Clock: Send + Sync + 'static {
    /// Returns the current time.
    fn now(&self) -> Instant;
}

/// The host's monotonic clock, including time spent in suspend where possible.
///
/// | System | Clock | Includes suspend |
/// |---|---|---|
/// | Linux, Android | `CLOCK_BOOTTIME` | Yes |
/// | macOS | `CLOCK_MONOTONIC_RAW` | Yes |
/// | OpenBSD | `CLOCK_MONOTONIC` | Yes |
/// | Windows 10 and later | `QueryInterruptTimePrecise` | Yes |
/// | FreeBSD | `CLOCK_MONOTONIC` | No |
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct SystemClock;

impl Clock for SystemClock {
    // Apple's `CLOCK_MONOTONIC` is derived from the wall clock, so it is slewed and can step back.
    #[cfg(target_vendor = "apple")]
    fn now(&self) -> Instant {
        let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
        // SAFETY: the pointer is valid for one write of a `timespec`.
        let status = unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC_RAW, &raw mut time) };
        assert_eq!(status, 0, "cannot read CLOCK_MONOTONIC_RAW");
        let micros = time.tv_sec.unsigned_abs() * 1_000_000 + time.tv_nsec.unsigned_abs() / 1_000;
        Instant::from_micros(micros)
    }

    #[cfg(all(unix, not(target_vendor = "apple")))]
    fn now(&self) -> Instant {
        #[cfg(any(target_os = "linux", target_os = "android"))]
        const CLOCK: rustix::time::ClockId = rustix::time::ClockId::Boottime;
        #[cfg(not(any(target_os = "linux", target_os = "android")))]
        const CLOCK: rustix::time::ClockId = rustix::time::ClockId::Monotonic;
        let time = rustix::time::clock_gettime(CLOCK);
        let micros = time.tv_sec.unsigned_abs() * 1_000_000 + time.tv_nsec.unsigned_abs() / 1_000;
        Instant::from_micros(micros)
    }

    #[cfg(windows)]
    fn now(&self) -> Instant {
        use windows_sys::Win32::System::WindowsProgramming::QueryInterruptTimePrecise;

        let mut tenths_of_micros = 0;
        // SAFETY: the pointer is valid for one write of a `u64`, and the function cannot fail.
        unsafe { QueryInterruptTimePrecise(&raw mut tenths_of_micros) };
        Instant::from_micros(tenths_of_micros / 10)
    }
}
