use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Leader, Nonce, Reply, RequestKind, Token, Waiting};
use tenure_dialects::{
    postgres::{
        advisory,
        fence::{self, Offer, Verdict},
        leader::{self, Kind},
        lease::{self, Sight},
        settings::Concern,
    },
    sql::{Conversation, Key, Step},
};
use tenure_store::{
    Admitting, Call, ConnectError, Executing, FenceError, Fences, Guarantees, Inspecting,
    Inspection, Leaders, LockName, Looking, Notices, Proclaiming, Profile, Renewals, Shown, Store,
    StoreError, Tenancy, until_committed,
};
use tokio::time::{sleep, timeout};

use crate::{
    address::Address,
    failure::unknown_state,
    link::Link,
    self_check::{Checked, counter_concern, self_check},
    session::{PATIENCE, ROW_PATIENCE},
    watchers::Watchers,
};

/// A store that keeps leases in a PostgreSQL table. Clones are cheap and share one connection.
#[derive(Clone)]
pub struct PostgresStore(Arc<Shared>);

pub(crate) struct Shared {
    link: Link,
    guarantees: Guarantees,
    watchers: Arc<Watchers>,
    scope: String,
    database: String,
    counter_concern: Option<Concern>,
}

impl PostgresStore {
    /// Connects to the server and checks its settings.
    ///
    /// The URL is `postgres://user:password@host:5432/database`, with libpq options such as
    /// `sslmode`, `sslrootcert`, `sslcert`, `sslkey` and `options`. libpq's TLS variables, such as
    /// `PGSSLMODE`, supply defaults. With several hosts, the one that accepts writes is used.
    ///
    /// The tables must exist; see [`init`](crate::init()). Call this within a tokio runtime, which
    /// then drives the connection.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] for an invalid URL, or a `PG*` variable that cannot be honoured.
    /// [`ConnectError::Unreachable`] if the server does not respond within 5 s, refuses the login,
    /// or lacks the tables. [`ConnectError::Unsafe`] if it is a standby or older than PostgreSQL
    /// 12.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        within_patience(&address, Self::connect_to(address.clone())).await
    }

    async fn connect_to(address: Address) -> Result<Self, ConnectError> {
        let Checked { guarantees, pooled, settings, scope: found } =
            self_check(&address, Tenancy::Term).await?;
        let counter_concern = counter_concern(settings);
        let mut scope = found.of_leases(&address);
        if counter_concern.is_some() {
            scope = format!("{scope} (advisory locks are refused here: {})", found.counters());
        }
        let database = found.database;
        let watchers = Arc::<Watchers>::default();
        let link = Link::new(address, pooled, Arc::clone(&watchers));
        link.line(None).await.map_err(ConnectError::Unreachable)?;
        Ok(Self(Arc::new(Shared { link, guarantees, watchers, scope, database, counter_concern })))
    }
}

impl PostgresStore {
    /// Refuses unless this store has the only token counter of `database`.
    pub(crate) fn check_counter_of(&self, database: &str) -> Result<(), StoreError> {
        if database != self.0.database {
            return Err(StoreError::refused(
                "the store and the transaction use different databases, so the token would come \
                 from another counter: connect the store to the transaction's database",
            ));
        }
        self.0.counter_concern.map_or(Ok(()), |concern| Err(StoreError::refused(concern.text())))
    }

    /// A token for what a transaction holds in another session.
    pub(crate) async fn draw(&self) -> Result<Token, StoreError> {
        if let Some(concern @ Concern::CounterElsewhere) = self.0.counter_concern {
            return Err(StoreError::refused(concern.text()));
        }
        self.0.patiently(advisory::draw()).await
    }
}

/// The outcome of connecting, or an error when it takes too long.
pub(crate) async fn within_patience<T>(
    address: &Address,
    connecting: impl Future<Output = Result<T, ConnectError>>,
) -> Result<T, ConnectError> {
    timeout(PATIENCE, connecting).await.unwrap_or_else(|_| {
        let error = format!("{address}: no answer within {PATIENCE:?}");
        Err(ConnectError::Unreachable(StoreError::not_sent(error)))
    })
}

impl Shared {
    async fn execute(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        match call.request {
            RequestKind::Watch { nonce } if !self.link.is_pooled() => {
                return self.watch(&call, nonce).await;
            }
            RequestKind::Unwatch { nonce } => {
                self.watchers.remove(Key::of(call.lock.as_bytes()), nonce);
                return Ok(Reply::Released);
            }
            RequestKind::Acquire { .. }
            | RequestKind::Enqueue { .. }
            | RequestKind::Claim { .. }
            | RequestKind::Renew { .. }
            | RequestKind::Release { .. }
            | RequestKind::Disconnect { .. }
            | RequestKind::Watch { .. }
            | _ => {}
        }
        // Less than the machine waits, so that it hears of a row that is locked.
        let patience = call.time_left.unwrap_or(PATIENCE).mul_f32(0.8);
        self.change(call.lock, call.request, patience, call.time_left).await
    }

    /// Asks the lease table, and waits no longer than `patience` for a row that is locked.
    pub(crate) async fn change(
        &self,
        lock: &LockName,
        request: RequestKind,
        patience: Duration,
        time_left: Option<Duration>,
    ) -> Result<Reply, StoreError> {
        let asked = lease::start(lock.as_bytes(), request, patience.min(ROW_PATIENCE));
        self.converse(asked, time_left).await
    }

    /// The listening is the session's; only who to wake is the lock's.
    async fn watch(&self, call: &Call<'_>, nonce: Nonce) -> Result<Reply, StoreError> {
        let lock = Key::of(call.lock.as_bytes());
        let watching = Watching::begin(&self.watchers, lock, nonce, call.notices);
        let line = self.link.line(call.time_left).await?;
        let unanswered = line.unanswered(call.time_left);
        line.listen().await?;
        unanswered.over();
        watching.keep();
        Ok(Reply::Watching)
    }

    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        match self.patiently(lease::inspect(lock.as_bytes())).await? {
            Sight::Held { token, remaining, .. } => Ok(Inspection::Held {
                token: Some(token),
                remaining: Some(remaining),
                holder: None,
            }),
            Sight::Free => Ok(Inspection::Free),
            _ => Err(unknown_state()),
        }
    }

    async fn offer(&self, asked: (Offer, Step<'_, Verdict>)) -> Result<(), FenceError> {
        Ok(self.patiently(asked).await??)
    }

    /// For requests that no machine waits for.
    async fn patiently<'a, C: Conversation<'a>>(
        &self,
        asked: (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        let answered = timeout(PATIENCE, self.converse(asked, Some(PATIENCE))).await;
        answered.unwrap_or_else(|_| {
            let address = self.link.address();
            Err(StoreError::unknown(format!("{address}: no answer within {PATIENCE:?}")))
        })
    }

    pub(crate) async fn converse<'a, C: Conversation<'a>>(
        &self,
        asked: (C, Step<'a, C::Reply>),
        time_left: Option<Duration>,
    ) -> Result<C::Reply, StoreError> {
        let line = self.link.line(time_left).await?;
        let unanswered = line.unanswered(time_left);
        let reply = line.session.converse(asked).await;
        unanswered.over();
        reply
    }
}

/// A watch that ends with its request, unless it is kept.
struct Watching<'a> {
    watchers: &'a Watchers,
    lock: Key,
    nonce: Nonce,
    kept: bool,
}

impl<'a> Watching<'a> {
    fn begin(watchers: &'a Watchers, lock: Key, nonce: Nonce, notices: &Notices) -> Self {
        watchers.add(lock, nonce, notices);
        Self { watchers, lock, nonce, kept: false }
    }

    fn keep(mut self) {
        self.kept = true;
    }
}

impl Drop for Watching<'_> {
    fn drop(&mut self) {
        if !self.kept {
            self.watchers.remove(self.lock, self.nonce);
        }
    }
}

impl Store for PostgresStore {
    fn profile(&self) -> Profile {
        let waiting = if self.0.link.is_pooled() { Waiting::Poll } else { Waiting::PollAndWatch };
        Profile::new(waiting, Duration::from_micros(1))
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.0.scope)
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { self.0.execute(call).await.map(Into::into) })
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

impl Fences for PostgresStore {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        let ask = move || self.0.offer(fence::install(resource, token, Some(ROW_PATIENCE)));
        Box::pin(until_committed(ask, sleep))
    }
}

impl Leaders for PostgresStore {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            let lock = lock.as_bytes();
            let asked = leader::proclaim(Kind::Lease, lock, leader, value, ROW_PATIENCE);
            self.0.patiently(asked).await?.then_some(()).ok_or_else(StoreError::deposed)
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> Looking<'a> {
        Box::pin(self.0.patiently(leader::look(Kind::Lease, lock.as_bytes(), Shown::new)))
    }
}

impl fmt::Debug for PostgresStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shared { link, guarantees, watchers, .. } = &*self.0;
        f.debug_struct("PostgresStore")
            .field("link", link)
            .field("guarantees", guarantees)
            .field("watchers", watchers)
            .finish()
    }
}
