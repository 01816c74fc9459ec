//! Holds acquires back on a server that has just restarted, and may have forgotten held locks.

use redis::aio::ConnectionLike;
use tenure_core::{Instant, RequestKind};
use tenure_dialects::redis::{
    Layout, Namespace, Step,
    restart::{self, Run},
    settings::Settings,
};

use super::replies::{answer, convert, pack, send};
use crate::{backend::BackendError, host::Host as _, tokio::Tokio};

/// The server's run, and when it was reported.
#[derive(Clone, Copy)]
pub(super) struct RestartCheck {
    run: Run,
    at: Instant,
}

impl RestartCheck {
    /// Returns `None` if the check does not apply to the server, or the server does not allow it.
    pub(super) async fn run(
        connection: &mut impl ConnectionLike,
        namespace: Namespace<'_>,
        settings: &Settings,
    ) -> Result<Option<Self>, BackendError> {
        if settings.layout() == Layout::Cluster || settings.is_watched() {
            return Ok(None);
        }

        let (mut conversation, mut step) = restart::check(None);
        loop {
            let command = match step {
                Step::Send(command) => pack(namespace, &command)?,
                Step::Done(outcome) => {
                    return Ok(outcome.map_err(convert)?.map(|run| Self { run, at: Tokio.now() }));
                }
            };
            let received = send(connection, &command).await?;
            if let Err(line) = &received {
                settings.read_error(line.as_bytes()).map_err(convert)?;
                return Ok(None);
            }
            step = conversation.next(answer(&received));
        }
    }

    /// Fails if `request` is an acquire that must not be sent yet.
    pub(super) fn admit(
        &self,
        request: RequestKind,
        settings: &Settings,
    ) -> Result<(), BackendError> {
        let Some(ttl) = restart::requested_ttl(request) else { return Ok(()) };
        match self.run.hold_back(settings, Tokio.now().saturating_since(self.at), ttl) {
            Some(left) => Err(BackendError::new(restart::failure(left), restart::HELD_BACK)),
            None => Ok(()),
        }
    }
}
