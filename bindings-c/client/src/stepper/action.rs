//! What the host does next, what it answers, and how C sees an action.

use std::{
    ffi::{CString, c_char},
    fmt::Display,
    ptr,
    sync::atomic::AtomicPtr,
    time::Duration,
};

use tenure::{Excerpt, FenceError, LockName};
use tenure_support::fenced::{Ending, Outcome as Kind};

use super::{abi::*, holder::Holder};
use crate::{
    boundary::TENURE_CLIENT_FOREVER,
    error::{Error, Result, c_string},
    lease::tenure_client_lease,
    status::tenure_client_status::{
        TENURE_CLIENT_CANCELLED, TENURE_CLIENT_NOT_INITIALISED, TENURE_CLIENT_PERMISSION,
        TENURE_CLIENT_STALE_TOKEN,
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

    /// Returns a cancellable action that has a duration.
    pub(super) fn lasting(kind: u32, duration: Option<Duration>) -> Self {
        Self { duration, ..Self::cancellable(kind) }
    }

    pub(super) fn refusal(lock: &LockName, message: impl Display) -> Self {
        Self { text: about(lock.as_bytes(), message), ..Self::new(TENURE_CLIENT_FENCED_REFUSED) }
    }
}

/// Translates the end of a call of `holder`, whose message is about `lock`.
pub(super) fn outcome_of(ending: &Ending, lock: &[u8], holder: &Holder) -> Outcome {
    let text = about(lock, &ending.message);
    let kind = match ending.outcome {
        Kind::Committed => return Ok(Action::new(TENURE_CLIENT_FENCED_COMMITTED)),
        Kind::BlockFailed => return Ok(Action::new(TENURE_CLIENT_FENCED_OWN_ERROR)),
        Kind::Lost => return Err(holder.loss()),
        Kind::TimeLimit => return Err(holder.overrun()),
        Kind::Cancelled => {
            return Err(Error::new(
                TENURE_CLIENT_CANCELLED,
                "the fenced transaction was cancelled",
            ));
        }
        Kind::Stale(stale) => {
            return Err(Error::new(
                TENURE_CLIENT_STALE_TOKEN,
                about(lock, FenceError::Stale(stale)),
            ));
        }
        Kind::NameTooLong => return Err(Error::argument(text)),
        Kind::NotInitialised => return Err(Error::new(TENURE_CLIENT_NOT_INITIALISED, text)),
        Kind::Permission => return Err(Error::new(TENURE_CLIENT_PERMISSION, text)),
        Kind::ClientFailed => TENURE_CLIENT_FENCED_DATABASE_ERROR,
        Kind::Timeout => TENURE_CLIENT_FENCED_TIMEOUT,
        Kind::Refused => TENURE_CLIENT_FENCED_REFUSED,
        Kind::NotCommitted => TENURE_CLIENT_FENCED_NOT_COMMITTED,
        Kind::CommitUnknown => TENURE_CLIENT_FENCED_COMMIT_UNKNOWN,
    };
    Ok(Action { text, ..Action::new(kind) })
}

fn about(lock: &[u8], message: impl Display) -> String {
    format!("lock \"{}\": {message}", Excerpt::of(lock))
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
