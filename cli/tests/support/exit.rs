//! The exit codes that the tests expect. They are written out here, apart from the command's own
//! constants, so that a change of one of those fails the tests.

/// The command line is invalid.
pub const USAGE: i32 = 64;
/// The store cannot be reached, or refuses the request.
pub const UNAVAILABLE: i32 = 69;
/// The lease was lost.
pub const LOST: i32 = 70;
/// Something failed on this machine, such as the watchdog.
pub const SYSTEM: i32 = 71;
/// Another client holds the lock.
pub const BUSY: i32 = 75;
/// The token is stale, or is not the holder's.
pub const STALE: i32 = 77;
/// The command was stopped at the limit of `--at-most`.
pub const TIMED_OUT: i32 = 124;
/// The process was ended by TERM: 128 plus the signal's number.
pub const TERMINATED: i32 = 143;
