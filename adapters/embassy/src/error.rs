use core::{error, fmt};

use tenure_core::Failure;
use tenure_dialects::redis::{
    client::{self, UsageError},
    settings::SettingsIssue,
};

/// The failure of a request that the driver itself refuses.
pub(crate) const REFUSED: Failure = Failure::Refused { permanent: true, retry_after: None };

/// Why a request failed. `Display` gives the cause and its remedy, and never the password.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Error(pub(crate) Cause);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Redis(client::Error<'static>),
    Socket(embedded_io_async::ErrorKind),
    Usage(UsageError),
    ValueTooLong,
}

/// The class of an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum ErrorKind {
    /// The connect failed or has not finished, or the connection failed or ended.
    Connection,
    /// No complete reply came in time.
    Timeout,
    /// The received bytes are not a possible reply.
    Protocol,
    /// The password is wrong or missing.
    Login,
    /// The user lacks a permission for a command, a key or a channel.
    Permission,
    /// The server may evict the token counter or held locks, or is Garnet, a replica, a Sentinel or in a
    /// cluster.
    UnsafeServer,
    /// The server replied with another error.
    Server,
    /// The lock's name is reserved, empty or too long.
    InvalidName,
    /// An election's value is longer than the capacity of its [`Elections`](crate::Elections).
    ValueTooLong,
    /// The entropy is all zeros.
    ZeroEntropy,
}

impl Error {
    /// Returns the class of the error.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        use client::Error::{Closed, Cluster, Incomplete, Server, Timeout, Unreachable, Unsafe};
        match self.0 {
            Cause::Redis(Server { reply, .. }) => match reply.code() {
                "NOAUTH" | "WRONGPASS" => ErrorKind::Login,
                _ if reply.is_permission_denied() => ErrorKind::Permission,
                _ => ErrorKind::Server,
            },
            Cause::Redis(Unsafe(_) | Cluster) => ErrorKind::UnsafeServer,
            Cause::Redis(Unreachable | Closed | Incomplete { is_closed: true, .. })
            | Cause::Socket(_) => ErrorKind::Connection,
            Cause::Redis(Timeout | Incomplete { .. }) => ErrorKind::Timeout,
            Cause::Redis(_) => ErrorKind::Protocol,
            Cause::Usage(UsageError::ZeroEntropy) => ErrorKind::ZeroEntropy,
            Cause::Usage(_) => ErrorKind::InvalidName,
            Cause::ValueTooLong => ErrorKind::ValueTooLong,
        }
    }

    /// Returns whether another connect would fail in the same way.
    pub(crate) fn is_permanent(&self) -> bool {
        match self.0 {
            Cause::Redis(client::Error::Server { reply, .. }) => reply.failure() == REFUSED,
            Cause::Redis(client::Error::Unsafe(issue)) => issue != SettingsIssue::Replica,
            Cause::Redis(error) => error == client::Error::Cluster,
            Cause::Socket(_) => false,
            Cause::Usage(_) | Cause::ValueTooLong => true,
        }
    }
}

/// Shows only the kind, so that an `unwrap` does not put every message into the flash.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.kind().fmt(f)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            // The dialect's advice refers to a URL, which this client does not have.
            Cause::Redis(client::Error::Server { reply, .. }) if reply.code() == "NOAUTH" => f
                .write_str(
                    "the login is missing or was refused: check the user and password (NOAUTH)",
                ),
            Cause::Redis(client::Error::Server { reply, .. }) => reply.fmt(f),
            Cause::Redis(error) => error.fmt(f),
            Cause::Socket(kind) => write!(f, "the socket failed: {kind:?}"),
            Cause::Usage(error) => error.fmt(f),
            Cause::ValueTooLong => {
                f.write_str("the leader's value is too long: raise the capacity of `Elections`")
            }
        }
    }
}

impl error::Error for Error {}

#[cfg(feature = "defmt")]
impl defmt::Format for Error {
    fn format(&self, f: defmt::Formatter<'_>) {
        defmt::write!(f, "{}", defmt::Display2Format(self));
    }
}
