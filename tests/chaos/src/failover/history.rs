//! What is recorded of each `tenure run`. Times are microseconds of the host's clock.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lock {
    /// One job holds it throughout.
    Long,
    /// The workers contend for it.
    Short,
}

impl Lock {
    /// In a Redis cluster of three shards, both names are in the same one.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Long => "holder",
            Self::Short => "workers",
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) lock: Lock,
    pub(super) job: Option<Job>,
    pub(super) renewed: Option<u64>,
    pub(super) exit: Option<Exit>,
}

#[derive(Clone, Debug)]
pub(super) struct Job {
    /// Its token and its process.
    pub(super) entry: String,
    pub(super) token: u64,
    /// The first and the latest time at which it was alive.
    pub(super) first: u64,
    pub(super) last: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Exit {
    pub(super) at: u64,
    /// `None` after a signal.
    pub(super) code: Option<i32>,
    /// The store confirmed the release.
    pub(super) released: bool,
    /// The last error or warning that it printed.
    pub(super) message: String,
}
