//! The store that uses `GET_LOCK`, whose locks last as long as their connection.

use std::{collections::HashSet, time::Duration};

use tenure_core::{Nonce, Reply, RequestKind};
use tenure_dialects::{
    mysql::{
        UserLock,
        get_lock::{self, Observation},
        leader::Kind,
    },
    sql::Key,
};
use tenure_store::{
    ConnectError, ErrorKind, Finding, Guarantees, Inspection, LockName, StoreError, Tenancy,
};
use tenure_support::{
    connecting, delegate_sql_store,
    sql::{
        Channel as _, LockSession, Response, Session, SessionLockBackend, SessionLockStore, run,
        unknown_state,
    },
};
use tokio::time::Instant;

use crate::{
    address::Address,
    counters::{Counters, LIST, quoted},
    database::{Database, open_checked},
};

/// How many locks a connection remembers as having no counter in another database.
const CHECKED_MAX: usize = 4096;

/// `GET_LOCK` locks with fencing tokens. Clones are cheap.
///
/// Any client that locks the same [`UserLock`](tenure_dialects::mysql::UserLock) name contends for
/// the lock. A lock has no TTL: all clones hold their locks on one connection, and lose them
/// together when it closes.
///
/// Names are server-wide, but tokens are counted in the URL's database. An acquire is refused if
/// another database is seen to count the same name.
#[derive(Clone, Debug)]
pub struct MySqlGetLockStore(SessionLockStore<Database>);

delegate_sql_store!(MySqlGetLockStore);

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
        let started = Instant::now();
        let connecting = async {
            let (locks, guarantees, counters) =
                connecting::hedged(|| UserLocks::open(&address, true)).await?;
            let described = describe(&address, &locks.session, guarantees, counters).await;
            Ok((locks, described.map_err(ConnectError::Unreachable)?))
        };
        let (locks, (guarantees, scope)) =
            connecting::within(&address, address.connect_timeout, connecting).await?;
        // On a slow link, open the pool's first connection now. Otherwise the first fence check or
        // status request would time out while it connects.
        let mut first = None;
        if connecting::was_slow(started) {
            let opening = open_checked(&address, Tenancy::Term, &[]);
            let opened = connecting::within(&address, address.connect_timeout, opening).await;
            first = opened.ok().map(|(connection, _)| Session::start(connection));
        }
        let database = Database::new(address, Kind::GetLock, first);
        Ok(Self(SessionLockStore::new(database, locks, guarantees, scope)))
    }
}

/// Returns the guarantees and the description of the scope. Both mention any other database on the
/// server that has token counters.
async fn describe(
    address: &Address,
    session: &Session,
    mut guarantees: Guarantees,
    counters: Option<Counters>,
) -> Result<(Guarantees, String), StoreError> {
    let channel = &mut session.channel(None);
    let counters = match counters {
        Some(counters) => counters,
        None => Counters::list(channel).await?,
    };
    if let Some(other) = counters.find(channel, None).await? {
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

impl SessionLockBackend for Database {
    type Session = UserLocks;

    const ELECTIONS: bool = true;

    fn connect_timeout(&self) -> Duration {
        self.pool.connector().address.connect_timeout
    }

    async fn open(&self) -> Result<UserLocks, ConnectError> {
        Ok(UserLocks::open(&self.pool.connector().address, false).await?.0)
    }

    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        match self.pool.run(get_lock::inspect(lock.as_bytes()), None).await? {
            Observation::Held { token, connection, .. } => Ok(Inspection::Held {
                token,
                remaining: None,
                holder: Some(format!("connection {connection}; see SHOW PROCESSLIST")),
            }),
            Observation::Free => Ok(Inspection::Free),
            _ => Err(unknown_state()),
        }
    }
}

/// The connection that holds the locks.
pub(crate) struct UserLocks {
    session: Session,
    /// The connection ID from the handshake.
    id: u32,
    /// Locks that were found to have no counter in another database.
    checked: HashSet<UserLock>,
    /// The server's counter tables, and when the query for them was sent.
    counters: Option<(Instant, Counters)>,
}

impl UserLocks {
    /// Opens the connection. With `list_counters`, it also returns the counter tables, unless their
    /// query has failed.
    async fn open(
        address: &Address,
        list_counters: bool,
    ) -> Result<(Self, Guarantees, Option<Counters>), ConnectError> {
        let (mut connection, guarantees) =
            open_checked(address, Tenancy::Session, &get_lock::PINNED_STATEMENTS).await?;
        let listed = connection.set_up_for_locks(list_counters.then_some(LIST)).await?;
        let id = connection.conn.id();
        let session = Session::start_for_locks(connection);
        let locks = Self { session, id, checked: HashSet::new(), counters: None };
        Ok((locks, guarantees, listed.and_then(Counters::from_rows)))
    }

    /// Refuses a lock that another database has counted. The connection holds the lock meanwhile,
    /// so no other client can start a counter for it.
    async fn check_counters(&mut self, lock: &[u8], queued: Instant) -> Result<(), StoreError> {
        if self.checked.contains(&UserLock::of(lock)) {
            return Ok(());
        }
        let channel = &mut self.session.channel(None);
        // Listing is slow, so acquires that were already waiting share one list.
        let listed = match self.counters.take().filter(|(listed, _)| *listed > queued) {
            Some(listed) => listed,
            None => (Instant::now(), Counters::list(channel).await?),
        };
        let (_, counters) = self.counters.insert(listed);
        if let Some(other) = counters.find(channel, Some(Key::of(lock))).await? {
            let error = StoreError::refused(format!(
                "{channel}: this lock has a token counter in database {other}, and GET_LOCK names \
                 are server-wide, so a second counter would make its tokens go back: give all \
                 clients of the lock the same database (keep only the tenure_v1_counter row with \
                 the highest token), or use another lock name or the lease table (mysql://)"
            ));
            return Err(error.with_kind(ErrorKind::UnsafeSettings));
        }
        if self.checked.len() >= CHECKED_MAX {
            self.checked.clear();
        }
        self.checked.insert(UserLock::of(lock));
        Ok(())
    }
}

impl LockSession for UserLocks {
    /// `GET_LOCK` grants a lock again to the connection that holds it.
    const DETECTS_REENTRY: bool = false;

    fn session(&self) -> &Session {
        &self.session
    }

    async fn acquire(
        &mut self,
        lock: &LockName,
        request: RequestKind,
        queued: Instant,
    ) -> Result<Reply, StoreError> {
        let name = lock.as_bytes();
        let nonce = request.nonce();
        let busy = run(&mut self.session.channel(None), get_lock::try_lock(name, self.id)).await?;
        if let Some(busy) = busy {
            return Ok(busy.reply(nonce));
        }
        if let Err(error) = self.check_counters(name, queued).await {
            if self.release(lock, nonce).await.is_err() {
                self.session.close();
            }
            return Err(error);
        }
        let locked = run(&mut self.session.channel(None), get_lock::count(name, self.id)).await?;
        Ok(locked.reply(nonce))
    }

    async fn probe(
        &mut self,
        lock: &LockName,
        _: Nonce,
        term: Duration,
    ) -> Result<Reply, StoreError> {
        let probe = get_lock::probe(UserLock::of(lock.as_bytes()), self.id.into(), term);
        run(&mut self.session.channel(None), probe).await
    }

    async fn release(&mut self, lock: &LockName, _: Nonce) -> Result<Reply, StoreError> {
        let release = get_lock::release(UserLock::of(lock.as_bytes()));
        run(&mut self.session.channel(None), release).await
    }

    async fn set_silence_limit(&mut self, limit: Duration) -> Result<(), StoreError> {
        let channel = &mut self.session.channel(None);
        let set = format!("SET SESSION wait_timeout = {}", limit.as_secs());
        match channel.query(set.into(), Vec::new()).await? {
            Response::Error(error) => Err(StoreError::refused(format!(
                "{channel}: cannot fit wait_timeout to the grace period (error {})",
                error.number
            ))),
            Response::Rows(_) | Response::Done { .. } => Ok(()),
        }
    }
}
