//! The record of a scheduled job's last attempt.

use std::{fmt, time::SystemTime};

use tenure_core::Token;

use crate::{
    AdminFuture, HolderInfo, LockName,
    holder_info::{field, time_field, unix_millis},
};

/// One run of a scheduled job that was due. It is for people and monitoring, and nothing verifies it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct JobAttempt {
    /// The fencing token of the run.
    pub token: Token,
    /// The process that ran the job. Its `since` is the start of the run.
    pub holder: HolderInfo,
    /// When the run ended, by the holder's clock, unless it is running or was interrupted.
    pub ended: Option<SystemTime>,
    /// Whether it is running, or how it ended.
    pub state: JobState,
}

/// Whether a [`JobAttempt`] is running, or how it ended. `Display` gives the name in lower case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum JobState {
    /// It has not ended, and its token holds the lock.
    Running,
    /// It ran to its end.
    Succeeded,
    /// It ended without a success, and was not told to stop.
    Failed,
    /// It ended after a stop signal, such as a lost lease, a time limit or a shutdown.
    Stopped,
    /// Its lease has ended without a record of the run's end, as when its process is killed.
    Interrupted,
}

/// Keeps the last attempt of each scheduled job. It is not a stable API.
pub trait JobAttempts: Send + Sync {
    /// Replaces the record of `lock`, unless that has a higher token, or has the same one and has
    /// ended. It must never make a renewal or a release wait.
    fn write<'a>(&'a self, lock: &'a LockName, attempt: &'a JobAttempt) -> AdminFuture<'a, ()>;

    /// Reads the record of `lock`. An attempt without an end is [`JobState::Running`].
    fn read<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, Option<JobAttempt>>;
}

impl JobAttempt {
    /// Describes a run that has begun.
    #[doc(hidden)]
    #[must_use]
    pub const fn new(token: Token, holder: HolderInfo) -> Self {
        Self { token, holder, ended: None, state: JobState::Running }
    }

    /// Returns the form that stores keep beside the token: the holder's, and after the end also
    /// `&ended=1700000060000&state=failed`.
    #[doc(hidden)]
    #[must_use]
    pub fn encode(&self) -> String {
        let holder = self.holder.encode();
        match self.ended {
            Some(ended) => format!("{holder}&ended={}&state={}", unix_millis(ended), self.state),
            None => holder,
        }
    }

    /// Reads what [`encode`](Self::encode) wrote. Returns `None` for anything else.
    #[doc(hidden)]
    #[must_use]
    pub fn decode(token: Token, stored: &[u8]) -> Option<Self> {
        let begun = Self::new(token, HolderInfo::decode(stored)?);
        let Some(word) = field(stored, "state") else { return Some(begun) };

        let endings = [JobState::Succeeded, JobState::Failed, JobState::Stopped];
        let state = endings.into_iter().find(|state| state.as_str() == word)?;
        Some(Self { ended: Some(time_field(stored, "ended")?), state, ..begun })
    }

    /// Like [`decode`](Self::decode), for a text that starts with the token and a space.
    #[doc(hidden)]
    #[must_use]
    pub fn decode_with_token(stored: &[u8]) -> Option<Self> {
        let (token, text) = str::from_utf8(stored).ok()?.split_once(' ')?;
        Self::decode(Token::new(token.parse().ok()?)?, text.trim_end().as_bytes())
    }
}

impl JobState {
    /// Returns the name in lower case, such as `succeeded`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Stopped => "stopped",
            Self::Interrupted => "interrupted",
        }
    }
}

impl fmt::Display for JobState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const BEGUN: &str = "tenure:1:host=web-1&pid=7&since=1700000000000&label=%26ended%3D1";

    #[test]
    fn the_stored_form_is_fixed() {
        let since = SystemTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000);
        let holder = HolderInfo::new("web-1".into(), 7, Some("&ended=1".into()), since);
        let begun = JobAttempt::new(Token::MIN, holder);
        let ended = Some(since + Duration::from_secs(60));
        let failed = JobAttempt { ended, state: JobState::Failed, ..begun.clone() };

        for (attempt, end) in [(begun, ""), (failed, "&ended=1700000060000&state=failed")] {
            assert_eq!(attempt.encode(), format!("{BEGUN}{end}"));
            let stored = format!("1 {BEGUN}{end}\n");
            assert_eq!(JobAttempt::decode_with_token(stored.as_bytes()), Some(attempt));
        }
    }

    #[test]
    fn other_data_is_no_attempt() {
        for end in ["&state=failed", "&ended=1&state=running", "&ended=x&state=failed"] {
            assert_eq!(JobAttempt::decode(Token::MIN, format!("{BEGUN}{end}").as_bytes()), None);
        }
        for stored in ["", "none", BEGUN, &format!("0 {BEGUN}")] {
            assert_eq!(JobAttempt::decode_with_token(stored.as_bytes()), None);
        }
    }
}
