//! The exit codes of `tenure` itself, as opposed to the command's. They follow sysexits.h where it
//! has a matching code.

use std::{
    fmt,
    process::ExitCode,
    sync::atomic::{AtomicBool, Ordering},
};

use nix::{
    libc,
    sys::signal::{SigHandler, Signal, kill, signal},
    unistd::{Pid, getpid},
};
use tenure::{AcquireError, ConnectError, ErrorKind, StoreError, TurnError};

/// There is no leader. `grep` uses the same code when it finds nothing.
pub(crate) const NO_LEADER: u8 = 1;
/// The command line is invalid (EX_USAGE).
pub(crate) const USAGE: u8 = 64;
/// The store cannot be reached, or refuses the request (EX_UNAVAILABLE).
pub(crate) const UNAVAILABLE: u8 = 69;
/// The lease was lost, and the command stopped (EX_SOFTWARE).
pub(crate) const LOST: u8 = 70;
/// This machine lacks what `tenure` needs to run the command safely (EX_OSERR).
pub(crate) const SYSTEM: u8 = 71;
/// Another client holds the lock (EX_TEMPFAIL).
pub(crate) const BUSY: u8 = 75;
/// The token is stale: there has been a newer holder (EX_NOPERM).
pub(crate) const STALE: u8 = 77;
/// The command was stopped at the limit of `--at-most`, as by timeout(1).
pub(crate) const TIMED_OUT: u8 = 124;
/// The command was found and cannot be executed, as in a shell.
pub(crate) const NOT_EXECUTABLE: u8 = 126;
/// The command was not found, as in a shell.
pub(crate) const NOT_FOUND: u8 = 127;

/// Returns the exit code that a shell reports for a process that `signal` has ended.
pub(crate) fn by_signal(signal: i32) -> u8 {
    u8::try_from(signal.saturating_add(128)).unwrap_or(u8::MAX)
}

/// The signal that `tenure` sends just before an INT that passes on a Ctrl-C. By it, an enclosing
/// run can tell that INT from one that its job has sent. Other programs ignore it by default.
pub(crate) const CTRL_C_MARK: Signal = Signal::SIGURG;

/// Whether this process ends itself with an INT at exit; see [`finish`].
static ENDS_BY_INTERRUPT: AtomicBool = AtomicBool::new(false);

/// Whether the rest of its process group is sent an INT at exit.
static INTERRUPTS_CALLER: AtomicBool = AtomicBool::new(false);

/// Returns the exit code for a `signal` that this process has received.
///
/// After an INT, it also arranges to end by that signal: a shell continues its script after a
/// process that merely exits.
pub(crate) fn after_signal(signal: i32) -> u8 {
    if signal == libc::SIGINT {
        ENDS_BY_INTERRUPT.store(true, Ordering::Relaxed);
    }
    by_signal(signal)
}

/// Like [`after_signal`], for a Ctrl-C that ended the command and that only the command received.
pub(crate) fn after_command_ctrl_c() -> u8 {
    interrupt_caller();
    after_signal(libc::SIGINT)
}

/// Arranges to pass on a Ctrl-C that only the command received, because it had the terminal.
///
/// The Ctrl-C was meant for this whole process group, which may include a calling script. The
/// signal may kill this process, so it is sent at exit.
pub(crate) fn interrupt_caller() {
    INTERRUPTS_CALLER.store(true, Ordering::Relaxed);
}

/// Returns whether this process is about to end by an INT, or to pass one on.
pub(crate) fn is_interrupted() -> bool {
    ENDS_BY_INTERRUPT.load(Ordering::Relaxed) || INTERRUPTS_CALLER.load(Ordering::Relaxed)
}

/// Sends the pending interrupts, which may end this process, and returns `code` for `main`.
pub(crate) fn finish(code: u8) -> ExitCode {
    if INTERRUPTS_CALLER.load(Ordering::Relaxed) {
        // SAFETY: ignoring a signal runs no code.
        let _best_effort = unsafe { signal(Signal::SIGINT, SigHandler::SigIgn) };
        for signal in [CTRL_C_MARK, Signal::SIGINT] {
            let _best_effort = kill(Pid::from_raw(0), signal);
        }
    }
    if ENDS_BY_INTERRUPT.load(Ordering::Relaxed) {
        // SAFETY: the default action runs no code of ours.
        let _best_effort = unsafe { signal(Signal::SIGINT, SigHandler::SigDfl) };
        let _best_effort = kill(getpid(), Signal::SIGINT);
    }
    ExitCode::from(code)
}

/// An error that ends `tenure`, with its message and exit code.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) code: u8,
    pub(crate) text: String,
    pub(crate) kind: ErrorKind,
    /// The server's own error code.
    pub(crate) server_code: Option<String>,
}

impl Failure {
    pub(crate) fn new(code: u8, text: impl fmt::Display) -> Self {
        Self { code, text: text.to_string(), kind: ErrorKind::Other, server_code: None }
    }

    /// Creates the error for an address that `tenure` itself refuses.
    pub(crate) fn address(text: impl fmt::Display) -> Self {
        Self::usage(text).caused_by(ErrorKind::InvalidAddress, None)
    }

    pub(crate) fn usage(text: impl fmt::Display) -> Self {
        Self::new(USAGE, text).caused_by(ErrorKind::InvalidArgument, None)
    }

    /// Creates the error for a feature that the store does not offer.
    pub(crate) fn unsupported(text: impl fmt::Display) -> Self {
        Self::usage(text).caused_by(ErrorKind::Unsupported, None)
    }

    pub(crate) fn unavailable(text: impl fmt::Display) -> Self {
        Self::new(UNAVAILABLE, text)
    }

    pub(crate) fn system(text: impl fmt::Display) -> Self {
        Self::new(SYSTEM, text)
    }

    pub(crate) fn caused_by(self, kind: ErrorKind, server_code: Option<&str>) -> Self {
        Self { kind, server_code: server_code.map(str::to_owned), ..self }
    }
}

impl From<ConnectError> for Failure {
    fn from(error: ConnectError) -> Self {
        let code = match error {
            ConnectError::Unreachable(_) | ConnectError::Unsafe(_) => UNAVAILABLE,
            ConnectError::Invalid(_) | _ => USAGE,
        };
        Self::new(code, &error).caused_by(error.kind(), error.code())
    }
}

/// Returns the exit code for a store's error. A supervisor may retry after [`UNAVAILABLE`], which
/// would not help a request that the store can never take.
pub(crate) const fn of_kind(kind: ErrorKind) -> u8 {
    let is_usage = matches!(kind, ErrorKind::InvalidArgument | ErrorKind::Unsupported);
    if is_usage { USAGE } else { UNAVAILABLE }
}

impl From<&StoreError> for Failure {
    fn from(error: &StoreError) -> Self {
        Self::new(of_kind(error.kind()), error).caused_by(error.kind(), error.code())
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::from(&error)
    }
}

/// Converts the error of detaching a lease, or of a request with its ticket.
pub(crate) fn of_ticket(error: &StoreError) -> Failure {
    let failure = Failure::from(error);
    if error.kind() == ErrorKind::LeaseLost { Failure { code: LOST, ..failure } } else { failure }
}

impl From<TurnError> for Failure {
    fn from(error: TurnError) -> Self {
        Self::new(of_kind(error.kind()), &error).caused_by(error.kind(), error.code())
    }
}

impl From<AcquireError> for Failure {
    fn from(error: AcquireError) -> Self {
        match &error {
            AcquireError::Failed(cause) if cause.kind() == ErrorKind::InvalidArgument => {
                cause.into()
            }
            AcquireError::Failed(cause) => {
                Self::unavailable(&error).caused_by(cause.kind(), cause.code())
            }
            AcquireError::ClockWentBack | AcquireError::Entropy(_) => Self::system(error),
            AcquireError::Busy(_) | AcquireError::TooLate | AcquireError::SessionLost | _ => {
                Self::unavailable(&error).caused_by(error.kind(), None)
            }
        }
    }
}
