//! The result codes that the functions return, and their descriptions.

use core::ffi::{CStr, c_char};

use tenure_core::ConfigError;
use tenure_result::*;

/// The return value of a function. The numbers never change; new ones are added at the end of their
/// group.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_result {
    /// Success.
    TENURE_OK = 0,

    /// The response is incomplete. Receive more bytes, then decode again from its start.
    TENURE_INCOMPLETE = 1,
    /// Another round trip is needed. Encode the same request again and send it.
    TENURE_AGAIN = 2,
    /// The lease is not held.
    TENURE_NOT_HELD = 3,
    /// The fence has seen a newer token. Do not apply the write.
    TENURE_STALE = 4,
    /// The same holder has already made this write or a later one. Do not apply the write.
    TENURE_OUT_OF_ORDER = 5,
    /// The fence map is full.
    TENURE_FULL = 6,

    /// A pointer is NULL.
    TENURE_ERROR_NULL = 16,
    /// A pointer is not aligned for its type.
    TENURE_ERROR_MISALIGNED = 17,
    /// The object was never initialised, has another type, or was freed.
    TENURE_ERROR_NOT_INITIALISED = 18,
    /// A `kind`, or another field that holds an enum, has an invalid value. Also an invalid schedule or
    /// time limit, and `entropy` that is all zeros.
    TENURE_ERROR_NO_SUCH_VALUE = 19,
    /// A fencing token is 0, or above INT64_MAX.
    TENURE_ERROR_TOKEN = 20,
    /// A length or count is out of range.
    TENURE_ERROR_LENGTH = 21,
    /// The buffer is too small. The required length was written.
    TENURE_ERROR_BUFFER_TOO_SMALL = 22,
    /// A bug in this library. Do not use the object again.
    TENURE_ERROR_PANIC = 23,

    /// The TTL (`term`) is below 1 ms or above 365 days.
    TENURE_ERROR_TERM = 32,
    /// The drift bound leaves no usable TTL.
    TENURE_ERROR_DRIFT = 33,
    /// The attempt timeout is zero.
    TENURE_ERROR_ATTEMPT_TIMEOUT = 34,
    /// `poll_floor` is below 1 ms or above `poll_ceiling`.
    TENURE_ERROR_POLL_PAUSE = 35,
    /// TENURE_WAITING_BLOCK requires a session, because the wait would use up a TTL.
    TENURE_ERROR_BLOCKING_NEEDS_SESSION = 36,
    /// Two renewal attempts and the grace period do not fit into the TTL.
    TENURE_ERROR_NO_ROOM_TO_RENEW = 37,

    /// The store does not accept this lock name.
    TENURE_ERROR_NAME = 48,
    /// The store or the state machine does not support this request or input.
    TENURE_ERROR_UNSUPPORTED = 49,
    /// The received bytes are not valid in the store's protocol. Close the connection.
    TENURE_ERROR_MALFORMED = 50,
    /// A quorum must have 3, 5, 7 or 9 nodes.
    TENURE_ERROR_NODES = 51,
}

/// Returns a static description of a result. Never returns NULL.
#[cfg(not(tenure_lock_only))]
#[unsafe(no_mangle)]
pub extern "C" fn tenure_result_text(result: u32) -> *const c_char {
    text(result).as_ptr()
}

fn text(result: u32) -> &'static CStr {
    let all = [
        (TENURE_OK, c"done"),
        (TENURE_INCOMPLETE, c"the reply is incomplete: receive more bytes, and decode again"),
        (TENURE_AGAIN, c"another exchange is needed: encode the same request again, and send it"),
        (TENURE_NOT_HELD, c"the lease is not held"),
        (TENURE_STALE, c"the token is stale: do not apply the write"),
        (TENURE_OUT_OF_ORDER, c"this write, or a later one, was applied already"),
        (TENURE_FULL, c"the fence map is full: store a fence with each resource instead"),
        (TENURE_ERROR_NULL, c"a pointer is NULL"),
        (TENURE_ERROR_MISALIGNED, c"a pointer is not aligned as its type must be"),
        (
            TENURE_ERROR_NOT_INITIALISED,
            c"the object was never initialised, is of another type, or was freed",
        ),
        (
            TENURE_ERROR_NO_SUCH_VALUE,
            c"a kind, a schedule or a time limit has an invalid value, or `entropy` is all zeros instead of random",
        ),
        (TENURE_ERROR_TOKEN, c"a fencing token must be from 1 to INT64_MAX"),
        (TENURE_ERROR_LENGTH, c"a length or a count is out of range"),
        (TENURE_ERROR_BUFFER_TOO_SMALL, c"the buffer is too small: see the length written"),
        (TENURE_ERROR_PANIC, c"internal error in Tenure: stop using this object, and please report the bug"),
        (TENURE_ERROR_TERM, c"the TTL (`term`) must be from 1 ms to 365 days"),
        (TENURE_ERROR_DRIFT, c"the drift bound must be less than 1000000 ppm"),
        (TENURE_ERROR_ATTEMPT_TIMEOUT, c"the attempt timeout must be greater than zero"),
        (
            TENURE_ERROR_POLL_PAUSE,
            c"the shortest poll pause must be at least 1 ms, and must not exceed the longest",
        ),
        (
            TENURE_ERROR_BLOCKING_NEEDS_SESSION,
            c"a blocking acquire needs a session lock, because the wait would use up a TTL: poll instead",
        ),
        (
            TENURE_ERROR_NO_ROOM_TO_RENEW,
            c"two renewal attempts and the grace period do not fit: use a longer TTL, a shorter grace period or a shorter attempt timeout",
        ),
        (TENURE_ERROR_NAME, c"the lock name is invalid for this store: check its length, its reserved words and any prefix"),
        (TENURE_ERROR_UNSUPPORTED, c"the store or the state machine does not support this request: check the settings `waiting` and `assurance`, and that the last acquire has finished"),
        (TENURE_ERROR_NODES, c"a quorum must have 3, 5, 7 or 9 nodes"),
        (
            TENURE_ERROR_MALFORMED,
            c"the reply is not in the store's protocol: close the connection, and check the server's address",
        ),
    ];
    let entry = all.iter().find(|(code, _)| *code as u32 == result);
    entry.map_or(c"unknown result code", |(_, text)| text)
}

impl From<ConfigError> for tenure_result {
    fn from(error: ConfigError) -> Self {
        match error {
            ConfigError::TermTooShort { .. } | ConfigError::TermTooLong { .. } => TENURE_ERROR_TERM,
            ConfigError::DriftTooLarge { .. } => TENURE_ERROR_DRIFT,
            ConfigError::NoAttemptTimeout => TENURE_ERROR_ATTEMPT_TIMEOUT,
            ConfigError::PollPause { .. } => TENURE_ERROR_POLL_PAUSE,
            ConfigError::BlockingNeedsSession => TENURE_ERROR_BLOCKING_NEEDS_SESSION,
            ConfigError::NoRoomToRenew { .. } | _ => TENURE_ERROR_NO_ROOM_TO_RENEW,
        }
    }
}
