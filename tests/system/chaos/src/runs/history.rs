//! What is recorded of each `tenure run`. Times are microseconds of the host's clock.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lock {
    /// One job holds it throughout.
    Long,
    /// The workers contend for it.
    Short,
}

impl Lock {
    /// In a Redis cluster of three shards, both names are in the same one.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Long => "holder",
            Self::Short => "workers",
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Run {
    pub(crate) lock: Lock,
    pub(crate) job: Option<Job>,
    pub(crate) renewed: Option<u64>,
    pub(crate) exit: Option<Exit>,
}

#[derive(Clone, Debug)]
pub(crate) struct Job {
    /// Its token and its process ID.
    pub(crate) entry: String,
    pub(crate) token: u64,
    /// The first and the latest time at which it was alive.
    pub(crate) first: u64,
    pub(crate) last: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Exit {
    pub(crate) at: u64,
    /// `None` after a signal.
    pub(crate) code: Option<i32>,
    /// The store confirmed the release.
    pub(crate) released: bool,
    /// The last error or warning that it printed.
    pub(crate) message: String,
}
