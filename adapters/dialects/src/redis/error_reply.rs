use core::{error, fmt};

use tenure_core::Failure;

/// An error reply from the server, classified by what it means for a lock request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErrorReply(&'static Pattern);

impl ErrorReply {
    /// Parses an error reply, given without its leading `-`.
    #[must_use]
    pub fn read(line: &[u8]) -> Self {
        let mut words = line.split(|&byte| byte == b' ');
        let code = match words.next() {
            // Before Redis 7, an error in a script reads `@user_script: 5: -READONLY …`, or has a
            // text without a code.
            Some(b"@user_script:") => {
                words.nth(1).and_then(|word| word.strip_prefix(b"-")).unwrap_or(b"ERR")
            }
            code => code.unwrap_or_default(),
        };
        let known = PATTERNS.iter().find(|pattern| {
            code == pattern.code.as_bytes()
                && (pattern.text.is_empty()
                    || line.windows(pattern.text.len()).any(|part| part == pattern.text.as_bytes()))
        });
        Self(known.unwrap_or(&UNKNOWN))
    }

    /// Returns the error code, such as `READONLY`, or an empty string for an unrecognised error.
    #[must_use]
    pub const fn code(self) -> &'static str {
        self.0.code
    }

    /// Returns whether the server may have executed the request, and whether a retry can help.
    #[must_use]
    pub const fn failure(self) -> Failure {
        match self.0.meaning {
            Meaning::Later => Failure::Refused { permanent: false, retry_after: None },
            Meaning::Never => Failure::Refused { permanent: true, retry_after: None },
            Meaning::Unknown => Failure::Unknown,
        }
    }

    /// Returns the error's meaning and remedy, or `None` for an unrecognised error.
    #[must_use]
    pub fn advice(self) -> Option<&'static str> {
        RULES.iter().find(|(pattern, _)| pattern == self.0).map(|&(_, advice)| advice)
    }

    /// Returns whether the user lacks a permission for a command, a key or a channel.
    #[must_use]
    pub fn is_permission_denied(self) -> bool {
        self.0.code == "NOPERM" || [ACL_FAILURE, OLD_ACL_FAILURE].contains(&self.0.text)
    }

    pub(super) fn is_no_script(self) -> bool {
        self.0.code == "NOSCRIPT"
    }
}

/// Describes the error and its remedy. The server's own text is omitted, because it may repeat what
/// the client sent, including a password.
impl fmt::Display for ErrorReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.advice() {
            Some(advice) => write!(f, "{advice} ({})", self.code()),
            None => {
                f.write_str("the server replied with an error: see its log and INFO errorstats")
            }
        }
    }
}

impl error::Error for ErrorReply {}

/// How to recognise an error reply, and what it means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Pattern {
    /// The reply's error code.
    code: &'static str,
    /// Text that the reply must contain. Empty text matches every reply.
    text: &'static str,
    meaning: Meaning,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Meaning {
    /// Not executed. A retry may succeed.
    Later,
    /// Not executed. A retry cannot succeed.
    Never,
    /// Possibly executed.
    Unknown,
}

const UNKNOWN: Pattern = Pattern { code: "", text: "", meaning: Meaning::Unknown };

/// The patterns without their advice, so that a program that prints no errors omits the text.
#[expect(clippy::indexing_slicing, reason = "evaluated at compile time")]
static PATTERNS: [Pattern; RULES.len()] = {
    let mut patterns = [UNKNOWN; RULES.len()];
    let mut at = 0;
    while at < patterns.len() {
        patterns[at] = RULES[at].0;
        at += 1;
    }
    patterns
};

/// A pattern, and the advice for the user.
type Rule = (Pattern, &'static str);

const fn rule(
    code: &'static str,
    text: &'static str,
    meaning: Meaning,
    advice: &'static str,
) -> Rule {
    (Pattern { code, text, meaning }, advice)
}

/// The advice for an ACL refusal. In a script, its wording depends on the server's version.
const ACL_ADVICE: &str =
    "this user lacks a permission: see ACL LOG, and grant the command, key or channel";
const ACL_FAILURE: &str = "ACL failure in script";
const OLD_ACL_FAILURE: &str = "The user executing the script";

/// The first matching rule applies. A reply can mean "not executed" for two reasons: the server
/// makes these checks before it runs a command, and Tenure's scripts return an error before their
/// decisive write (see [`Script`](super::Script)).
#[rustfmt::skip]
const RULES: &[Rule] = &[
    rule("NOSCRIPT", "", Meaning::Later, "the server lost the script between two requests"),

    rule("READONLY", "", Meaning::Later, "this server is a replica: connect to the primary"),
    rule("MOVED", "", Meaning::Later, "another node of the cluster has this lock's hash slot"),
    rule("ASK", "", Meaning::Later, "this lock's hash slot is moving to another node of the cluster"),
    rule("TRYAGAIN", "", Meaning::Later, "this lock's hash slot is moving to another node of the cluster"),
    rule("CLUSTERDOWN", "", Meaning::Later, "the cluster is down: see CLUSTER INFO"),
    rule("MASTERDOWN", "", Meaning::Later, "the replica has lost its primary"),
    rule("LOADING", "", Meaning::Later, "the server is loading its data: retry when it has finished"),
    rule("MISCONF", "", Meaning::Later, "the server cannot save to disk and refuses writes: see its log"),
    rule("NOREPLICAS", "", Meaning::Later, "too few replicas follow the server: see min-replicas-to-write"),
    rule("OOM", "", Meaning::Later, "the server is out of memory: free some, or raise maxmemory"),
    rule("BUSY", "", Meaning::Later, "the server is busy with another client's script: wait, or stop it with SCRIPT KILL"),
    rule("TENURENODE", "", Meaning::Later, "this server has lost its data, or another took its address: it does not vote until it is readmitted"),
    rule("ERR", "max number of clients", Meaning::Later, "the server has too many clients: close some, or raise maxclients"),

    rule("NOAUTH", "", Meaning::Never, "the server requires a password: put it in the address, redis://user:password@host"),
    rule("WRONGPASS", "", Meaning::Never, "the server does not accept this user and password: check both, and that the user is enabled"),
    rule("ERR", "without any password configured", Meaning::Never, "the server has no password set: leave it out of the address"),
    rule("NOPERM", "", Meaning::Never, ACL_ADVICE),
    rule("ERR", ACL_FAILURE, Meaning::Never, ACL_ADVICE),
    rule("ERR", OLD_ACL_FAILURE, Meaning::Never, ACL_ADVICE),
    rule("DENIED", "", Meaning::Never, "the server is in protected mode and refuses other hosts: set a password, or see protected-mode"),
    rule("WRONGTYPE", "", Meaning::Never, "the key holds a value of another type: give the lock another name"),
    rule("CROSSSLOT", "", Meaning::Never, "the keys are in different hash slots: for shards behind one endpoint, give all clients prefix={tenure}:; otherwise allow +info so that a cluster is detected, and keep fenced data in its resource's slot"),
    rule("NOPROTO", "", Meaning::Never, "the server does not speak RESP3: Redis 6.0 or later is needed"),
    rule("TENURECOUNTER", "", Meaning::Never, "a token counter under __tenure:1: holds no token: set it above every token ever granted"),
    rule("TENURETIME", "readers", Meaning::Never, "readers and permits need the command TIME, which the server denies: allow +time"),
    rule("TENURETIME", "", Meaning::Never, "fencing tokens need the command TIME, which the server denies: allow +time, or give every client tokens=counter"),
    rule("TENUREFENCE", "", Meaning::Never, "the fence's key holds no token: set it to the highest token ever installed"),
    rule("ERR", "accessing undeclared key", Meaning::Never, "the server refuses keys that a script does not declare: start Dragonfly with --default_lua_flags=allow-undeclared-keys"),
    // Matches "unknown command", and "Unknown Redis command" from a script.
    rule("ERR", "nknown ", Meaning::Never, "a required command is disabled, renamed or missing: enable it, and use Redis 6.0.6 or later"),
    rule("ERR", "DB index is out of range", Meaning::Never, "the server has no database of this number: see `databases`"),
    rule("ERR", "invalid DB index", Meaning::Never, "the server has no database of this number: see `databases`"),
    rule("ERR", "SELECT is not allowed in cluster mode", Meaning::Never, "a cluster has database 0 only: leave the number out of the address"),
    rule("ERR", "invalid expire time", Meaning::Never, "the TTL is too long for the server"),
];

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    const LATER: Failure = Failure::Refused { permanent: false, retry_after: None };
    const NEVER: Failure = Failure::Refused { permanent: true, retry_after: None };

    #[test]
    fn errors_are_classified() {
        for (line, code, failure) in [
            ("READONLY You can't write against a read only replica.", "READONLY", LATER),
            ("MOVED 3999 127.0.0.1:6381", "MOVED", LATER),
            ("ASK 3999 127.0.0.1:6381", "ASK", LATER),
            ("TRYAGAIN Multiple keys request during rehashing of slot", "TRYAGAIN", LATER),
            ("CLUSTERDOWN Hash slot not served", "CLUSTERDOWN", LATER),
            ("MASTERDOWN Link with MASTER is down", "MASTERDOWN", LATER),
            ("LOADING Redis is loading the dataset in memory", "LOADING", LATER),
            ("MISCONF Redis is configured to save RDB snapshots, but", "MISCONF", LATER),
            ("NOREPLICAS Not enough good replicas to write.", "NOREPLICAS", LATER),
            ("OOM command not allowed when used memory > 'maxmemory'.", "OOM", LATER),
            ("BUSY Redis is busy running a script.", "BUSY", LATER),
            ("NOSCRIPT No matching script. Please use EVAL.", "NOSCRIPT", LATER),
            ("ERR max number of clients reached", "ERR", LATER),
            ("ERR max number of clients + cluster connections reached", "ERR", LATER),
            ("NOAUTH Authentication required.", "NOAUTH", NEVER),
            ("WRONGPASS invalid username-password pair or user is disabled.", "WRONGPASS", NEVER),
            ("NOPERM this user has no permissions to access one of the keys", "NOPERM", NEVER),
            ("WRONGTYPE Operation against a key holding the wrong kind", "WRONGTYPE", NEVER),
            ("CROSSSLOT Keys in request don't hash to the same slot", "CROSSSLOT", NEVER),
            ("DENIED Redis is running in protected mode", "DENIED", NEVER),
            ("NOPROTO unsupported protocol version", "NOPROTO", NEVER),
            ("TENURECOUNTER __tenure:1:token", "TENURECOUNTER", NEVER),
            ("TENURENODE __tenure:1:quorum", "TENURENODE", LATER),
            ("TENURETIME allow +time", "TENURETIME", NEVER),
            ("TENUREFENCE f", "TENUREFENCE", NEVER),
            ("ERR unknown command 'EVALSHA', with args beginning with: ", "ERR", NEVER),
            ("ERR DB index is out of range", "ERR", NEVER),
            ("ERR Error running script (call to f_): @user_script: 9", "", Failure::Unknown),
            ("ERR", "", Failure::Unknown),
            ("READONLYISH", "", Failure::Unknown),
            ("", "", Failure::Unknown),
        ] {
            let error = ErrorReply::read(line.as_bytes());
            assert_eq!((error.code(), error.failure()), (code, failure), "{line}");
        }
    }

    #[test]
    fn script_errors_of_every_version_are_classified() {
        for (line, code, failure) in [
            // 6.0 and 6.2
            (
                "@user_script: 13: -READONLY You can't write against a read only replica.  ",
                "READONLY",
                LATER,
            ),
            (
                "@user_script: 5: -OOM command not allowed when used memory > 'maxmemory'.  ",
                "OOM",
                LATER,
            ),
            (
                "@user_script: 5: -MISCONF Errors writing to the AOF file: No space",
                "MISCONF",
                LATER,
            ),
            (
                "@user_script: 5: -NOREPLICAS Not enough good replicas to write.  ",
                "NOREPLICAS",
                LATER,
            ),
            (
                "@user_script: 3: The user executing the script can't run this command or subcommand",
                "ERR",
                NEVER,
            ),
            (
                "@user_script: 3: The user executing the script can't access at least one of the keys \
                 mentioned in the command arguments",
                "ERR",
                NEVER,
            ),
            (
                "ERR Error running script (call to f_9ddb): @user_script:8: @user_script: 8: The user \
                 executing the script can't run this command or subcommand",
                "ERR",
                NEVER,
            ),
            ("@user_script: 9: Unknown Redis command called from Lua script", "ERR", NEVER),
            ("@user_script: 9: -WHAT", "", Failure::Unknown),
            ("@user_script: 9:", "", Failure::Unknown),
            // 7.0
            ("OOM command not allowed when used memory > 'maxmemory'.", "OOM", LATER),
            (
                "ERR The user executing the script can't run this command or subcommand",
                "ERR",
                NEVER,
            ),
            ("ERR Unknown Redis command called from script", "ERR", NEVER),
            // 7.2 and later, and Valkey
            (
                "ERR ACL failure in script: User app has no permissions to run the 'set' command",
                "ERR",
                NEVER,
            ),
            ("ERR ACL failure in script: No permissions to access a key", "ERR", NEVER),
        ] {
            let error = ErrorReply::read(line.as_bytes());
            assert_eq!((error.code(), error.failure()), (code, failure), "{line}");
        }
    }

    #[test]
    fn message_omits_the_server_text() {
        let line = b"ERR unknown command 'HELLO', with args beginning with: 'AUTH' 'u' 'hunter2'";
        assert!(!ErrorReply::read(line).to_string().contains("hunter2"));
        assert!(!ErrorReply::read(b"WHAT hunter2").to_string().contains("hunter2"));
    }
}
