//! Describes this process as the holder of a lease.

use std::{process, time::SystemTime};

use tenure_store::HolderInfo;

/// Returns the description of this process, which has held a lease `since` then.
pub(crate) fn this_process(label: Option<String>, since: SystemTime) -> HolderInfo {
    HolderInfo::new(host_name(), process::id(), label, since)
}

/// Returns the time of day, for a holder's record.
#[expect(clippy::disallowed_methods, reason = "the time is shown to people, and times nothing")]
pub(crate) fn wall_clock() -> SystemTime {
    SystemTime::now()
}

#[cfg(unix)]
fn host_name() -> String {
    let mut name = [0_u8; HolderInfo::MAX_TEXT + 1];
    // SAFETY: the buffer is valid for writes of its length. After a failure the name is empty.
    unsafe { libc::gethostname(name.as_mut_ptr().cast(), name.len()) };
    String::from_utf8_lossy(name.split(|byte| *byte == 0).next().unwrap_or_default()).into_owned()
}

#[cfg(not(unix))]
fn host_name() -> String {
    std::env::var("COMPUTERNAME").unwrap_or_default()
}
