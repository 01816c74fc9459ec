//! A connection to a server that keeps locks.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use redis::{Pipeline, Value};
use tenure_dialects::redis::{ErrorReply, Script, restart::requested_ttl, settings::SettingsIssue};
use tenure_store::{Call, ErrorKind, StoreError};
use tokio::{task::JoinSet, time::Instant};

use crate::{
    address::Address,
    batches::Batches,
    failure::{before_request, error_in, server_error},
    fallback::{Fallbacks, Request},
    restarts::{KnownRun, RestartCheck},
    session::Session,
    settings::Report,
    subscriber::Subscriber,
    wakeups::Wakeups,
};

/// A primary that becomes a replica keeps its connections, while its name may lead to the new one.
/// A connection is therefore replaced after `READONLY`, but not more often than this. So is one that
/// refuses an acquire, since an operator may correct the eviction policy next.
const MIN_RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Connection {
    pub(crate) session: Arc<Session>,
    pub(crate) report: Report,
    pub(crate) subscriber: Subscriber,
    /// Tasks that end with the connection.
    pub(crate) tasks: JoinSet<()>,
    restart: Option<RestartCheck>,
    fallbacks: Fallbacks,
    batches: Batches,
    opened: Instant,
    /// Whether [`take_new`](Self::take_new) has not been called yet.
    new: AtomicBool,
}

/// What decides whether and for how long a request may be sent.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) time_left: Option<Duration>,
    /// The TTL of the lease, if the request may start one.
    pub(crate) ttl: Option<Duration>,
}

impl Limits {
    pub(crate) const fn of(call: &Call<'_>) -> Self {
        Self { time_left: call.time_left, ttl: requested_ttl(call.request) }
    }

    /// Returns the limits of a request that starts no lease.
    pub(crate) const fn within(time_left: Duration) -> Self {
        Self { time_left: Some(time_left), ttl: None }
    }
}

impl Connection {
    /// Selects the database, reads the settings and loads `scripts`, in one round trip.
    ///
    /// Every connection refuses Garnet, and a server that may evict the token counter, because
    /// after a restart or a failover the same address can lead to another server. With `known`, it
    /// checks for a restart.
    pub(crate) async fn prepare(
        session: Session,
        scripts: &[Script],
        wakeups: Arc<Wakeups>,
        known: Option<Arc<KnownRun>>,
    ) -> Result<Self, StoreError> {
        let address = session.address();
        let mut pipeline = Pipeline::new();
        let selects = address.database != 0;
        if selects {
            pipeline.cmd("SELECT").arg(address.database);
        }
        Report::ask(&mut pipeline, session.is_resp3());
        for (name, value) in [("LIB-NAME", "tenure"), ("LIB-VER", env!("CARGO_PKG_VERSION"))] {
            pipeline.cmd("CLIENT").arg("SETINFO").arg(name).arg(value);
        }
        for script in scripts {
            pipeline.cmd("SCRIPT").arg("LOAD").arg(script.source);
        }
        let restart_check = known.as_ref().and_then(|known| known.command().ok());
        let checks_restart = restart_check.is_some();
        if let Some(command) = restart_check {
            pipeline.add_command(command);
        }

        let replies = session.send_all(&pipeline, None).await.map_err(before_request)?;
        let (selected, replies) = replies.split_at_checked(selects.into()).unwrap_or_default();
        let report = match selected.iter().find_map(error_in) {
            Some(line) => Err(line),
            None => Report::read(replies, address.allows_eviction),
        };
        let report = report.map_err(|line| before_request(server_error(address, &line)))?;

        let is_refused = |issue: &SettingsIssue| {
            matches!(
                issue,
                SettingsIssue::EvictsCounter(_)
                    | SettingsIssue::UnknownEviction
                    | SettingsIssue::Garnet
            )
        };
        if let Some(issue) = report.settings.concerns().find(is_refused) {
            let text = format!("{address}: {}", report.describe(issue));
            return Err(StoreError::not_sent(text).with_kind(ErrorKind::UnsafeSettings));
        }

        let restart_reply = replies.last().filter(|_| checks_restart);
        let restart = known.and_then(|known| RestartCheck::new(known, &report, restart_reply));
        let session = Arc::new(session);
        Ok(Self {
            batches: Batches::new(Arc::clone(&session)),
            subscriber: Subscriber::new(Arc::clone(&session), wakeups),
            session,
            report,
            tasks: JoinSet::new(),
            restart,
            fallbacks: Fallbacks::default(),
            opened: Instant::now(),
            new: AtomicBool::new(true),
        })
    }

    pub(crate) fn address(&self) -> &Address {
        self.session.address()
    }

    /// Fails if the server must not get a request for a new lease, because it evicts locks or has
    /// just restarted.
    pub(crate) async fn admit(&self, Limits { time_left, ttl }: Limits) -> Result<(), StoreError> {
        let Some(ttl) = ttl else { return Ok(()) };
        if let Some(issue) = self.report.settings.refusal_of_acquires() {
            self.retire_unless_new();
            let text = format!("{}: {}", self.address(), self.report.describe(issue));
            return Err(StoreError::refused(text).with_kind(ErrorKind::UnsafeSettings));
        }

        let Some(restart) = &self.restart else { return Ok(()) };
        let send =
            async |command| self.run(Request { command: &command, asking: false, time_left }).await;
        restart.admit(self.address(), &self.report, ttl, send).await
    }

    /// Runs a script and returns its reply, which may be an error reply.
    ///
    /// # Errors
    ///
    /// The server may have executed the script. The connection is no longer healthy.
    pub(crate) async fn run(&self, request: Request<'_>) -> Result<Value, StoreError> {
        // Send the script in its usual form, and fall back if that turns out to be unavailable.
        let mut reply = None;
        if !self.fallbacks.are_needed() {
            reply = Some(request.send(&self.session).await?);
        }
        let reply = match reply {
            Some(reply) if !self.fallbacks.learn(&reply) => reply,
            Some(_) | None => Box::pin(self.fallbacks.send(&self.session, request)).await?,
        };

        if error_in(&reply)
            .is_some_and(|line| ErrorReply::read(line.as_bytes()).code() == "READONLY")
        {
            self.retire_unless_new();
        }
        Ok(reply)
    }

    fn retire_unless_new(&self) {
        if self.opened.elapsed() > MIN_RECONNECT_INTERVAL {
            self.session.retire();
        }
    }

    /// Returns `None` if keys may be on several shards, or if scripts need a fallback, which
    /// batches do not have.
    pub(crate) fn batches(&self) -> Option<&Batches> {
        let can_batch = self.report.settings.is_single_server() && !self.fallbacks.are_needed();
        can_batch.then_some(&self.batches)
    }

    /// Returns whether the connection is new, and marks it as seen. Only the first call returns
    /// `true`.
    pub(crate) fn take_new(&self) -> bool {
        self.new.swap(false, Ordering::Relaxed)
    }
}
