//! Recognises the few failures that an overloaded machine can cause in a correct product.
//!
//! The whole message must be such a failure. It is not enough to contain one, because an assertion
//! that finds two holders or a late stop often quotes a log or a lease's status.

use regex_lite::Regex;

/// Regular expressions for the messages of such failures.
const TIMEOUTS: &[&str] = &[
    // No connection or no answer in time.
    r"no (connection|session|answer|reply|response) within [\d.]+m?s(; check the host, the port and any firewall(, or raise connect_timeout)?)?",
    r"no (connection to|answer from) [^\n]*127\.0\.0\.1\S* in time",
    r#"(the )?(connection|login|request) timed out(; check that this is etcd's client port[^;"\n]*)?"#,
    "check that SQL Server listens there: Timeout Error: Timeout while connecting",
    r"(it|the store) did not answer( the check of its settings)? in time",
    r"no answer, so the request may have run: timed out after [\d.]+m?s",
    r"\S+ accepts connections: check that it is a ZooKeeper server [^;\n]* maxClientCnxns",
    "no answer to the login",
    "no reply; it may have been executed",
    // The loss and denial reasons that follow from those, by name and by message.
    r"(Lost\(|Lost \{ reason: )(Expired|SessionUnknown)|TooLate",
    "its deadline passed without a renewal|it could not be renewed in time",
    "the session with the store may have ended",
    "the lease was granted too late to be used: try again, or use a longer TTL",
    "it was granted too late to be used: use a longer ttl",
    // A test server did not start. Its log may follow.
    "timed out waiting until the servers have found each other",
    r"[\w -]+ does not serve:(?s:.*)|\S+ did not start(:(?s:.*))?",
    r"[\w -]+ ended before it served, \d+ times|[\w-]+ ended:\n(?s:.*)",
];

/// The prefixes that an error gets as it is passed up through callers.
const WRAPPERS: &[&str] = &[
    r"(test panicked: )?called `Result::unwrap\(\)` on an `Err` value: ",
    // Rust's debug format.
    r"(Err|Some|Unreachable|Failed|Store|Acquire|Lost)\(",
    r#"StoreError \{ failure: (NotSent|Unknown), kind: Unreachable, code: None, source: ""#,
    // An exception's class.
    r"(tenure\.\w+|(Store|LeaseLost|LeaseDenied|Runtime)Error|(Tenure|\w*Unreachable|LeaseLost|IO)Exception): ",
    // The C client's tests.
    r"\S+: failed: tenure_client_(connect|acquire)\([^\n=]*\)\n +last error: ",
    // The server's address.
    r"(the Sentinel )?\S*(127\.0\.0\.1|localhost)\S*[:,] ",
    r#"the Sentinels' primary \\?"[^"]*": "#,
    "tenure: ",
    "cannot reach the store: ",
    "the store did not grant the lock: ",
    "(the lease was )?lost: ",
    r#"the lease of "[^"]*" has ended: "#,
    r#"cannot acquire "[^"]*": (the store did not grant it: )?"#,
];

/// Returns whether `message` is one of the [`TIMEOUTS`], and says nothing else.
pub(super) fn is_timeout(message: &str) -> bool {
    let wrappers = WRAPPERS.join("|");
    let timeouts = TIMEOUTS.join("|");
    // A store with several servers lists the error of each.
    let pattern = Regex::new(&format!(r#"^(({wrappers})*({timeouts})(; )?)+[")}} ]*$"#));
    pattern.is_ok_and(|pattern| pattern.is_match(message))
}

#[cfg(test)]
mod tests {
    use super::is_timeout;

    #[test]
    fn a_timeout_that_was_passed_on_qualifies() {
        for message in [
            "cannot reach the store: 127.0.0.1:1: no connection within 5.0s",
            "called `Result::unwrap()` on an `Err` value: Unreachable(StoreError { failure: NotSent, \
             kind: Unreachable, code: None, source: \"127.0.0.1:1: no reply within 5s\" })",
            "called `Result::unwrap()` on an `Err` value: TooLate",
            "lost: Lost { reason: SessionUnknown }",
            "127.0.0.1:1, 127.0.0.1:2: no reply within 5s",
            "127.0.0.1:1: the request timed out; 127.0.0.1:2: the connection timed out",
            "LeaseLostError: the lease of \"a\" has ended: it could not be renewed in time",
            "etcd does not serve:\nits log",
        ] {
            assert!(is_timeout(message), "{message}");
        }
    }

    #[test]
    fn nothing_else_qualifies_even_if_it_quotes_a_timeout() {
        for message in [
            "",
            "one holder too many: Guard { status: Lost(Expired) }",
            "two holders: 127.0.0.1:1: no reply within 5s",
            "127.0.0.1:1: no reply within 5s\ntwo holders",
            "stopped after 3.4s: the lease was lost: its deadline passed without a renewal",
            "assertion `left == right` failed\n  left: Gone\n right: Expired",
            "3 after 4",
            "Expired",
            "AssertionError: the store did not answer in time",
            "127.0.0.1:1: the request timed out; 127.0.0.1:2: permission denied",
            "lost: Lost(Gone)",
            "127.0.0.1:1: ERROR 1213: Deadlock found when trying to get lock",
            "127.0.0.1:1: etcdserver: request timed out",
            "waited 60s for the loss: deadline has elapsed",
            "not done after 600s: deadline has elapsed",
            "the job did not start",
        ] {
            assert!(!is_timeout(message), "{message}");
        }
    }
}
