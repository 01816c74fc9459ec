use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Failure, Leader, Promise, Reply, RequestKind, Token, Waiting};
use tenure_dialects::{
    postgres::{
        advisory::{self, Locked, Sight},
        fence,
        leader::{self, Kind},
    },
    sql::{Conversation, Key, Step},
};
use tenure_store::{
    Admitting, Call, ConnectError, Executing, Fences, Guarantees, Inspecting, Inspection, Leaders,
    LockName, Looking, Proclaiming, Profile, Shown, Store, StoreError, Tenancy, until_committed,
};
use tokio::time::{Instant, sleep, timeout};

use super::{
    gates::Gates,
    pool::{Attempt, Holding, Host, Manner, Pool, Taking},
};
use crate::{
    address::Address,
    failure::unknown_state,
    lease::within_patience,
    self_check::{Checked, self_check},
    session::{PATIENCE, ROW_PATIENCE},
};

/// A store that uses session-level advisory locks, with fencing tokens. Clones are cheap and share
/// their connections.
///
/// A lock is the advisory lock numbered [`Key::number`](tenure_dialects::sql::Key::number), so it
/// also excludes other clients that lock this number. It has no TTL and ends with its session.
///
/// Uncontended locks share up to four connections. Waiting takes one more connection for each lock;
/// this store's waiters for that lock are served in FIFO order.
#[derive(Clone)]
pub struct PostgresAdvisoryStore(Arc<Shared>);

struct Shared {
    pool: Arc<Pool>,
    gates: Gates,
    guarantees: Guarantees,
    scope: String,
}

impl PostgresAdvisoryStore {
    /// Connects to the server and checks its settings.
    ///
    /// The URL is `postgres+advisory://user:password@host:5432/database`, with the options and
    /// requirements of [`PostgresStore::connect`](crate::PostgresStore::connect).
    ///
    /// # Errors
    ///
    /// Those of [`PostgresStore::connect`](crate::PostgresStore::connect). Also
    /// [`ConnectError::Unsafe`] behind a pooler in transaction or statement mode, or if another
    /// schema of the database has a token counter.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        within_patience(&address, Self::connect_to(address.clone())).await
    }

    async fn connect_to(address: Address) -> Result<Self, ConnectError> {
        let Checked { guarantees, scope, .. } = self_check(&address, Tenancy::Session).await?;
        let scope = scope.of_advisory_locks(&address);
        let pool = Pool::new(address);
        pool.aside().await.map_err(ConnectError::Unreachable)?;
        Ok(Self(Arc::new(Shared { pool, gates: Gates::default(), guarantees, scope })))
    }
}

impl Shared {
    async fn execute(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let attempt = Attempt { key: Key::of(call.lock.as_bytes()), nonce: call.request.nonce() };
        match call.request {
            RequestKind::Acquire { block, .. } => self.acquire(&call, attempt, block).await,
            RequestKind::Renew { term, .. } => self.renew(attempt, term).await,
            RequestKind::Release { .. } => self.release(attempt).await,
            RequestKind::Disconnect { .. } => {
                self.pool.undo(attempt, within(call.time_left, PATIENCE)).await;
                Ok(Reply::Released)
            }
            RequestKind::Enqueue { .. }
            | RequestKind::Claim { .. }
            | RequestKind::Watch { .. }
            | RequestKind::Unwatch { .. }
            | _ => Err(StoreError::refused(
                "advisory locks have no queue of ours and no watch: set the machine up by the \
                 store's profile",
            )),
        }
    }

    async fn acquire(
        &self,
        call: &Call<'_>,
        attempt: Attempt,
        block: bool,
    ) -> Result<Reply, StoreError> {
        let Some(taking) = self.pool.begin(attempt) else {
            return match self.pool.holding(attempt) {
                Some(Holding { token, .. }) => Ok(granted(token, attempt)),
                None => Err(self.undone("its first request is still under way")),
            };
        };
        if !block {
            return self.ask(call, attempt, &taking, Manner::Try).await;
        }
        let begun = Instant::now();
        let ticket = self.gates.ticket(attempt.key.number());
        let limit = call.time_left.map(|time_left| within(Some(time_left), time_left));
        let _turn = match limit {
            None => ticket.turn().await,
            Some(limit) => match timeout(limit, ticket.turn()).await {
                Ok(turn) => turn,
                Err(_) => return Ok(Reply::Busy { retry_after: None, holder: None }),
            },
        };
        if !self.pool.can_wait() {
            let tried = self.ask(call, attempt, &taking, Manner::Try).await?;
            if !matches!(tried, Reply::Busy { .. }) {
                return Ok(tried);
            }
        }
        let time_left = call.time_left.map(|time_left| time_left.saturating_sub(begun.elapsed()));
        self.ask(&Call { time_left, ..*call }, attempt, &taking, Manner::Wait).await
    }

    async fn ask(
        &self,
        call: &Call<'_>,
        attempt: Attempt,
        taking: &Taking<'_>,
        manner: Manner,
    ) -> Result<Reply, StoreError> {
        let Some(seat) = taking.seat(manner, call.time_left).await? else {
            return Err(self.undone("it was given up"));
        };
        let host = &seat.host;
        let lock = call.lock.as_bytes();
        let locked = match manner {
            Manner::Wait => wait(host, lock, call.time_left).await,
            Manner::Try => {
                let patience = within(call.time_left, ROW_PATIENCE);
                host.session.converse(advisory::acquire(lock, false, Some(patience))).await
            }
        };
        match locked {
            Ok(Locked::Granted { token, backend, .. }) => {
                let (host, notices) = (Arc::clone(host), call.notices.clone());
                if taking.hold(Holding { host, token, backend, notices }) {
                    Ok(granted(token, attempt))
                } else {
                    Err(self.undone("it was given up, or the session has ended"))
                }
            }
            Ok(busy) => {
                taking.stand_up(host);
                Ok(busy.reply(attempt.nonce))
            }
            Err(error) => {
                if error.failure() != Failure::Unknown {
                    taking.stand_up(host);
                }
                Err(error)
            }
        }
    }

    async fn renew(&self, attempt: Attempt, term: Duration) -> Result<Reply, StoreError> {
        let Some(holding) = self.pool.holding(attempt) else { return Ok(Reply::Gone) };
        let probed = holding.host.session.converse(advisory::probe(holding.backend, term)).await?;
        if probed == Reply::Gone {
            self.pool.close(&holding.host);
        }
        Ok(probed)
    }

    async fn release(&self, attempt: Attempt) -> Result<Reply, StoreError> {
        let Some(holding) = self.pool.holding(attempt) else {
            self.pool.undo(attempt, PATIENCE).await;
            return Ok(Reply::Gone);
        };
        let released =
            holding.host.session.converse(advisory::release(attempt.key, holding.token)).await?;
        self.pool.freed(attempt);
        Ok(released)
    }

    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        match self.patiently(advisory::inspect(lock.as_bytes())).await? {
            Sight::Held { token, backend, .. } => Ok(Inspection::Held {
                token,
                remaining: None,
                holder: Some(format!("the session of backend {backend}; see pg_stat_activity")),
            }),
            Sight::Free => Ok(Inspection::Free),
            _ => Err(unknown_state()),
        }
    }

    /// For requests that no machine waits for.
    async fn patiently<'a, C: Conversation<'a>>(
        &self,
        asked: (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        let answered = timeout(PATIENCE, async {
            let seat = self.pool.aside().await?;
            seat.host.session.converse(asked).await
        });
        answered.await.unwrap_or_else(|_| {
            let address = self.pool.address();
            Err(StoreError::unknown(format!("{address}: no answer within {PATIENCE:?}")))
        })
    }

    fn undone(&self, why: &str) -> StoreError {
        StoreError::unknown(format!("{}: the attempt is not answered: {why}", self.pool.address()))
    }
}

/// Waits for `lock` in a series of short statements.
async fn wait(host: &Host, lock: &[u8], time_left: Option<Duration>) -> Result<Locked, StoreError> {
    let begun = Instant::now();
    let limit = time_left.map_or(Duration::MAX, |time_left| within(Some(time_left), time_left));
    let mut asked = advisory::acquire(lock, true, Some(limit.min(host.longest_wait)));
    loop {
        let locked = host.session.converse(asked).await?;
        let left = limit.saturating_sub(begun.elapsed());
        if left.is_zero() || !matches!(locked, Locked::Busy { .. }) {
            return Ok(locked);
        }
        asked = advisory::keep_waiting(lock, left.min(host.longest_wait));
    }
}

/// Less than the machine waits, so that it hears how it ended: by a tenth, but no more than 200 ms.
fn within(time_left: Option<Duration>, most: Duration) -> Duration {
    let time_left = time_left.unwrap_or(PATIENCE);
    (time_left - (time_left / 10).min(Duration::from_millis(200))).min(most)
}

fn granted(token: Token, attempt: Attempt) -> Reply {
    Reply::Granted { nonce: attempt.nonce, token, promise: Promise::Session }
}

impl Store for PostgresAdvisoryStore {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Block, Duration::from_millis(1))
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
}

impl Fences for PostgresAdvisoryStore {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        let asked = move || fence::install(resource, token, Some(ROW_PATIENCE));
        Box::pin(until_committed(
            move || async move { Ok(self.0.patiently(asked()).await??) },
            sleep,
        ))
    }
}

impl Leaders for PostgresAdvisoryStore {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            let lock = lock.as_bytes();
            let asked = leader::proclaim(Kind::Advisory, lock, leader, value, ROW_PATIENCE);
            self.0.patiently(asked).await?.then_some(()).ok_or_else(StoreError::deposed)
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> Looking<'a> {
        Box::pin(self.0.patiently(leader::look(Kind::Advisory, lock.as_bytes(), Shown::new)))
    }
}

impl fmt::Debug for PostgresAdvisoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shared { pool, guarantees, .. } = &*self.0;
        f.debug_struct("PostgresAdvisoryStore")
            .field("pool", pool)
            .field("guarantees", guarantees)
            .finish()
    }
}
