use core::{error, fmt};

use tenure_core::ConfigError;

use crate::redis::{
    DialectError, ErrorReply, layout::position, restart::HELD_BACK, settings::SettingsIssue,
};

/// Whether the client looks for restarts, and so can give [`Error::HeldBack`]. Firmware saves the flash.
pub(super) const HAS_RESTART_CHECK: bool = cfg!(not(target_os = "none"));

/// Replaces the text of [`SettingsIssue::EvictsAtLimit`], whose advice is for an address. Rust and C
/// both have `allow_eviction` in the name of their option.
const EVICTS_AT_LIMIT: &str = if cfg!(target_os = "none") {
    "volatile-* evicts held locks: set noeviction, or the option allow_eviction"
} else {
    "maxmemory-policy is volatile-*, so at its memory limit the server evicts held locks: give \
     locks a separate server, or set noeviction, with which a full cache refuses writes; to accept \
     the risk of two holders, set the client's option allow_eviction"
};

/// Why a request or a connection failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error<'a> {
    /// The server replied with an error.
    #[non_exhaustive]
    Server {
        /// The kind of error.
        reply: ErrorReply,
        /// The start of the server's own text, in printable ASCII and without the password.
        text: &'a str,
    },
    /// The server cannot keep locks safely.
    Unsafe(SettingsIssue),
    /// The server is a node of a cluster.
    Cluster,
    /// The host could not connect, or not in time.
    Unreachable,
    /// The connection ended before the reply.
    Closed,
    /// No reply came in time.
    Timeout,
    /// The received bytes are not a possible reply.
    Garbled,
    /// Only a part of the reply came.
    #[non_exhaustive]
    Incomplete {
        /// Whether the connection ended. Otherwise the rest did not come in time.
        is_closed: bool,
    },
    /// The acquire was not sent, because the server has [just restarted](crate::redis::restart).
    HeldBack,
}

impl Error<'static> {
    /// Classifies an error reply. Its text stays in the connection's buffer until it is reported.
    pub(super) fn server(line: &[u8]) -> Self {
        Self::Server { reply: ErrorReply::read(line), text: "" }
    }
}

impl<'a> Error<'a> {
    /// Returns the message in two parts, which firmware can join without the code for formatting. For
    /// the C library; not a stable API.
    #[doc(hidden)]
    pub const fn message_parts(&self) -> [&'a str; 2] {
        let message = match self {
            Self::Server { text, .. } => return ["Redis replied: ", text],
            Self::Unsafe(SettingsIssue::EvictsAtLimit(_)) => EVICTS_AT_LIMIT,
            Self::Unsafe(issue) => issue.text(),
            Self::HeldBack if HAS_RESTART_CHECK => HELD_BACK,
            Self::HeldBack => "",
            Self::Cluster => {
                "the server is in a Redis cluster, which the sans-IO connection does not support: \
                 use a single server"
            }
            Self::Unreachable => "cannot connect to Redis",
            Self::Closed => "the connection to Redis ended before the reply",
            Self::Timeout => "Redis did not reply in time",
            Self::Incomplete { is_closed: true } => {
                "the connection to Redis ended part-way through the reply"
            }
            Self::Incomplete { is_closed: false } => {
                "the reply from Redis stopped part-way: check the link, and drain a TLS library \
                 before waiting for its socket"
            }
            Self::Garbled => {
                "received bytes that are not a reply to the command: check that the address leads \
                 to Redis, and that nothing else uses the socket"
            }
        };
        [message, ""]
    }
}

impl fmt::Display for Error<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message_parts().into_iter().try_for_each(|part| f.write_str(part))
    }
}

impl error::Error for Error<'_> {}

/// Why a call was refused. Nothing was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum UsageError {
    /// The lock's name is empty, or longer than 192 bytes together with the prefix.
    NameLength,
    /// The lock's name [is reserved](crate::redis::is_reserved).
    ReservedName,
    /// The lease's configuration is invalid.
    Config(ConfigError),
    /// The entropy is all zeros, so it was probably never filled.
    ZeroEntropy,
    /// The outcome of a connection's request, or the end of a lock's acquire, has not been polled yet.
    Busy,
    /// The request is not an acquire, a renewal or a release, or its TTL is under 1 ms.
    Unsupported,
}

impl fmt::Display for UsageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NameLength => {
                "a lock's name must not be empty, or longer than 192 bytes together with the prefix"
            }
            Self::ReservedName => return DialectError::ReservedName.fmt(f),
            Self::Config(error) => return error.fmt(f),
            Self::ZeroEntropy => "the entropy is all zeros: fill it with random bytes",
            Self::Busy => "the previous request or acquire has not ended: poll until it has",
            Self::Unsupported => "the connection serves only leases that have a TTL and poll",
        })
    }
}

impl error::Error for UsageError {}

/// Makes a server's error safe to print: masks `password`, and replaces unprintable bytes.
pub(super) fn printable<'t>(text: &'t mut [u8], password: &[u8]) -> &'t str {
    // The error for an unknown command repeats its arguments.
    let end = position(b", with args", text).unwrap_or(text.len());
    let text = text.get_mut(..end).unwrap_or_default();

    // The server may have truncated the password, so search only for its first 8 bytes.
    let start = password.get(..8).unwrap_or(password);
    // This standard text is left alone: a masked part of it would show what the password is.
    let known = b"WRONGPASS invalid username-password pair or user is disabled.";
    let mut rest = if known.starts_with(text) { &mut [] } else { &mut *text };
    while !start.is_empty()
        && let Some(found) = position(start, rest).and_then(|at| rest.get_mut(at..))
    {
        let same = found.iter().zip(password).take_while(|(a, b)| a == b).count();
        let (secret, after) = found.split_at_mut_checked(same).unwrap_or_default();
        secret.fill(b'*');
        rest = after;
    }

    for byte in text.iter_mut() {
        if !(b' '..=b'~').contains(byte) {
            *byte = b'?';
        }
    }
    core::str::from_utf8(text).unwrap_or_default()
}
