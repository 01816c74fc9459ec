use std::{
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure_core::{Reply, RequestKind, Waiting};
use tenure_dialects::mysql::{
    get_lock::{self, Sight},
    leader::Kind,
};
use tenure_store::{
    Call, ConnectError, Executing, Fences, Finding, Guarantees, Inspecting, Inspection, Leaders,
    LockName, Profile, Store, StoreError,
};
use tokio::{spawn, sync::Mutex as AsyncMutex, time::timeout};

use crate::{
    address::Address,
    counters::{Counters, quoted},
    failure::{not_reconnected, unknown_state},
    holder::Holder,
    lease::within_patience,
    link::{Link, locked},
    session::{PATIENCE, Session, opened_within},
};

/// `GET_LOCK` locks with fencing tokens. Clones are cheap.
///
/// Any client that locks the same [`UserLock`](tenure_dialects::mysql::UserLock) name contends for
/// the lock. A lock has no TTL: all clones hold their locks on one connection, and lose them
/// together when it closes.
///
/// Names are server-wide, but tokens are counted in the URL's database. An acquire is refused if
/// another database is seen to count the same name.
#[derive(Clone)]
pub struct MySqlGetLockStore(Arc<Shared>);

struct Shared {
    address: Address,
    guarantees: Guarantees,
    scope: String,
    /// The last one; it may be over.
    holder: Arc<Mutex<Arc<Holder>>>,
    /// Only one is opened at a time.
    opening: Arc<AsyncMutex<()>>,
    /// For what is about no lock of ours.
    link: Link,
}

impl MySqlGetLockStore {
    /// Connects and checks the server's settings.
    ///
    /// The URL is `mysql+getlock://user:password@host:3306/database` or `mariadb+getlock://...`.
    /// The options and requirements are those of
    /// [`MySqlStore::connect`](crate::MySqlStore::connect).
    ///
    /// # Errors
    ///
    /// Those of [`MySqlStore::connect`](crate::MySqlStore::connect), and [`ConnectError::Unsafe`]
    /// for a cluster member or a proxy.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        within_patience(&address, Self::connect_to(address.clone())).await
    }

    async fn connect_to(address: Address) -> Result<Self, ConnectError> {
        let (holder, (guarantees, scope)) = {
            let (session, ended) = Holder::connect(&address).await?;
            let described =
                describe(&address, &session).await.map_err(ConnectError::Unreachable)?;
            (Holder::start(&address, session, ended), described)
        };
        let (holder, opening) = (Arc::new(Mutex::new(Arc::new(holder))), Arc::default());
        let link = Link::new(address.clone(), Kind::GetLock, &[]);
        Ok(Self(Arc::new(Shared { address, guarantees, scope, holder, opening, link })))
    }
}

/// Returns the guarantees and the scope, both with the other counters on the server.
async fn describe(
    address: &Address,
    mut session: &Session,
) -> Result<(Guarantees, String), StoreError> {
    let mut guarantees = session.guarantees.clone();
    let counters = Counters::list(address, &mut session).await?;
    if let Some(other) = counters.find(address, &mut session, None).await? {
        guarantees.findings.push(Finding::new(format!(
            "database {other} also counts GET_LOCK tokens, and GET_LOCK names are server-wide: a \
             name that was used there is refused here; give all clients the same database"
        )));
    }
    let database = quoted(address.database());
    let mut scope = format!("all databases on {address}, with tokens in database {database}");
    if let Some(other) = counters.others.first() {
        scope += &format!(
            "; never use the same lock name with another database, such as {}",
            quoted(other)
        );
    }
    Ok((guarantees, scope))
}

impl Shared {
    async fn execute(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        if let RequestKind::Acquire { .. } = call.request {
            return self.standing_holder(call.time_left).await?.execute(&call).await;
        }
        let holder = self.holder();
        if let RequestKind::Disconnect { .. } = call.request {
            // Less than the machine waits, so that it hears of it.
            let patience = call.time_left.unwrap_or(PATIENCE).mul_f32(0.9);
            if !matches!(timeout(patience, holder.execute(&call)).await, Ok(Ok(_))) {
                holder.close();
            }
            return Ok(Reply::Released);
        }
        if holder.is_over() { Ok(Reply::Gone) } else { holder.execute(&call).await }
    }

    fn holder(&self) -> Arc<Holder> {
        Arc::clone(&locked(&self.holder))
    }

    async fn standing_holder(
        &self,
        time_left: Option<Duration>,
    ) -> Result<Arc<Holder>, StoreError> {
        let holder = self.holder();
        if !holder.is_over() {
            return Ok(holder);
        }
        opened_within(&self.address, time_left, self.opened()).await
    }

    async fn opened(&self) -> Result<Arc<Holder>, StoreError> {
        let opening = Arc::clone(&self.opening).lock_owned().await;
        let holder = self.holder();
        if !holder.is_over() {
            return Ok(holder);
        }
        // Whoever asks may have less patience than it takes. The next finds it open.
        let (address, last) = (self.address.clone(), Arc::clone(&self.holder));
        let opened = spawn(async move {
            let opened = async {
                let connected = Holder::connect(&address).await;
                let (session, ended) =
                    connected.map_err(|error| not_reconnected(&address, error))?;
                Ok(Holder::start(&address, session, ended))
            };
            let holder = Arc::new(opened_within(&address, None, opened).await?);
            *locked(&last) = Arc::clone(&holder);
            drop(opening);
            Ok(holder)
        });
        opened.await.unwrap_or_else(|_| Err(StoreError::not_sent("the runtime ends")))
    }

    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        match self.link.patiently(get_lock::inspect(lock.as_bytes())).await? {
            Sight::Held { token, connection, .. } => Ok(Inspection::Held {
                token,
                remaining: None,
                holder: Some(format!("connection {connection}; see SHOW PROCESSLIST")),
            }),
            Sight::Free => Ok(Inspection::Free),
            _ => Err(unknown_state()),
        }
    }
}

impl Store for MySqlGetLockStore {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Poll, Duration::from_millis(1))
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
        Some(&self.0.link)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(&self.0.link)
    }
}

impl fmt::Debug for MySqlGetLockStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MySqlGetLockStore")
            .field("address", &self.0.address)
            .field("guarantees", &self.0.guarantees)
            .finish_non_exhaustive()
    }
}
