//! Why a scenario ends early, and the advice for each mistake.

use std::io;

pub(crate) type Outcome<T = ()> = Result<T, Failure>;

#[derive(Debug)]
pub(crate) enum Failure {
    /// The program failed: the likely mistake, and what was observed.
    Program(Mistake, String),
    /// The check itself failed.
    Check(io::Error),
    /// An earlier scenario has failed.
    Cancelled,
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Check(error)
    }
}

/// A likely mistake in the tested program. [`advice`](Self::advice) describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mistake {
    CachedClock,
    Units,
    FixedEntropy,
    WeakEntropy,
    NarrowToken,
    BlockingConnect,
    NoGrace,
    KeptConnection,
    IgnoredStop,
    EarlyRelease,
    NoGrant,
    NoRenewal,
    NoRecovery,
    NoWork,
    Buffering,
    Contract,
}

impl Mistake {
    /// Returns the error that fails the program for this mistake.
    pub(crate) fn found<T>(self, observation: impl Into<String>) -> Outcome<T> {
        Err(Failure::Program(self, observation.into()))
    }

    pub(crate) const fn advice(self) -> &'static str {
        match self {
            Self::CachedClock => {
                "a cached clock.\nCheck the lease before every step, with a new reading of the \
                 clock. An event loop's time\nstands still while the work blocks."
            }
            Self::Units => {
                "milliseconds for microseconds.\nThe sans-IO functions take the time and the TTL \
                 in microseconds. A clock that does not\nadvance has the same effect as one in \
                 milliseconds."
            }
            Self::FixedEntropy => {
                "fixed entropy.\nGive each acquire 16 new bytes from the system's random source. \
                 Redis takes two clients\nwith one nonce for the same holder, and grants both the \
                 same token."
            }
            Self::WeakEntropy => {
                "weak entropy.\nFill all 16 bytes from the system's random source. With fewer, two \
                 clients eventually send\nthe same nonce, and both hold the lock."
            }
            Self::NarrowToken => {
                "a truncated or rounded token.\nKeep the token in a 64-bit integer, and print all of \
                 its digits. It fits neither 32 bits\nnor a double."
            }
            Self::BlockingConnect => {
                "a connect that blocks or is retried in a loop.\nTry once, for no longer than the lock \
                 allows, and report a failure with `closed`. The lock\ncan only tell the work to stop \
                 while it is polled."
            }
            Self::NoGrace => {
                "no grace period.\nA step that begins just before the deadline ends after it. Keep \
                 the default\ngrace period: in C that is TENURE_NEVER, not 0."
            }
            Self::KeptConnection => {
                "a kept connection after a timeout.\nA late reply was taken for the reply to \
                 another request. Close the socket when a request\ntimes out or the lock says \
                 CLOSE, and discard what is left of its input."
            }
            Self::IgnoredStop => {
                "an ignored stop.\nWhen a check fails, or at the events Stopping and Lost, print \
                 `stop NAME TOKEN` and end the work.\nNever block on the socket beyond the time that \
                 the lock gives."
            }
            Self::EarlyRelease => "an early release.\nEnd the work before releasing its lock.",
            Self::NoGrant => {
                "work without the lock.\nAcquire NAME at 127.0.0.1:PORT, without a prefix or the \
                 fair queue, and print that grant's\ntoken."
            }
            Self::NoRenewal => {
                "the lease is not renewed.\nAfter every STEPS steps, poll the lock and read the \
                 socket. Give it the time in microseconds."
            }
            Self::NoRecovery => {
                "the program hangs or does not recover.\nReport a closed socket to the lock, \
                 reconnect, wake up when a wait ends, and exit after\nthe last name or a denial."
            }
            Self::NoWork => {
                "the program does not start its work.\nLook for its errors in the history. Times \
                 must be in microseconds, entropy must be random,\nand output must be flushed. \
                 `--help` prints the contract."
            }
            Self::Buffering => {
                "buffered output.\nStandard output is a pipe. Flush it after every line, and block \
                 for 10 ms in each step."
            }
            Self::Contract => "the program does not follow the contract.\n`--help` prints it.",
        }
    }
}
