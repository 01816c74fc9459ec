//! What differs between operating systems: how a job's processes are found, awaited and stopped.
//!
//! `linux` follows every descendant of the command. `portable` uses only POSIX, and follows the
//! command's process group. `--cfg tenure_portable` selects it on Linux too, so that it can be tested
//! there. Both export the same items.

pub(crate) mod clocks;
mod group;
#[cfg(all(target_os = "linux", not(tenure_portable)))]
mod linux;
#[cfg(any(not(target_os = "linux"), tenure_portable))]
mod portable;
mod types;

#[cfg(all(target_os = "linux", not(tenure_portable)))]
pub(crate) use linux::*;
#[cfg(any(not(target_os = "linux"), tenure_portable))]
pub(crate) use portable::*;
pub(crate) use types::Process;
