//! Suspends and resumes another process.

use anyhow::{Context as _, Result};
use tokio::process::Child;

#[cfg(unix)]
pub(crate) fn set(process: &Child, suspended: bool) -> Result<()> {
    use rustix::process::{Pid, Signal, kill_process};

    let pid = process.id().context("the other process ended")?;
    let pid = Pid::from_raw(pid.try_into()?).context("no number of a process")?;
    Ok(kill_process(pid, if suspended { Signal::STOP } else { Signal::CONT })?)
}

#[cfg(windows)]
pub(crate) fn set(process: &Child, suspended: bool) -> Result<()> {
    use std::os::windows::io::RawHandle;

    // The Win32 API, and so `windows-sys`, can only suspend single threads.
    #[link(name = "ntdll")]
    unsafe extern "system" {
        fn NtSuspendProcess(process: RawHandle) -> i32;
        fn NtResumeProcess(process: RawHandle) -> i32;
    }

    let handle = process.raw_handle().context("the other process ended")?;
    // SAFETY: `process` keeps the handle open.
    let status =
        unsafe { if suspended { NtSuspendProcess(handle) } else { NtResumeProcess(handle) } };
    anyhow::ensure!(status >= 0, "cannot suspend or resume the other process: status {status:#x}");
    Ok(())
}
