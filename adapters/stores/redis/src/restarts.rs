//! Holds acquires back after a restart, as the dialect's `restart` module decides.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use redis::{Cmd, Value};
use tenure_core::Failure;
use tenure_dialects::redis::{
    DialectError, Step,
    restart::{self, Run, RunId},
};
use tenure_store::{ErrorKind, StoreError};
use tenure_support::locked;
use tokio::{sync::OnceCell, time::Instant};

use crate::{
    address::Address,
    answer::answer,
    failure::{before_request, dialect_error, error_in},
    key_options::KeyOptions,
    settings::Report,
};

/// What a store remembers of its server from one connection to the next.
pub(crate) struct KnownRun {
    keys: KeyOptions,
    id: Mutex<Option<RunId>>,
}

/// The check of one connection.
pub(crate) struct RestartCheck {
    known: Arc<KnownRun>,
    /// The server's run and the time of that reply, or `None` if the check does not apply.
    run: OnceCell<Option<(Run, Instant)>>,
}

impl KnownRun {
    pub(crate) fn new(keys: KeyOptions) -> Arc<Self> {
        Arc::new(Self { keys, id: Mutex::new(None) })
    }

    /// Returns the check's command. It goes with the handshake, so that it costs no round trip, and so
    /// that a holder marks a server that has returned without data.
    pub(crate) fn command(&self) -> Result<Cmd, DialectError> {
        match restart::check(*locked(&self.id)) {
            (_, Step::Send(command)) => self.keys.pack(&command),
            (_, Step::Done(_)) => Err(DialectError::Unsupported),
        }
    }

    /// Reads the reply to the check. A server that refuses it permanently goes unchecked.
    fn read(&self, reply: &Value) -> Result<Option<(Run, Instant)>, DialectError> {
        let (mut conversation, _) = restart::check(None);
        let Step::Done(outcome) = conversation.next(answer(reply, &mut String::new())) else {
            return Err(DialectError::Garbled);
        };
        let run = match outcome {
            Err(DialectError::Answered(error)) if !is_temporary(error.failure()) => None,
            outcome => outcome?,
        };

        if let Some(run) = run {
            *locked(&self.id) = Some(run.id);
        }
        Ok(run.map(|run| (run, Instant::now())))
    }
}

impl RestartCheck {
    /// Returns `None` if the server hides its run, or may be one of several. `reply` answers
    /// [`KnownRun::command`]. After an error, such as `LOADING`, the first acquire repeats the check.
    pub(crate) fn new(
        known: Arc<KnownRun>,
        report: &Report,
        reply: Option<&Value>,
    ) -> Option<Self> {
        if !report.settings.is_single_server() {
            return None;
        }
        let id = RunId::read(report.field("run_id")?.as_bytes())?;
        locked(&known.id).get_or_insert(id);

        let reply = reply.filter(|reply| error_in(reply).is_none());
        let run = OnceCell::new_with(reply.and_then(|reply| known.read(reply).ok()));
        Some(Self { known, run })
    }

    /// Fails if a request for `ttl` is held back. Until the check has passed, it runs that with `send`.
    pub(crate) async fn admit<F: Future<Output = Result<Value, StoreError>>>(
        &self,
        address: &Address,
        report: &Report,
        ttl: Duration,
        send: impl FnOnce(Cmd) -> F,
    ) -> Result<(), StoreError> {
        let run = match self.run.get() {
            Some(run) => run,
            // Boxed, so that it does not enlarge the future of every request.
            None => Box::pin(self.run.get_or_try_init(|| self.check(address, send))).await?,
        };
        let Some((run, replied)) = run else { return Ok(()) };
        let Some(left) = run.hold_back(&report.settings, replied.elapsed(), ttl) else {
            return Ok(());
        };

        let seconds = left.as_secs() + 1;
        let text = format!("{address}: {} ({seconds}s to go)", restart::HELD_BACK);
        Err(StoreError::new(restart::failure(left), text).with_kind(ErrorKind::Unreachable))
    }

    async fn check<F: Future<Output = Result<Value, StoreError>>>(
        &self,
        address: &Address,
        send: impl FnOnce(Cmd) -> F,
    ) -> Result<Option<(Run, Instant)>, StoreError> {
        let command = self.known.command().map_err(|error| dialect_error(address, error, None))?;
        let reply = send(command).await.map_err(before_request)?;
        let run = self.known.read(&reply);
        run.map_err(|error| before_request(dialect_error(address, error, Some(&reply))))
    }
}

const fn is_temporary(failure: Failure) -> bool {
    matches!(failure, Failure::Refused { permanent: false, .. })
}
