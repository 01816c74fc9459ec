use core::{error, fmt};

use tenure_core::Failure;

/// A ZooKeeper error code, as in `KeeperException.Code`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "ZooKeeper's own number")]
pub struct ErrorCode(pub i32);

impl ErrorCode {
    /// There is no such node.
    pub const NO_NODE: Self = Self(-101);
    /// The node's version differs from the expected one.
    pub const BAD_VERSION: Self = Self(-103);
    /// The node already exists.
    pub const NODE_EXISTS: Self = Self(-110);
    /// The session has expired, and its ephemeral nodes are gone.
    pub const SESSION_EXPIRED: Self = Self(-112);

    /// Returns whether the server may have executed the request.
    #[must_use]
    pub const fn failure(self) -> Failure {
        match self.rule().meaning {
            Meaning::Later => Failure::Refused { permanent: false, retry_after: None },
            Meaning::Never => Failure::Refused { permanent: true, retry_after: None },
            Meaning::Unknown => Failure::Unknown,
        }
    }

    #[rustfmt::skip]
    const fn rule(self) -> Rule {
        use Meaning::{Later, Never, Unknown};
        let (name, meaning, advice) = match self.0 {
            -5 => ("MarshallingError", Later, "the server could not read the request: its jute.maxbuffer may be too small"),
            -6 => ("Unimplemented", Never, "the server does not support this operation: use ZooKeeper 3.5.3 or later"),
            -8 => ("BadArguments", Never, "the server rejected a path or another argument"),
            -101 => ("NoNode", Later, "a node does not exist: check that the chroot still does"),
            -102 => ("NoAuth", Never, "a node's ACL forbids the request: give the user the permissions cdr on the chroot"),
            -103 => ("BadVersion", Later, "another client changed a node first"),
            -108 => ("NoChildrenForEphemerals", Never, "a parent of the lock's node is ephemeral: use another lock name"),
            -110 => ("NodeExists", Later, "a node exists already"),
            -111 => ("NotEmpty", Later, "a node still has children"),
            -112 => ("SessionExpired", Later, "the session has expired, and its locks with it"),
            -114 => ("InvalidACL", Never, "the server rejected the ACL: log in, or add acl=open"),
            -115 => ("AuthFailed", Never, "the login was rejected: check the user, the password and the option auth"),
            -118 => ("SessionMoved", Later, "the session has moved to another server"),
            -119 => ("NotReadOnly", Later, "this server has lost its quorum and is read-only"),
            -124 => ("SessionClosedRequireAuth", Never, "the server requires a SASL login: add a user, a password and auth=sasl"),
            -125 => ("QuotaExceeded", Later, "a quota on a parent of the lock's node is used up: raise it"),
            -127 => ("Throttled", Later, "the server is overloaded and rejected the request: try later"),
            _ => ("unexpected", Unknown, "the server failed, and may have executed the request"),
        };
        Rule { name, meaning, advice }
    }
}

/// Describes the error and its remedy.
impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Rule { name, advice, .. } = self.rule();
        write!(f, "{advice} ({name}, error {})", self.0)
    }
}

impl error::Error for ErrorCode {}

struct Rule {
    name: &'static str,
    meaning: Meaning,
    advice: &'static str,
}

enum Meaning {
    /// Not executed. A retry may succeed.
    Later,
    /// Not executed. A retry cannot succeed.
    Never,
    /// Possibly executed.
    Unknown,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_classified() {
        let never = Failure::Refused { permanent: true, retry_after: None };
        let later = Failure::Refused { permanent: false, retry_after: None };
        for (codes, failure) in [
            (&[-6, -8, -102, -108, -114, -115, -124][..], never),
            (&[-5, -101, -103, -110, -111, -112, -118, -119, -125, -127], later),
            // A lost connection, a server's timeout or fault, and unknown codes.
            (&[-4, -1, -2, -3, -7, -122, 0, 7, i32::MIN], Failure::Unknown),
        ] {
            for &code in codes {
                assert_eq!(ErrorCode(code).failure(), failure, "{code}");
            }
        }
    }
}
