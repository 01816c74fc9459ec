//! What the host does next, what it answers, and how C sees an action.

use std::{
    ffi::{CString, c_char},
    fmt::Display,
    ptr,
    sync::atomic::AtomicPtr,
    time::Duration,
};

use tenure::{FenceError, LockName};
use tenure_dialects::fenced::Error as Failure;

use super::abi::*;
use crate::{
    boundary::TENURE_CLIENT_FOREVER,
    error::{Error, Result, c_string},
    lease::tenure_client_lease,
    status::tenure_client_status::{
        TENURE_CLIENT_NOT_INITIALISED, TENURE_CLIENT_PERMISSION, TENURE_CLIENT_STALE_TOKEN,
    },
};

/// The owned form of [`tenure_client_fenced_action`].
#[derive(Default)]
pub(super) struct Action {
    pub(super) kind: u32,
    pub(super) is_cancellable: bool,
    pub(super) isolation: u32,
    /// `None` is no limit.
    pub(super) duration: Option<Duration>,
    pub(super) queue: u64,
    pub(super) text: String,
    pub(super) values: Vec<String>,
}

/// The owned form of [`tenure_client_fenced_answer`].
pub(super) enum Answer {
    Done { row: Vec<String>, lease: tenure_client_lease },
    Failed(String),
    Cancelled,
    Ended,
    AlreadyOpen,
}

/// How a call ends: with an outcome of the stepper's own, or with a status of the client.
pub(super) type Outcome = Result<Action>;

impl Action {
    pub(super) fn new(kind: u32) -> Self {
        Self { kind, ..Self::default() }
    }

    pub(super) fn cancellable(kind: u32) -> Self {
        Self { is_cancellable: true, ..Self::new(kind) }
    }

    /// Returns the outcome `kind`, with a message about `lock`.
    pub(super) fn outcome(kind: u32, lock: &LockName, message: impl Display) -> Self {
        Self { text: about(lock, message), ..Self::new(kind) }
    }
}

/// Returns the outcome for an error of the dialect at the fence of `lock`.
pub(super) fn outcome_of(failure: Failure, lock: &LockName) -> Outcome {
    let kind = match failure {
        Failure::Stale { stale, .. } => {
            let message = about(lock, FenceError::Stale(stale));
            return Err(Error::new(TENURE_CLIENT_STALE_TOKEN, message));
        }
        Failure::NameTooLong { .. } => return Err(Error::argument(about(lock, failure))),
        Failure::NotInitialised => {
            return Err(Error::new(TENURE_CLIENT_NOT_INITIALISED, about(lock, failure)));
        }
        Failure::Permission => {
            return Err(Error::new(TENURE_CLIENT_PERMISSION, about(lock, failure)));
        }
        Failure::Client => {
            let message = "the fenced transaction failed, and did not commit";
            return Ok(Action::outcome(TENURE_CLIENT_FENCED_DATABASE_ERROR, lock, message));
        }
        Failure::Blocked { .. } => TENURE_CLIENT_FENCED_TIMEOUT,
        Failure::Aborted | Failure::Ended => TENURE_CLIENT_FENCED_NOT_COMMITTED,
        Failure::Nested
        | Failure::AlreadyOpen
        | Failure::NoTransaction
        | Failure::InstallUndone
        | Failure::Garbled => TENURE_CLIENT_FENCED_REFUSED,
    };
    Ok(Action::outcome(kind, lock, failure))
}

fn about(lock: &LockName, message: impl Display) -> String {
    format!("lock \"{}\": {message}", lock.excerpt())
}

/// Keeps the texts of the last action, to which the host has pointers.
#[derive(Default)]
pub(super) struct Exported {
    text: CString,
    values: Vec<CString>,
    /// An `AtomicPtr` has the layout of a pointer, and can be sent to another thread.
    pointers: Vec<AtomicPtr<c_char>>,
}

impl Exported {
    pub(super) fn replace(&mut self, action: Action) -> tenure_client_fenced_action {
        let pointer = |value: &CString| AtomicPtr::new(value.as_ptr().cast_mut());
        self.text = c_string(action.text);
        self.values = action.values.into_iter().map(c_string).collect();
        self.pointers = self.values.iter().map(pointer).collect();

        // An empty vector has a dangling pointer, at which Go's runtime may abort.
        let values = if self.pointers.is_empty() { ptr::null() } else { self.pointers.as_ptr() };

        tenure_client_fenced_action {
            kind: action.kind,
            is_cancellable: action.is_cancellable.into(),
            isolation: action.isolation,
            value_count: self.pointers.len() as u32,
            duration_ms: action.duration.and_then(milliseconds).unwrap_or(TENURE_CLIENT_FOREVER),
            queue: action.queue,
            text: self.text.as_ptr(),
            values: values.cast(),
        }
    }
}

/// Rounds up, so that the time has passed when the host's timer fires.
fn milliseconds(duration: Duration) -> Option<i64> {
    duration.as_nanos().div_ceil(1_000_000).try_into().ok()
}
