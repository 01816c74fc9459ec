use std::{
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tenure_core::{Leader, Token};
use tenure_dialects::{
    mysql::{
        fence::{self, Offer, Verdict},
        leader::{self, Kind},
    },
    sql::{Conversation, Step},
};
use tenure_store::{
    Admitting, ConnectError, FenceError, Fences, Guarantees, Leaders, LockName, Looking,
    Proclaiming, Shown, StoreError, Tenancy, Unanswered, until_committed,
};
use tokio::{
    spawn,
    sync::Mutex as AsyncMutex,
    time::{sleep, timeout},
};

use crate::{
    address::Address,
    failure::not_reconnected,
    session::{PATIENCE, Session, opened_within},
};

/// How many connections there are at most, and how many statements in line at each make another one
/// worth while: a connection executes one at a time.
const MOST: usize = 4;
const CROWD: usize = 4;

/// The longest value that a leader may show, in bytes. Its statement is to fit into a packet of 1 MiB, which the
/// client library sends at most: a longer one would end the connection.
const VALUE_MAX: usize = 1_000_000;

/// The way to the tables: a few connections, opened when they are needed, with these statements
/// prepared.
pub(crate) struct Link {
    address: Address,
    /// Of the locks that decide who leads.
    kind: Kind,
    statements: &'static [&'static str],
    /// Connections are opened one at a time: whoever waits may find room in the one before.
    opening: Arc<AsyncMutex<()>>,
    sessions: Arc<Mutex<Vec<Arc<Session>>>>,
}

impl Link {
    pub(crate) fn new(address: Address, kind: Kind, statements: &'static [&'static str]) -> Self {
        let (opening, sessions) = (Arc::default(), Arc::default());
        Self { address, kind, statements, opening, sessions }
    }

    /// Opens the first connection, and returns the guarantees of its server.
    pub(crate) async fn connect(&self) -> Result<Guarantees, ConnectError> {
        let session = Session::open(&self.address, Tenancy::Term, self.statements, || {}).await?;
        let guarantees = session.guarantees.clone();
        self.sessions().push(Arc::new(session));
        Ok(guarantees)
    }

    /// Has a whole conversation.
    pub(crate) async fn converse<'a, C: Conversation<'a>>(
        &self,
        asked: (C, Step<'a, C::Reply>),
        time_left: Option<Duration>,
    ) -> Result<C::Reply, StoreError> {
        let session = self.session(time_left).await?;
        let unanswered = Unanswered::new(time_left.unwrap_or(PATIENCE), || session.close());
        let reply = session.converse(asked).await;
        unanswered.over();
        reply
    }

    /// The same, for what no machine waits for.
    pub(crate) async fn patiently<'a, C: Conversation<'a>>(
        &self,
        asked: (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        let answered = timeout(PATIENCE, self.converse(asked, Some(PATIENCE))).await;
        answered.unwrap_or_else(|_| {
            let address = &self.address;
            Err(StoreError::unknown(format!("{address}: no answer within {PATIENCE:?}")))
        })
    }

    async fn offer(&self, asked: (Offer, Step<'_, Verdict>)) -> Result<(), FenceError> {
        Ok(self.patiently(asked).await??)
    }

    /// A connection that was whole when last heard of.
    ///
    /// # Errors
    ///
    /// Whatever was to be sent in it has not been sent.
    async fn session(&self, time_left: Option<Duration>) -> Result<Arc<Session>, StoreError> {
        if let Some(session) = self.with_room() {
            return Ok(session);
        }
        let opened = opened_within(&self.address, time_left, self.opened()).await;
        // A server that gives no other connection is still there by those that it gave.
        opened.or_else(|error| self.least_busy().ok_or(error))
    }

    async fn opened(&self) -> Result<Arc<Session>, StoreError> {
        let opening = Arc::clone(&self.opening).lock_owned().await;
        if let Some(session) = self.with_room() {
            return Ok(session);
        }
        // Whoever asks may have less patience than it takes. The next finds it open.
        let (address, statements) = (self.address.clone(), self.statements);
        let sessions = Arc::clone(&self.sessions);
        let opened = spawn(async move {
            let opened = async {
                let opened = Session::open(&address, Tenancy::Term, statements, || {}).await;
                opened.map_err(|error| not_reconnected(&address, error))
            };
            let session = Arc::new(opened_within(&address, None, opened).await?);
            locked(&sessions).push(Arc::clone(&session));
            drop(opening);
            Ok(session)
        });
        opened.await.unwrap_or_else(|_| Err(StoreError::not_sent("the runtime ends")))
    }

    fn with_room(&self) -> Option<Arc<Session>> {
        let session = self.least_busy()?;
        let full = self.sessions().len() >= MOST;
        (full || session.pending() < CROWD).then_some(session)
    }

    fn least_busy(&self) -> Option<Arc<Session>> {
        let mut sessions = self.sessions();
        sessions.retain(|session| !session.is_broken());
        sessions.iter().min_by_key(|session| session.pending()).map(Arc::clone)
    }

    fn sessions(&self) -> MutexGuard<'_, Vec<Arc<Session>>> {
        locked(&self.sessions)
    }
}

pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Fences for Link {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        Box::pin(until_committed(move || self.offer(fence::install(resource, token)), sleep))
    }
}

impl Leaders for Link {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            if value.len() > VALUE_MAX {
                let words =
                    format!("{}: a leader's value has at most {VALUE_MAX} bytes", self.address);
                return Err(StoreError::refused(words));
            }
            let asked = leader::proclaim(self.kind, lock.as_bytes(), leader, value);
            self.patiently(asked).await?.then_some(()).ok_or_else(StoreError::deposed)
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> Looking<'a> {
        Box::pin(self.patiently(leader::look(self.kind, lock.as_bytes(), Shown::new)))
    }
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Link")
            .field("address", &self.address)
            .field("connections", &self.sessions().len())
            .finish_non_exhaustive()
    }
}
