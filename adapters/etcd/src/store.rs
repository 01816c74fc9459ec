use std::{fmt, sync::Arc};

use tenure_core::{Nonce, Reply, RequestKind, Waiting};
use tenure_dialects::etcd::{self as dialect, Bytes, Operation, Sight, Step, Trouble};
use tenure_store::{
    Answer, Call, Clock, ConnectError, Executing, Fences, Guarantees, Inspecting, Inspection,
    Leaders, LockName, Notices, Profile, Renewals, Store, StoreError, SystemClock,
};
use tokio::time::{Duration, Instant};

use crate::{
    address::Address,
    link::{Link, deadline},
    seats::Seats,
    self_check::self_check,
    watches::Watches,
    wire::Said,
};

/// When to look at the latest whether a watch has missed something.
const LOOK: Duration = Duration::from_secs(5);

/// Locks in an etcd cluster. Cheap to clone; all clones share one connection.
#[derive(Clone)]
pub struct EtcdStore(pub(crate) Arc<Shared>);

pub(crate) struct Shared {
    pub(crate) link: Link,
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
    /// responds within 5 s, the login is refused or there is no quorum. [`ConnectError::Unsafe`] if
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
        let link = Link::new(Address::parse(url)?);
        let (guarantees, scope) = self_check(&link).await?;
        let (seats, watches) = (Seats::default(), Watches::default());
        Ok(Self(Arc::new(Shared {
            link,
            guarantees,
            scope,
            seats,
            watches,
            clock: Box::new(clock),
        })))
    }
}

impl Shared {
    pub(crate) async fn execute(
        &self,
        call: Call<'_>,
        deadline: Instant,
    ) -> Result<Answer, StoreError> {
        if let RequestKind::Unwatch { nonce } = call.request {
            self.watches.stop(nonce);
        }
        // The answer before the claim has said so already.
        if let RequestKind::Claim { nonce, .. } = call.request
            && self.seats.take_waits(nonce)
            && self.watches.heard(nonce) != Some(true)
        {
            return Ok(self.not_yet(nonce).into());
        }
        let visit = self.seats.visit(call.request, self.clock.now());
        let (mut conversation, mut step) =
            dialect::start(call.lock.as_bytes(), call.request, visit.seat);
        let outcome = loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(outcome) => break outcome.map_err(|trouble| self.trouble(trouble)),
            };
            let said = if let Operation::Watch { key } = &operation {
                self.watch(call.request.nonce(), key, call.notices, deadline).await
            } else {
                self.link.ask(&operation, deadline).await
            };
            match said {
                Ok(said) => step = said.tell(|answer| conversation.next(answer)),
                Err(error) => {
                    let failure = conversation.interrupted(error.failure());
                    break Err(StoreError::new(failure, error));
                }
            }
        };
        let summary = outcome.as_ref().map_err(StoreError::failure).copied();
        self.seats.leave(visit, conversation.seat(), summary);
        let (mut reply, nonce) = (outcome?, call.request.nonce());
        if conversation.waits() || matches!(reply, Reply::Enqueued { .. }) {
            self.seats.waits(nonce);
        }
        if let Reply::NotYet { .. } = reply {
            reply = self.not_yet(nonce);
        }
        Ok(visit.as_of.map_or_else(|| Answer::from(reply), |as_of| Answer::shared(reply, as_of)))
    }

    /// A watch that stands tells when the one before goes; without one, the machine asks for it.
    fn not_yet(&self, nonce: Nonce) -> Reply {
        let stands = self.watches.heard(nonce) == Some(false);
        Reply::NotYet { retry_after: stands.then_some(LOOK) }
    }

    async fn watch(
        &self,
        nonce: Nonce,
        key: &Bytes<'_>,
        notices: &Notices,
        deadline: Instant,
    ) -> Result<Said, StoreError> {
        let events = self.link.watch(key, deadline).await?;
        self.watches.start(nonce, events, notices.clone());
        Ok(Said::Watching)
    }

    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        let (mut look, step) = dialect::inspect(lock.as_bytes());
        match self.converse(step, |answer| look.next(answer)).await? {
            Sight::Free => Ok(Inspection::Free),
            Sight::Held { token, nonce, remaining, .. } => Ok(Inspection::Held {
                token: Some(token),
                remaining,
                holder: nonce.map(|nonce| nonce.to_string()),
            }),
            _ => Err(self.trouble(Trouble::Garbled)),
        }
    }

    /// Has a whole conversation, for which no machine sets a limit.
    pub(crate) async fn converse<'a, R>(
        &self,
        mut step: Step<'a, R>,
        mut next: impl FnMut(dialect::Answer<'_>) -> Step<'a, R>,
    ) -> Result<R, StoreError> {
        let deadline = deadline(None);
        loop {
            match step {
                Step::Send(operation) => {
                    step = self.link.ask(&operation, deadline).await?.tell(&mut next);
                }
                Step::Done(result) => return result.map_err(|trouble| self.trouble(trouble)),
            }
        }
    }

    pub(crate) fn trouble(&self, trouble: Trouble) -> StoreError {
        StoreError::new(trouble.failure(), format!("{}: {trouble}", self.link.address()))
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

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(self.0.execute(call, deadline(call.time_left)))
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(self.0.inspect(lock))
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self)
    }

    fn renewals(&self) -> Option<Arc<dyn Renewals>> {
        Some(Arc::clone(&self.0) as _)
    }
}

impl fmt::Debug for EtcdStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shared { link, guarantees, seats, watches, .. } = &*self.0;
        f.debug_struct("EtcdStore")
            .field("link", link)
            .field("guarantees", guarantees)
            .field("seats", seats)
            .field("watches", watches)
            .finish()
    }
}
