//! The etcd store: connecting, and its implementation of [`Store`].

use std::{fmt, sync::Arc, time::Duration};

use tenure_core::Waiting;
use tenure_dialects::etcd::{self as dialect, DialectError, Observation, Step};
use tenure_store::{
    Admin, Call, Clock, ConnectError, Executing, Fences, Guarantees, Inspecting, Inspection,
    Leaders, LockName, Profile, Renewal, Renewals, Renewing, Store, StoreError, SystemClock,
};
use tenure_support::admission::{AcquireLimit, BackgroundLimit};

use crate::{
    address::Address,
    attempts::{Attempts, Mode, transport::Transport},
    client::{Client, deadline},
    error::{ServerError, from_dialect},
    self_check::self_check,
};

/// The most acquires in flight, and the most requests that belong to no lease. A renewal's read waits
/// for the writes that the cluster has accepted before it.
const MAX_IN_FLIGHT: usize = 128;

/// Locks in an etcd cluster. Cheap to clone; all clones share one connection.
#[derive(Clone)]
pub struct EtcdStore(pub(crate) Arc<Shared>, Mode);

/// The state that all clones of a store share, whether they take exclusive or shared locks.
pub(crate) struct Shared {
    pub(crate) client: Client,
    guarantees: Guarantees,
    scope: String,
    pub(crate) attempts: Attempts,
    acquires: AcquireLimit,
    background: BackgroundLimit,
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
        let shared = Shared {
            client,
            guarantees,
            scope,
            attempts: Attempts::new(clock),
            acquires: AcquireLimit::new(MAX_IN_FLIGHT),
            background: BackgroundLimit::new(MAX_IN_FLIGHT),
        };
        Ok(Self(Arc::new(shared), Mode::Exclusive))
    }
}

impl Shared {
    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        let (mut conversation, step) = dialect::inspect(lock.as_bytes());
        match self.run(step, |answer| conversation.next(answer)).await? {
            Observation::Free => Ok(Inspection::Free),
            Observation::Held { token, nonce, remaining, .. } => {
                // A key without a nonce is either another client's or a reader's, so check for
                // readers.
                if nonce.is_none() {
                    let status = self.holders(lock.clone()).await?;
                    if status.shared {
                        return Ok(Inspection::Shared { readers: status.grants });
                    }
                }
                let holder = nonce.map(|nonce| nonce.to_string());
                Ok(Inspection::Held { token: Some(token), remaining, holder })
            }
            _ => Err(self.error(DialectError::Garbled, [])),
        }
    }

    /// Runs a multi-step operation outside of a lock attempt, with the default timeout.
    pub(crate) async fn run<'a, R>(
        &self,
        mut step: Step<'a, R>,
        mut next: impl FnMut(dialect::Answer<'_>) -> Step<'a, R>,
    ) -> Result<R, StoreError> {
        let _admitted = self.background.admit(self.client.address()).await?;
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
                    return result.map_err(|error| self.error(error, &errors));
                }
            }
        }
    }

    pub(crate) fn error<'a>(
        &self,
        error: DialectError,
        errors: impl IntoIterator<Item = &'a ServerError>,
    ) -> StoreError {
        from_dialect(self.client.address(), error, errors)
    }
}

impl Renewals for Shared {
    fn renew<'a>(&'a self, renewals: &'a [Renewal<'a>], time_left: Duration) -> Renewing<'a> {
        Box::pin(self.attempts.renew(&self.client, renewals, deadline(Some(time_left))))
    }
}

impl Store for EtcdStore {
    fn profile(&self) -> Profile {
        // TTLs are whole seconds, but etcd counts them from the request with a precise clock.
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
        let Shared { client, attempts, acquires, .. } = &*self.0;
        Box::pin(async move {
            let deadline = deadline(call.time_left);
            let _admitted = acquires.admit(&call, client.address()).await?;
            attempts.execute(client, self.1, call, deadline).await
        })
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
        let Shared { client, guarantees, attempts, .. } = &*self.0;
        f.debug_struct("EtcdStore")
            .field("client", client)
            .field("guarantees", guarantees)
            .field("attempts", attempts)
            .finish()
    }
}
