use core::{error, fmt};

use tenure_core::Failure;

/// An error from etcd or a proxy, classified by its effect on a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status(&'static Rule);

impl Status {
    /// Reads a gRPC status: its code and its message.
    #[must_use]
    pub fn read(code: u32, message: &str) -> Self {
        let has_text = |text| contains(message.as_bytes(), text);
        let known = RULES.iter().find(|rule| rule.code == code && has_text(rule.text));
        Self(known.unwrap_or(&UNKNOWN))
    }

    /// Returns whether etcd may have executed the request.
    #[must_use]
    pub const fn failure(self) -> Failure {
        match self.0.meaning {
            Meaning::Later
            | Meaning::Elsewhere
            | Meaning::LogIn
            | Meaning::NoLease
            | Meaning::LeaseExists => Failure::Refused { permanent: false, retry_after: None },
            Meaning::Never => Failure::Refused { permanent: true, retry_after: None },
            Meaning::Unknown => Failure::Unknown,
        }
    }

    /// Returns whether the login token has expired. Nothing was executed: log in again and resend
    /// the request.
    #[must_use]
    pub fn wants_log_in(self) -> bool {
        self.0.meaning == Meaning::LogIn
    }

    /// Returns whether another member may accept the request.
    #[must_use]
    pub fn wants_another_member(self) -> bool {
        self.0.meaning == Meaning::Elsewhere
    }

    /// Returns whether the user is authenticated but lacks a permission.
    #[must_use]
    pub const fn is_denied(self) -> bool {
        self.0.code == PERMISSION_DENIED
    }

    pub(super) fn is_no_lease(self) -> bool {
        self.0.meaning == Meaning::NoLease
    }

    pub(super) fn is_lease_exists(self) -> bool {
        self.0.meaning == Meaning::LeaseExists
    }
}

/// Describes the error and its remedy. The server's text is left out, since it may echo the
/// request.
impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.advice)
    }
}

impl error::Error for Status {}

/// Searches for `text` in `message`. `str::contains` compiles to more code, and the compiler cannot
/// prove that it does not panic.
pub(super) fn contains(message: &[u8], text: &str) -> bool {
    text.is_empty() || message.windows(text.len().max(1)).any(|part| part == text.as_bytes())
}

/// The error that a learner returns for nearly every request.
pub(super) const LEARNER: &str = "not supported for learner";
const LEARNER_ADVICE: &str =
    "this member is a learner and grants no locks: name the voting members in the address";

#[derive(Debug, PartialEq, Eq)]
struct Rule {
    code: u32,
    /// Text that the message must contain. Empty text matches every message.
    text: &'static str,
    meaning: Meaning,
    advice: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Meaning {
    /// Not executed. A retry may succeed.
    Later,
    /// Not executed. Another member may accept the request.
    Elsewhere,
    /// Not executed. A retry succeeds after a new login.
    LogIn,
    /// Not executed. A retry cannot succeed.
    Never,
    /// Not executed: the lease does not exist.
    NoLease,
    /// Not executed: the lease exists.
    LeaseExists,
    /// Possibly executed.
    Unknown,
}

const INVALID_ARGUMENT: u32 = 3;
const NOT_FOUND: u32 = 5;
const PERMISSION_DENIED: u32 = 7;
const RESOURCE_EXHAUSTED: u32 = 8;
const FAILED_PRECONDITION: u32 = 9;
const OUT_OF_RANGE: u32 = 11;
const UNIMPLEMENTED: u32 = 12;
const UNAVAILABLE: u32 = 14;
const DATA_LOSS: u32 = 15;
const UNAUTHENTICATED: u32 = 16;

const UNKNOWN: Rule = Rule {
    code: 2,
    text: "",
    meaning: Meaning::Unknown,
    advice: "etcd returned an error, and may still have executed the request",
};

const fn rule(code: u32, text: &'static str, meaning: Meaning, advice: &'static str) -> Rule {
    Rule { code, text, meaning, advice }
}

/// The first matching rule applies. An error counts as "not executed" only if etcd returns it
/// before it proposes the request, or rejects the request when it applies it (see
/// `api/v3rpc/rpctypes/error.go` and its callers). Timeouts, "server stopped" and "leader changed"
/// occur after the proposal, so their outcome is unknown.
#[rustfmt::skip]
const RULES: &[Rule] = &[
    rule(NOT_FOUND, "requested lease not found", Meaning::NoLease, "the etcd lease no longer exists"),
    rule(FAILED_PRECONDITION, "lease already exists", Meaning::LeaseExists, "etcd has a lease of this id already"),

    rule(UNAUTHENTICATED, "invalid auth token", Meaning::LogIn, "the login has expired"),
    rule(INVALID_ARGUMENT, "revision of auth store is old", Meaning::LogIn, "users or roles have changed since the login"),

    rule(UNAVAILABLE, "etcdserver: no leader", Meaning::Elsewhere, "this member has no leader: too few members are up, or it is cut off from them"),
    rule(UNAVAILABLE, LEARNER, Meaning::Elsewhere, LEARNER_ADVICE),
    // The same error from etcd 3.6 on.
    rule(FAILED_PRECONDITION, LEARNER, Meaning::Elsewhere, LEARNER_ADVICE),
    rule(RESOURCE_EXHAUSTED, "database space exceeded", Meaning::Later, "etcd's database is full, so it refuses writes: compact and defragment it, then `etcdctl alarm disarm`"),
    rule(RESOURCE_EXHAUSTED, "too many requests", Meaning::Later, "etcd is overloaded: try later"),
    rule(DATA_LOSS, "corrupt cluster", Meaning::Later, "the members' data differs, so etcd refuses writes: see `etcdctl alarm list`"),

    rule(INVALID_ARGUMENT, "user name is empty", Meaning::Never, "etcd requires a login: write etcd://user:password@host"),
    rule(INVALID_ARGUMENT, "authentication failed", Meaning::Never, "etcd does not accept this user and password: check both"),
    rule(FAILED_PRECONDITION, "authentication is not enabled", Meaning::Never, "etcd has no authentication enabled: leave user and password out of the address"),
    rule(PERMISSION_DENIED, "permission denied", Meaning::Never, "this user lacks a permission: it needs readwrite on the prefix \"NAME/\" of the lock, on the prefix \"NAME~\" for permits and periods, and for a fence on \"RESOURCE:fence:1\""),
    rule(OUT_OF_RANGE, "too large lease TTL", Meaning::Never, "the TTL is too long for etcd"),
    rule(INVALID_ARGUMENT, "request is too large", Meaning::Never, "the request is too large: see --max-request-bytes"),
    rule(UNIMPLEMENTED, "unknown", Meaning::Never, "this server does not know the request: etcd 3.4 or later is needed"),
];

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    const LATER: Failure = Failure::Refused { permanent: false, retry_after: None };
    const NEVER: Failure = Failure::Refused { permanent: true, retry_after: None };

    #[test]
    fn statuses_are_classified() {
        for (code, message, failure) in [
            (5, "etcdserver: requested lease not found", LATER),
            (9, "etcdserver: lease already exists", LATER),
            (16, "etcdserver: invalid auth token", LATER),
            (3, "etcdserver: revision of auth store is old", LATER),
            (14, "etcdserver: no leader", LATER),
            (14, "etcdserver: rpc not supported for learner", LATER),
            (8, "etcdserver: mvcc: database space exceeded", LATER),
            (8, "etcdserver: too many requests", LATER),
            (15, "etcdserver: corrupt cluster", LATER),
            (3, "etcdserver: user name is empty", NEVER),
            (3, "etcdserver: authentication failed, invalid user ID or password", NEVER),
            (9, "etcdserver: authentication is not enabled", NEVER),
            (7, "etcdserver: permission denied", NEVER),
            (11, "etcdserver: too large lease TTL", NEVER),
            (3, "etcdserver: request is too large", NEVER),
            (12, "unknown service etcdserverpb.KV", NEVER),
            (7, "", Failure::Unknown),
            (12, "", Failure::Unknown),
            (14, "etcdserver: request timed out", Failure::Unknown),
            (
                14,
                "etcdserver: request timed out, possibly due to previous leader failure",
                Failure::Unknown,
            ),
            (14, "etcdserver: leader changed", Failure::Unknown),
            (14, "etcdserver: server stopped", Failure::Unknown),
            (14, "transport is closing", Failure::Unknown),
            (4, "context deadline exceeded", Failure::Unknown),
            (1, "context canceled", Failure::Unknown),
            (2, "raft proposal dropped", Failure::Unknown),
            (5, "", Failure::Unknown),
            (0, "", Failure::Unknown),
            (u32::MAX, "etcdserver: permission denied", Failure::Unknown),
        ] {
            assert_eq!(Status::read(code, message).failure(), failure, "{code} {message}");
        }
    }

    #[test]
    fn learner_error_selects_another_member_with_either_code() {
        // 14 up to etcd 3.5, and 9 from 3.6.
        for code in [14, 9] {
            let status = Status::read(code, "etcdserver: rpc not supported for learner");
            assert!(status.wants_another_member(), "{code}");
            assert_eq!(status.failure(), LATER);
        }
    }

    #[test]
    fn message_omits_the_server_text() {
        for code in 0..=16 {
            let text = Status::read(code, "etcdserver: permission denied hunter2").to_string();
            assert!(!text.contains("hunter2"), "{text}");
        }
    }

    #[test]
    fn only_a_stale_auth_token_needs_a_new_login() {
        assert!(Status::read(16, "etcdserver: invalid auth token").wants_log_in());
        assert!(Status::read(3, "etcdserver: revision of auth store is old").wants_log_in());
        assert!(!Status::read(7, "etcdserver: permission denied").wants_log_in());
        assert!(!Status::read(14, "etcdserver: request timed out").wants_log_in());
    }
}
