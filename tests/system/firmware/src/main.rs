//! Firmware that holds a lock on a real Redis through its serial line. Built for a host, this is
//! instead the test that runs the firmware.
#![cfg_attr(target_os = "none", no_std, no_main)]

#[cfg(target_os = "none")]
mod device;
#[cfg(not(target_os = "none"))]
mod world;

/// Runs the firmware that the arguments name, and injects the test's faults.
#[cfg(not(target_os = "none"))]
fn main() -> anyhow::Result<()> {
    world::run()
}
