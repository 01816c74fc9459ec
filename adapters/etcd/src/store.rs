use std::{fmt, sync::Arc};

use tenure_core::{Nonce, Reply, RequestKind, Waiting};
use tenure_dialects::etcd::{self as dialect, Bytes, Operation, Sight, Step, Trouble};
use tenure_store::{
    Admin, Answer, Call, Clock, ConnectError, Executing, Fences, Guarantees, Inspecting,
    Inspection, Leaders, LockName, Notices, Profile, Renewals, Store, StoreError, SystemClock,
};
use tokio::time::{Duration, Instant};

use crate::{
    address::Address,
    attempts::leases::Seats,
    attempts::watches::Watches,
    client::{Client, deadline},
    error::{ServerError, from_trouble},
    self_check::self_check,
    wire::Received,
};

/// How often a waiter checks that it can still rely on its watch, and polls if it cannot.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Locks in an etcd cluster. Cheap to clone; all clones share one connection.
#[derive(Clone)]
pub struct EtcdStore(pub(crate) Arc<Shared>, Mode);

/// What an acquire asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Exclusive,
    Shared,
}

pub(crate) struct Shared {
    pub(crate) client: Client,
    guarantees: Guarantees,
    scope: String,
    pub(crate) seats: Seats,
    watches: Watches,
    pub(crate) clock: Box<dyn Clock>,
}

impl EtcdStore {
    /// Connects and checks the cluster's settings.
    ///
    /// The URL is `etcd://user:password@host:2379,host2:2379`. `etcds://` uses TLS with the
    /// system's certificates, or with `?cacert=FILE&cert=FILE&key=FILE`. Percent-encode `%`, `@`,
    /// `:`, `/` and `?` in a login. The connection runs on the calling tokio runtime.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] for a malformed URL. [`ConnectError::Unreachable`] if no member
    /// responds in time, the login is refused or there is no quorum. [`ConnectError::Unsafe`] if
    /// the members belong to different clusters, have corrupt data or are all learners.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        Self::connect_with(url, SystemClock::default()).await
    }

    /// Like [`connect`](Self::connect), for locks that are timed by `clock`.
    ///
    /// # Errors
    ///
    /// The same as for [`connect`](Self::connect).
    pub async fn connect_with(url: &str, clock: impl Clock) -> Result<Self, ConnectError> {
        let client = Client::new(Address::parse(url)?);
        let (guarantees, scope) = self_check(&client).await?;
        let (seats, watches) = (Seats::default(), Watches::default());
        Ok(Self(
            Arc::new(Shared { client, guarantees, scope, seats, watches, clock: Box::new(clock) }),
            Mode::Exclusive,
        ))
    }
}

impl Shared {
    /// Executes a request of an exclusive attempt.
    pub(crate) async fn execute(
        &self,
        call: Call<'_>,
        deadline: Instant,
    ) -> Result<Answer, StoreError> {
        self.execute_as(Mode::Exclusive, call, deadline).await
    }

    async fn execute_as(
        &self,
        mode: Mode,
        call: Call<'_>,
        deadline: Instant,
    ) -> Result<Answer, StoreError> {
        if let RequestKind::Unwatch { nonce } = call.request {
            self.watches.stop(nonce);
        }
        // The previous response or the watch shows that others come first.
        if let RequestKind::Claim { nonce, term } = call.request
            && (self.seats.take_waits(nonce) && self.watches.heard(nonce) != Some(true)
                || self.watches.replaces_poll(nonce, term))
        {
            return Ok(self.not_yet(nonce).into());
        }
        let visit = self.seats.visit(call.request, self.clock.now());
        let start = if mode == Mode::Shared { dialect::start_shared } else { dialect::start };
        let (mut conversation, mut step) = start(call.lock.as_bytes(), call.request, visit.seat);
        let mut errors = Vec::new();
        let outcome = loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(outcome) => {
                    break outcome.map_err(|trouble| self.error(trouble, &errors));
                }
            };
            let received = if let Operation::Watch { key } = &operation {
                self.watch(call.request.nonce(), key, call.notices, deadline).await
            } else {
                self.client.send(&operation, deadline).await
            };
            match received {
                Ok(received) => {
                    errors.extend(received.error().cloned());
                    step = received.pass_to(|answer| conversation.next(answer));
                }
                Err(error) => {
                    let failure = conversation.interrupted(error.failure());
                    break Err(error.with_failure(failure));
                }
            }
        };
        let summary = outcome.as_ref().map_err(StoreError::failure).copied();
        self.seats.leave(visit, conversation.seat(), summary);
        let (mut reply, nonce) = (outcome?, call.request.nonce());
        if conversation.waits() {
            self.watches.verify(nonce);
        }
        if conversation.waits() || matches!(reply, Reply::Enqueued { .. }) {
            self.seats.waits(nonce);
        }
        if let Reply::NotYet { .. } = reply {
            self.watches.confirm(nonce);
            reply = self.not_yet(nonce);
        }
        Ok(visit.as_of.map_or_else(|| Answer::from(reply), |as_of| Answer::shared(reply, as_of)))
    }

    /// An active watch reports when the predecessor leaves. Without one, the machine requests it.
    fn not_yet(&self, nonce: Nonce) -> Reply {
        let is_watching = self.watches.heard(nonce) == Some(false);
        Reply::NotYet { retry_after: is_watching.then_some(RECHECK_INTERVAL) }
    }

    async fn watch(
        &self,
        nonce: Nonce,
        key: &Bytes<'_>,
        notices: &Notices,
        deadline: Instant,
    ) -> Result<Received, StoreError> {
        let (connection, events) = self.client.watch(key, deadline).await?;
        self.watches.start(nonce, &connection, events, notices.clone());
        Ok(Received::Watching)
    }

    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        let (mut look, step) = dialect::inspect(lock.as_bytes());
        match self.run(step, |answer| look.next(answer)).await? {
            Sight::Free => Ok(Inspection::Free),
            Sight::Held { token, nonce, remaining, .. } => {
                // A reader looks like another client's holder.
                if nonce.is_none() {
                    let status = self.holders(lock.clone()).await?;
                    if status.shared {
                        return Ok(Inspection::Shared { readers: status.grants });
                    }
                }
                let holder = nonce.map(|nonce| nonce.to_string());
                Ok(Inspection::Held { token: Some(token), remaining, holder })
            }
            _ => Err(self.error(Trouble::Garbled, [])),
        }
    }

    /// Runs a multi-step operation that no state machine times.
    pub(crate) async fn run<'a, R>(
        &self,
        mut step: Step<'a, R>,
        mut next: impl FnMut(dialect::Answer<'_>) -> Step<'a, R>,
    ) -> Result<R, StoreError> {
        let deadline = deadline(None);
        let mut errors = Vec::new();
        loop {
            match step {
                Step::Send(operation) => {
                    let received = self.client.send(&operation, deadline).await?;
                    errors.extend(received.error().cloned());
                    step = received.pass_to(&mut next);
                }
                Step::Done(result) => {
                    return result.map_err(|trouble| self.error(trouble, &errors));
                }
            }
        }
    }

    pub(crate) fn error<'a>(
        &self,
        trouble: Trouble,
        errors: impl IntoIterator<Item = &'a ServerError>,
    ) -> StoreError {
        from_trouble(self.client.address(), trouble, errors)
    }
}

impl Store for EtcdStore {
    fn profile(&self) -> Profile {
        // Terms are whole seconds, but counted from the instant of the request, by a fine clock.
        Profile::new(Waiting::Queue, Duration::from_millis(1))
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.0.scope)
    }

    fn instance(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(self.0.execute_as(self.1, call, deadline(call.time_left)))
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(self.0.inspect(lock))
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        (self.1 == Mode::Exclusive).then_some(self)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        Some(Arc::new(Self(Arc::clone(&self.0), Mode::Shared)))
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(&*self.0)
    }

    fn renewals(&self) -> Option<Arc<dyn Renewals>> {
        (self.1 == Mode::Exclusive).then(|| Arc::clone(&self.0) as _)
    }
}

impl fmt::Debug for EtcdStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shared { client, guarantees, seats, watches, .. } = &*self.0;
        f.debug_struct("EtcdStore")
            .field("client", client)
            .field("guarantees", guarantees)
            .field("seats", seats)
            .field("watches", watches)
            .finish()
    }
}
