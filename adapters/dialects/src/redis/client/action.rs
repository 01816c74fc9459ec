use core::fmt;

use tenure_core::{Input, Instant, OpId};

use super::error::Error;
use crate::redis::settings::SettingsIssue;

/// What the host does next. `E` is an [`Event`](tenure_core::Event) for a [`Lock`](super::Lock), and
/// an [`Outcome`] for a [`Connection`](super::Connection).
#[derive(Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver must handle every action")]
#[must_use]
pub enum Action<'a, E> {
    /// Open a new socket to the server, and then call `connected`, or `closed` if that fails.
    Connect {
        /// The socket's number. Pass it with everything that happens on this socket.
        connection: u32,
        /// A host that blocks while it connects must give up at this instant. Any other host
        /// continues to poll, and gives up at [`Close`](Self::Close).
        by: Instant,
    },
    /// Write all of these bytes to the socket, or call `closed`. There are at most 512, and they may
    /// contain the password.
    Send(&'a [u8]),
    /// Close the socket or abandon the connect, and discard anything unwritten. This comes once
    /// between any two connects, also after `closed`.
    Close,
    /// Log a setting of the server that weakens the guarantees.
    Warning(SettingsIssue),
    /// Log a failure. Its consequences follow as other actions.
    Error(Error<'a>),
    /// Deliver this event to the application.
    Event(E),
    /// Poll again after the next call of another method, and no later than this instant. Meanwhile,
    /// pass whatever the socket receives to `received`.
    Wait(Option<Instant>),
}

/// The result of a request on a [`Connection`](super::Connection).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Outcome {
    /// The request's ID, whose `instance` identifies the lease.
    pub op: OpId,
    /// The reply or the failure, for that lease's `handle`.
    pub input: Input,
}

/// Omits the bytes to send, which may contain the password.
impl<E: fmt::Debug> fmt::Debug for Action<'_, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Connect { connection, by } => write!(f, "Connect({connection}, by {by:?})"),
            Self::Send(bytes) => write!(f, "Send({} bytes)", bytes.len()),
            Self::Close => f.write_str("Close"),
            Self::Warning(issue) => write!(f, "Warning({issue:?})"),
            Self::Error(error) => write!(f, "Error({error:?})"),
            Self::Event(event) => write!(f, "Event({event:?})"),
            Self::Wait(until) => write!(f, "Wait({until:?})"),
        }
    }
}
