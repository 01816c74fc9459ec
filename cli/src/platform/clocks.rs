//! The system's clocks, for `tenure doctor`. `LEASES` is the one that `SystemClock` reads, and `AWAKE`
//! stops while the machine is suspended.

pub(crate) use system::*;

#[cfg(target_os = "linux")]
mod system {
    use nix::time::ClockId;

    pub(crate) const LEASES: ClockId = ClockId::CLOCK_BOOTTIME;
    pub(crate) const LEASES_NAME: &str = "CLOCK_BOOTTIME";
    pub(crate) const AWAKE: ClockId = ClockId::CLOCK_MONOTONIC;
}

#[cfg(target_os = "macos")]
mod system {
    use nix::{libc, time::ClockId};

    pub(crate) const LEASES: ClockId = ClockId::from_raw(libc::CLOCK_MONOTONIC_RAW);
    pub(crate) const LEASES_NAME: &str = "CLOCK_MONOTONIC_RAW";
    pub(crate) const AWAKE: ClockId = ClockId::from_raw(libc::CLOCK_UPTIME_RAW);
}
