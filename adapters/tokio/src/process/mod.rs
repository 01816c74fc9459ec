//! What Tenure has once per process: its thread, and what happens at `fork`, a signal and exit.

pub(crate) mod delay_close;
pub(crate) mod exit;
#[cfg(target_os = "linux")]
mod signal_pipe;
pub(crate) mod thread;

pub(crate) use tenure_support::per_process as fork;
