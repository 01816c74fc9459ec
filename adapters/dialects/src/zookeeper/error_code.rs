use core::{error, fmt};

use tenure_core::Failure;

/// A ZooKeeper error code, as in `KeeperException.Code`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "ZooKeeper's own number")]
pub struct ErrorCode(pub i32);

impl ErrorCode {
    /// There is no such node.
    pub const NO_NODE: Self = Self(-101);
    /// The node has another version than the one given.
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

    const fn rule(self) -> Rule {
        use Meaning::{Later, Never, Unknown};
        let (meaning, advice) = match self.0 {
            -5 => (
                Later,
                "the server could not read the request: its jute.maxbuffer may be too small",
            ),
            -6 => (
                Never,
                "the server does not know this operation: it takes ZooKeeper 3.5.3 or later",
            ),
            -8 => (Never, "the server takes this for a wrong argument"),
            -101 => (Later, "a node is not there: does the chroot still exist?"),
            -102 => (
                Never,
                "the access list of a node forbids it: give the user the rights cdr on the chroot",
            ),
            -103 => (Later, "a node was changed in between"),
            -108 => {
                (Never, "a node on the way to the lock is ephemeral: give the lock another name")
            }
            -110 => (Later, "a node is already there"),
            -111 => (Later, "a node still has children"),
            -112 => (Later, "the session has expired, and its locks with it"),
            -114 => (
                Never,
                "the server does not take the access list: authenticate, or ask for acl=open",
            ),
            -115 => (Never, "authentication failed: check the user, the password and the scheme"),
            -118 => (Later, "the session has moved to another server"),
            -119 => (Later, "this server is cut off from its majority and takes no writes"),
            -124 => {
                (Never, "the server wants SASL authentication of every client: ask for auth=sasl")
            }
            -125 => (Later, "a quota on the way to the lock is used up: raise it"),
            -127 => (Later, "the server is overloaded and turned the request away"),
            _ => (Unknown, "the server failed, and may have executed the request"),
        };
        Rule { meaning, advice }
    }
}

/// Describes the error and its remedy.
impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (error {})", self.rule().advice, self.0)
    }
}

impl error::Error for ErrorCode {}

struct Rule {
    meaning: Meaning,
    advice: &'static str,
}

enum Meaning {
    /// Not executed; it may be later.
    Later,
    /// Not executed, and it never will be.
    Never,
    /// Perhaps executed.
    Unknown,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_error_says_whether_it_was_executed() {
        let never = Failure::Refused { permanent: true, retry_after: None };
        let later = Failure::Refused { permanent: false, retry_after: None };
        for (codes, failure) in [
            (&[-6, -8, -102, -108, -114, -115, -124][..], never),
            (&[-5, -101, -103, -110, -111, -112, -118, -119, -125, -127], later),
            // A lost connection, a server's time-out or fault, and what is not known.
            (&[-4, -1, -2, -3, -7, -122, 0, 7, i32::MIN], Failure::Unknown),
        ] {
            for &code in codes {
                assert_eq!(ErrorCode(code).failure(), failure, "{code}");
            }
        }
    }
}
