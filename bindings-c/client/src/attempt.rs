//! The last attempt of a scheduled job.

use std::{
    ffi::{CStr, c_char},
    ptr,
    time::{SystemTime, UNIX_EPOCH},
};

use tenure::{
    LockName,
    admin::{JobAttempt, JobState},
    blocking::admin,
};

use crate::{
    boundary::{Output, bytes, call},
    error::c_string,
    handles,
    status::tenure_client_status,
    store::{OpenStore, tenure_client_store},
};

/// One run of a scheduled job that was due. It comes from another process, and nothing verifies it.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_attempt {
    /// The run's fencing token, or 0 if no run is recorded. All other fields are then zero too.
    pub token: u64,
    /// When the run began, in Unix milliseconds by its own clock.
    pub started_ms: i64,
    /// When it ended, or 0 if it is running or was interrupted.
    pub ended_ms: i64,
    /// "running", "succeeded", "failed", "stopped", or "interrupted" if its end was not recorded. The
    /// text is static.
    pub state: *const c_char,
    /// The process id.
    pub pid: u32,
    /// The host name, followed by a NUL.
    pub host: [c_char; 256],
    /// The label, or "".
    pub label: [c_char; 256],
}

/// Reads the last run of the scheduled job `name` that was due, like `tenure period show`. Stores other
/// than Redis, PostgreSQL and files return TENURE_CLIENT_UNSUPPORTED.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_get_last_attempt(
    store: tenure_client_store,
    name: *const c_char,
    name_length: usize,
    attempt: *mut tenure_client_attempt,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (attempt, name) =
            unsafe { (Output::new("attempt", attempt)?, bytes("name", name, name_length)?) };
        let store = handles::get::<OpenStore>(store.id)?;
        let found = admin::last_attempt(&store.client, &LockName::new(name)?)?;
        attempt.write(found.as_ref().map_or(NONE, convert));
        Ok(())
    })
}

const NONE: tenure_client_attempt = tenure_client_attempt {
    token: 0,
    started_ms: 0,
    ended_ms: 0,
    state: ptr::null(),
    pid: 0,
    host: [0; _],
    label: [0; _],
};

fn convert(JobAttempt { token, holder, ended, state, .. }: &JobAttempt) -> tenure_client_attempt {
    tenure_client_attempt {
        token: token.get(),
        started_ms: unix_millis(holder.since),
        ended_ms: ended.map_or(0, unix_millis),
        state: name_of(*state).as_ptr(),
        pid: holder.pid,
        host: inline(&holder.host),
        label: inline(holder.label.as_deref().unwrap_or_default()),
    }
}

const fn name_of(state: JobState) -> &'static CStr {
    match state {
        JobState::Running => c"running",
        JobState::Succeeded => c"succeeded",
        JobState::Failed => c"failed",
        JobState::Stopped => c"stopped",
        JobState::Interrupted => c"interrupted",
        _ => c"unknown",
    }
}

/// Copies as much of `text` as leaves room for a NUL.
fn inline<const N: usize>(text: &str) -> [c_char; N] {
    let mut array = [0; N];
    for (slot, byte) in array.iter_mut().take(N - 1).zip(c_string(text).as_bytes()) {
        *slot = c_char::from_ne_bytes([*byte]);
    }
    array
}

fn unix_millis(time: SystemTime) -> i64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis().try_into().unwrap_or(i64::MAX)
}
