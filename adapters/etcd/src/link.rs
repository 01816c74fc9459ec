use std::{
    fmt,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tenure_dialects::etcd::{Bytes, Operation, Status};
use tenure_store::StoreError;
use tokio::{
    spawn,
    sync::Mutex,
    time::{Instant, timeout, timeout_at},
};
use tonic::Streaming;

use crate::{
    address::{Address, Member},
    connection::Connection,
    proto, settings,
    wire::Said,
};

/// How long a request takes at most whose machine sets no limit.
pub(crate) const PATIENCE: Duration = Duration::from_secs(5);

/// A member that takes so long may be down, and the next one is tried as well. To log in takes a tenth of a second.
const SLOW: Duration = Duration::from_millis(250);

/// The way to a cluster: a connection to one member, made when it is first needed, and to the next
/// member when that one broke, was silent or is cut off from the others.
pub(crate) struct Link {
    way: Way,
    /// Whoever finds no connection has one made while the others wait for this.
    slot: Arc<Mutex<Option<Arc<Connection>>>>,
}

/// What it takes to make a connection.
#[derive(Clone)]
struct Way {
    address: Address,
    /// The member to begin with.
    next: Arc<AtomicUsize>,
    pinned: Arc<OnceLock<Pinned>>,
}

/// What the self-check found.
struct Pinned {
    cluster: u64,
    /// For each member of the URL, whether it was seen to belong to `cluster`.
    checked: Vec<bool>,
}

/// When an answer must be there: a little earlier than the machine wants it, so that it hears "not
/// sent" rather than nothing.
pub(crate) fn deadline(time_left: Option<Duration>) -> Instant {
    Instant::now() + time_left.unwrap_or(PATIENCE).mul_f32(0.9)
}

impl Link {
    pub(crate) fn new(address: Address) -> Self {
        Self {
            way: Way { address, next: Arc::default(), pinned: Arc::default() },
            slot: Arc::default(),
        }
    }

    /// Makes later connections to members that were not `checked` prove that they reach `cluster`.
    pub(crate) fn pin(&self, cluster: u64, checked: Vec<bool>) {
        self.way.pinned.get_or_init(|| Pinned { cluster, checked });
    }

    pub(crate) const fn address(&self) -> &Address {
        &self.way.address
    }

    /// Sends one operation, and waits for its answer, an error being one.
    ///
    /// # Errors
    ///
    /// It was not sent, or it is unknown and the connection is not used again.
    pub(crate) async fn ask(
        &self,
        operation: &Operation<'_>,
        deadline: Instant,
    ) -> Result<Said, StoreError> {
        let connection = self.connection(deadline).await?;
        let token = connection.token();
        let said = connection.send(operation, deadline).await?;
        if !said.status().is_some_and(Status::wants_log_in) {
            return Ok(connection.heed(said));
        }
        // It was refused before it was executed, so that it may be sent again.
        let Some(credentials) = &self.address().credentials else { return Ok(said) };
        connection.log_in_again(credentials, token, deadline).await?;
        connection.send(operation, deadline).await
    }

    /// Watches a key: what comes after etcd said that it does.
    ///
    /// # Errors
    ///
    /// The key is not watched.
    pub(crate) async fn watch(
        &self,
        key: &Bytes<'_>,
        deadline: Instant,
    ) -> Result<Streaming<proto::WatchResponse>, StoreError> {
        let connection = self.connection(deadline).await?;
        connection.watch(key, deadline).await
    }

    /// A connection that was whole when last heard of.
    ///
    /// # Errors
    ///
    /// Whatever was to be sent over it has not been sent.
    pub(crate) async fn connection(
        &self,
        deadline: Instant,
    ) -> Result<Arc<Connection>, StoreError> {
        if let Ok(slot) = self.slot.try_lock()
            && let Some(connection) = whole(&slot)
        {
            return Ok(connection);
        }
        // In a box, or every request would be as large as the making of a connection.
        timeout_at(deadline, Box::pin(self.connected())).await.unwrap_or_else(|_| {
            Err(StoreError::not_sent(format!("{}: no connection in time", self.address())))
        })
    }

    async fn connected(&self) -> Result<Arc<Connection>, StoreError> {
        let mut slot = Arc::clone(&self.slot).lock_owned().await;
        if let Some(connection) = whole(&slot) {
            return Ok(connection);
        }
        // Whoever asks may have less patience than it takes. The next finds it made.
        let way = self.way.clone();
        let made = spawn(async move {
            let connection = Arc::new(way.connect().await?);
            *slot = Some(Arc::clone(&connection));
            Ok(connection)
        });
        made.await.unwrap_or_else(|_| Err(StoreError::not_sent("the runtime ends")))
    }
}

impl Way {
    /// Connects to the member whose turn it is, or to one after it.
    async fn connect(&self) -> Result<Connection, StoreError> {
        let members = self.address.members();
        let deadline = Instant::now() + PATIENCE;
        let mut under_way = FuturesUnordered::new();
        let mut failed = StoreError::not_sent("no members are named");
        for left in (0..members.len()).rev() {
            // The next time, whatever comes of it, another member has its turn.
            let turn = self.next.fetch_add(1, Ordering::Relaxed) % members.len();
            let Some(member) = members.get(turn) else { continue };
            under_way.push(self.connect_to(turn, member, deadline));
            let patience = if left > 0 { SLOW } else { PATIENCE };
            while let Ok(Some(made)) = timeout(patience, under_way.next()).await {
                match made {
                    Ok(connection) => return Ok(connection),
                    Err(error) => failed = error,
                }
            }
        }
        Err(failed)
    }

    async fn connect_to(
        &self,
        index: usize,
        member: &Member,
        deadline: Instant,
    ) -> Result<Connection, StoreError> {
        let credentials = self.address.credentials.as_ref();
        let connection = Connection::make(member, credentials, deadline).await?;
        if let Some(Pinned { cluster, checked }) = self.pinned.get()
            && checked.get(index) != Some(&true)
            && settings::read(&connection, deadline).await.cluster() != Some(*cluster)
        {
            return Err(StoreError::not_sent(format!(
                "{member}: not used, because it did not confirm that it belongs to cluster \
                 {cluster:x}; different clusters would each grant the same lock"
            )));
        }
        Ok(connection)
    }
}

fn whole(slot: &Option<Arc<Connection>>) -> Option<Arc<Connection>> {
    slot.as_ref().filter(|connection| !connection.is_broken()).map(Arc::clone)
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Link").field("address", self.address()).finish_non_exhaustive()
    }
}
