//! A device that holds a lock on a real Redis through its serial line; or, on a host, the world around it.
#![cfg_attr(target_os = "none", no_std, no_main)]

#[cfg(target_os = "none")]
mod device;
#[cfg(not(target_os = "none"))]
mod world;

/// Runs the firmware that is named, and what it has to live through.
#[cfg(not(target_os = "none"))]
fn main() -> anyhow::Result<()> {
    world::run()
}
