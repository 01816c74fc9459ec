//! Detects *unreplicated commits* from a connection's notices. If a commit's wait for the
//! synchronous standby is cancelled, PostgreSQL reports success and sends only a warning.

use std::sync::Mutex;

use tenure_dialects::{postgres::replication, sql::ErrorReply};
use tenure_support::locked;
use tokio_postgres::error::DbError;

/// The notices that a connection has received.
///
/// The connection's task records a notice before it reads on, and a result is complete only with the
/// message that follows its commit. So a commit's warning is recorded before its result is returned.
#[derive(Debug, Default)]
pub(crate) struct NoticeLog(Mutex<Received>);

/// The state of a [`NoticeLog`] at one moment. The default is that of a new connection.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Received {
    /// Whether any notice has arrived that names the server's routine that sent it.
    any: bool,
    unreplicated_commits: u64,
    last_error: Option<ErrorReply>,
}

impl NoticeLog {
    /// Records a notice, and returns whether it reports an unreplicated commit.
    pub(crate) fn record(&self, notice: &DbError) -> bool {
        let Some(routine) = notice.routine() else { return false };
        let error = replication::notice(routine.as_bytes());
        let mut received = locked(&self.0);
        received.any = true;
        if error.is_some() {
            received.unreplicated_commits += 1;
            received.last_error = error;
        }
        error.is_some()
    }

    pub(crate) fn received(&self) -> Received {
        *locked(&self.0)
    }
}

impl Received {
    /// Returns whether any notice has named its routine, by which the warning is recognised.
    pub(crate) const fn any(self) -> bool {
        self.any
    }

    /// Returns the error for an unreplicated commit that was reported after `earlier`.
    pub(crate) fn error_since(self, earlier: Self) -> Option<ErrorReply> {
        if self.unreplicated_commits == earlier.unreplicated_commits {
            None
        } else {
            self.last_error
        }
    }
}
