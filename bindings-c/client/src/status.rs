//! The status codes that the functions return.

use std::ffi::{CStr, c_char};

use tenure::ErrorKind;
use tenure_client_status::*;

/// The return value of a function, which is also the kind of an error. The numbers never change;
/// treat one that you do not know like TENURE_CLIENT_OTHER.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_client_status {
    /// Success.
    TENURE_CLIENT_OK = 0,

    /// The lock had another holder for as long as the caller was willing to wait.
    TENURE_CLIENT_BUSY = 1,
    /// The wait was cancelled. The caller does not hold the lock.
    TENURE_CLIENT_CANCELLED = 2,
    /// The grace period has begun: the lease is still held, but is about to end. Stop the work.
    TENURE_CLIENT_STOPPING = 3,
    /// The lease was lost, and another client may hold the lock.
    TENURE_CLIENT_LEASE_LOST = 4,
    /// A fence has seen a later holder. Do not apply the write, or use what was read.
    TENURE_CLIENT_STALE_TOKEN = 5,
    /// The lease has ended, but the store did not confirm the release. The lock may stay taken
    /// until its TTL has passed.
    TENURE_CLIENT_UNCONFIRMED = 6,
    /// The leader did not change before the timeout.
    TENURE_CLIENT_UNCHANGED = 7,

    /// The server cannot be reached, did not answer in time, or is not ready to serve.
    TENURE_CLIENT_UNREACHABLE = 16,
    /// The TLS handshake failed, for example because a certificate is not trusted.
    TENURE_CLIENT_TLS = 17,
    /// The server rejected the credentials, or requires credentials and got none.
    TENURE_CLIENT_AUTHENTICATION = 18,
    /// The user lacks a permission.
    TENURE_CLIENT_PERMISSION = 19,
    /// The store's tables or container have not been created. See tenure_client_init_store().
    TENURE_CLIENT_NOT_INITIALISED = 20,
    /// The server's configuration would break the lock's guarantees.
    TENURE_CLIENT_UNSAFE_SETTINGS = 21,
    /// The URL is malformed, or names something that does not exist.
    TENURE_CLIENT_INVALID_ADDRESS = 22,
    /// The server or this client is at capacity. The call may succeed later.
    TENURE_CLIENT_OVERLOADED = 23,
    /// The store lacks a feature or a guarantee that the caller asked for.
    TENURE_CLIENT_UNSUPPORTED = 24,
    /// Any other cause.
    TENURE_CLIENT_OTHER = 25,

    /// A pointer is NULL or misaligned, or a name, a number or an option is invalid.
    TENURE_CLIENT_INVALID_ARGUMENT = 48,
    /// A handle is zero, closed or released, or has another type.
    TENURE_CLIENT_INVALID_HANDLE = 49,
    /// A handle belongs to the parent of this forked process.
    TENURE_CLIENT_FORKED = 50,
    /// A bug in this library.
    TENURE_CLIENT_PANIC = 51,

    /// The job is not due: it has run in this period, or its minimum interval has not passed.
    TENURE_CLIENT_ALREADY_DONE = 64,
    /// The job is not due, but may not have run in this period: its record comes from a later
    /// period, another schedule or an operator. Show the message as a warning.
    TENURE_CLIENT_SKIPPED = 65,
}

const NAMES: [(tenure_client_status, &CStr); 24] = [
    (TENURE_CLIENT_OK, c"ok"),
    (TENURE_CLIENT_BUSY, c"busy"),
    (TENURE_CLIENT_CANCELLED, c"cancelled"),
    (TENURE_CLIENT_STOPPING, c"stopping"),
    (TENURE_CLIENT_LEASE_LOST, c"lease_lost"),
    (TENURE_CLIENT_STALE_TOKEN, c"stale_token"),
    (TENURE_CLIENT_UNCONFIRMED, c"unconfirmed"),
    (TENURE_CLIENT_UNCHANGED, c"unchanged"),
    (TENURE_CLIENT_UNREACHABLE, c"unreachable"),
    (TENURE_CLIENT_TLS, c"tls"),
    (TENURE_CLIENT_AUTHENTICATION, c"authentication"),
    (TENURE_CLIENT_PERMISSION, c"permission"),
    (TENURE_CLIENT_NOT_INITIALISED, c"not_initialised"),
    (TENURE_CLIENT_UNSAFE_SETTINGS, c"unsafe_settings"),
    (TENURE_CLIENT_INVALID_ADDRESS, c"invalid_address"),
    (TENURE_CLIENT_OVERLOADED, c"overloaded"),
    (TENURE_CLIENT_UNSUPPORTED, c"unsupported"),
    (TENURE_CLIENT_OTHER, c"other"),
    (TENURE_CLIENT_INVALID_ARGUMENT, c"invalid_argument"),
    (TENURE_CLIENT_INVALID_HANDLE, c"invalid_handle"),
    (TENURE_CLIENT_FORKED, c"forked"),
    (TENURE_CLIENT_PANIC, c"panic"),
    (TENURE_CLIENT_ALREADY_DONE, c"already_done"),
    (TENURE_CLIENT_SKIPPED, c"skipped"),
];

/// Returns the static name of a status, such as "lease_lost", or "unknown". Never returns NULL.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_status_name(status: u32) -> *const c_char {
    let known = NAMES.iter().find(|(known, _)| *known as u32 == status);
    known.map_or(c"unknown", |(_, name)| name).as_ptr()
}

impl From<ErrorKind> for tenure_client_status {
    /// A kind has the status of the same name.
    fn from(kind: ErrorKind) -> Self {
        let known = NAMES.iter().find(|(_, name)| name.to_bytes() == kind.as_str().as_bytes());
        known.map_or(TENURE_CLIENT_OTHER, |(status, _)| *status)
    }
}
