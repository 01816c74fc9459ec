//! Sends the dialect's operations in one ZooKeeper session, and tracks that session's state.

use std::{
    fmt, iter,
    pin::Pin,
    sync::{
        Mutex, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::FutureExt as _;
use tenure_core::Instant;
use tenure_dialects::zookeeper::{ErrorCode, HeartbeatTracker, Layout, Operation, Session, Stat};
use tenure_store::StoreError;
use tenure_support::locked;
use tokio::time::timeout;
use zookeeper_client::{
    Acls, Client, CreateMode, Error, MultiWriteError, OneshotWatcher, SessionState, StateWatcher,
};

use crate::{
    address::Address,
    clock::now,
    failure::{code, not_resumed},
    nested::without_nested_locks,
    reach::Opened,
};

/// The version that matches any node.
pub(crate) const ANY_VERSION: i32 = -1;

/// The client of one session, and the times at which the server last answered it.
pub(crate) struct Connection {
    clients: Clients,
    /// A watcher from when the session was opened. Only its clones are polled, so they report any
    /// change of state since then.
    changes: StateWatcher,
    /// Whether the session was declared over, so that no further login will be tried.
    is_abandoned: AtomicBool,
    /// The servers' address, for errors.
    server: String,
    acls: Acls<'static>,
    /// The data of queue entries, which identifies this process to an operator.
    label: Vec<u8>,
    heartbeats: Mutex<HeartbeatTracker>,
}

/// A client of the session, and the one that replaced it after a refused login. The old ones are
/// kept, because pending responses borrow them.
struct Clients {
    client: Client,
    next: OnceLock<Box<Self>>,
}

impl Clients {
    const fn of(client: Client) -> Self {
        Self { client, next: OnceLock::new() }
    }

    fn latest(&self) -> &Self {
        iter::successors(Some(self), |it| it.next.get().map(Box::as_ref)).last().unwrap_or(self)
    }
}

/// The server's response to an operation.
#[derive(Debug)]
pub(crate) enum Response {
    Created { number: i32, stat: Stat, as_of: Option<Instant> },
    Children(Vec<String>),
    Exists(Option<Stat>),
    Watched(Option<Stat>, OneshotWatcher),
    Checked { as_of: Option<Instant> },
    Done,
    Refused(ErrorCode),
}

/// The response to an operation that was already sent.
pub(crate) type PendingResponse<'a> =
    Pin<Box<dyn Future<Output = Result<Response, Error>> + Send + 'a>>;

impl Connection {
    pub(crate) fn new(opened: Opened, address: &Address, tick: Option<Duration>) -> Self {
        let Opened { client, started, changes } = opened;
        Self {
            clients: Clients::of(client),
            changes,
            is_abandoned: AtomicBool::new(false),
            server: address.to_string(),
            acls: address.acls,
            // A latch's node holds the leader's value instead.
            label: if address.layout == Layout::Latch { Vec::new() } else { label() },
            heartbeats: Mutex::new(HeartbeatTracker::new(started, tick)),
        }
    }

    pub(crate) fn session(&self) -> Session {
        Session {
            id: self.clients.client.session_id().0,
            term: self.clients.client.session_timeout(),
        }
    }

    pub(crate) fn client(&self) -> &Client {
        &self.clients.latest().client
    }

    /// Continues the session with `client`. Only one task may call this.
    pub(crate) fn replace_client(&self, client: Client) {
        self.clients.latest().next.get_or_init(|| Box::new(Clients::of(client)));
    }

    /// Declares the session over, although the servers may still know it.
    pub(crate) fn abandon(&self) {
        self.is_abandoned.store(true, Ordering::SeqCst);
    }

    pub(crate) const fn acls(&self) -> Acls<'static> {
        self.acls
    }

    /// Returns the data that queue entries are created with.
    pub(crate) fn label(&self) -> &[u8] {
        &self.label
    }

    pub(crate) fn server(&self) -> &str {
        &self.server
    }

    pub(crate) fn is_over(&self) -> bool {
        let state = self.client().state();
        let has_ended = state.is_terminated() && state != SessionState::AuthFailed;
        has_ended || self.is_abandoned.load(Ordering::SeqCst)
    }

    /// Returns whether the session still has its first connection.
    ///
    /// Each reconnect negotiates the timeout again, but the library keeps reporting the first one.
    /// So only such a session is known to have the TTL that [`session`](Self::session) returns.
    pub(crate) fn is_first(&self) -> bool {
        let has_changed = self.changes.clone().changed().now_or_never().is_some();
        !has_changed && self.changes.peek_state() == SessionState::SyncConnected
    }

    /// Waits until the client has given up, and returns why.
    pub(crate) async fn terminated(&self) -> SessionState {
        wait_for(self.client(), SessionState::is_terminated).await
    }

    /// Waits until the session has a connection, or is over.
    ///
    /// # Errors
    ///
    /// It did not connect in time, or its login was refused. The request was not sent.
    pub(crate) async fn ready(&self, limit: Duration) -> Result<(), StoreError> {
        let settled = |state| state != SessionState::Disconnected;
        let client = self.client();
        let mut state = client.state();
        if !settled(state) {
            state = timeout(limit, wait_for(client, settled)).await.map_err(|_| {
                StoreError::not_sent(format!("{}: no connection within {limit:?}", self.server))
            })?;
        }
        if state == SessionState::AuthFailed && !self.is_over() {
            return Err(not_resumed(&self.server));
        }
        Ok(())
    }

    /// Queues an operation before it returns, so operations execute in the order of the calls.
    pub(crate) fn send<'a>(&'a self, operation: &'a Operation) -> PendingResponse<'a> {
        let path = operation.path();
        match operation {
            Operation::Create(_) => {
                let (sent, as_of) = self.about_to_write();
                let options = CreateMode::EphemeralSequential.with_acls(self.acls);
                let created = self.client().create(path, &self.label, &options);
                self.answered(sent, async move {
                    let (stat, sequence) = created.await?;
                    let number = i32::try_from(sequence.into_i64()).unwrap_or(i32::MIN);
                    Ok(Response::Created { number, stat: convert_stat(&stat), as_of })
                })
            }
            // This takes several requests, but no other operation depends on their order.
            Operation::MakeFolder(_) => self.answered(now(), async move {
                let options = CreateMode::Container.with_acls(self.acls);
                self.client().mkdir(path, &options).await.map(|()| Response::Done)
            }),
            Operation::List(_) => {
                let listed = self.client().list_children(path);
                self.answered(now(), async move { self.queue(path, listed.await?).await })
            }
            Operation::SyncAndList(_) => {
                let synced = self.client().sync(path);
                let listed = self.client().list_children(path);
                self.answered(now(), async move {
                    synced.await?;
                    self.queue(path, listed.await?).await
                })
            }
            Operation::Look(_) => {
                let checked = self.client().check_stat(path);
                self.answered(now(), async move {
                    Ok(Response::Exists(checked.await?.map(|stat| convert_stat(&stat))))
                })
            }
            Operation::Watch(_) => {
                let watched = self.client().check_and_watch_stat(path);
                self.answered(now(), async move {
                    let (stat, watcher) = watched.await?;
                    Ok(Response::Watched(stat.map(|stat| convert_stat(&stat)), watcher))
                })
            }
            Operation::Delete(_) => {
                let deleted = self.client().delete(path, None);
                self.answered(now(), async move { deleted.await.map(|()| Response::Done) })
            }
            Operation::Check(_) => self.check(&[path]),
        }
    }

    /// Checks that all these nodes exist, in one transaction. It is ordered like
    /// [`send`](Self::send).
    pub(crate) fn check<'a>(&'a self, paths: &[&str]) -> PendingResponse<'a> {
        let mut check = self.client().new_multi_writer();
        let added = paths.iter().try_for_each(|path| check.add_check_version(path, ANY_VERSION));
        let (sent, as_of) = self.about_to_write();
        let checked = check.commit();
        Box::pin(async move {
            added?;
            match checked.await {
                Ok(_) => {
                    self.note_response(sent);
                    Ok(Response::Checked { as_of })
                }
                Err(MultiWriteError::OperationFailed { source, .. }) => {
                    code(&source).map(Response::Refused).ok_or(source)
                }
                Err(error) => Err(error.into()),
            }
        })
    }

    /// Sends a request that proves the session alive.
    pub(crate) async fn heartbeat(&self) {
        let sent = now();
        if self.client().check_stat("/").await.is_ok() {
            self.note_response(sent);
        }
    }

    /// Returns the `children` of a lock's node, without the nodes of nested locks.
    async fn queue(&self, path: &str, children: Vec<String>) -> Result<Response, Error> {
        without_nested_locks(self.client(), path, children).await.map(Response::Children)
    }

    /// Wraps a request that was sent at `sent`. A success is recorded as a heartbeat, and a
    /// server's error becomes [`Response::Refused`].
    fn answered<'a>(
        &'a self,
        sent: Instant,
        answer: impl Future<Output = Result<Response, Error>> + Send + 'a,
    ) -> PendingResponse<'a> {
        Box::pin(async move {
            match answer.await {
                Ok(response) => {
                    self.note_response(sent);
                    Ok(response)
                }
                Err(error) => code(&error).map(Response::Refused).ok_or(error),
            }
        })
    }

    /// Returns the current time, and the TTL's start for a write sent now, if that is earlier.
    fn about_to_write(&self) -> (Instant, Option<Instant>) {
        let sent = now();
        (sent, locked(&self.heartbeats).as_of(sent))
    }

    fn note_response(&self, sent: Instant) {
        locked(&self.heartbeats).answered(sent, now());
    }
}

async fn wait_for(client: &Client, is_wanted: impl Fn(SessionState) -> bool) -> SessionState {
    let mut states = client.state_watcher();
    loop {
        let state = client.state();
        if is_wanted(state) {
            return state;
        }
        states.changed().await;
    }
}

fn convert_stat(stat: &zookeeper_client::Stat) -> Stat {
    Stat { czxid: stat.czxid, ephemeral_owner: stat.ephemeral_owner }
}

/// Returns the host name and process ID.
fn label() -> Vec<u8> {
    #[cfg(unix)]
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    #[cfg(not(unix))]
    let host = std::env::var("COMPUTERNAME").unwrap_or_default();
    format!("{host}:{}", std::process::id()).into_bytes()
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection")
            .field("session", &self.session())
            .field("state", &self.client().state())
            .finish_non_exhaustive()
    }
}
