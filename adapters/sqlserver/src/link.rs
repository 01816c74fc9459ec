use std::{
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tenure_core::{Leader, Token};
use tenure_dialects::{
    sql::{Conversation, Step},
    sqlserver::{
        fence::{self, Offer, Verdict},
        leader,
    },
};
use tenure_store::{
    Admitting, FenceError, Fences, Leaders, LockName, Looking, Proclaiming, Shown, StoreError,
    Unanswered, until_committed,
};
use tokio::{spawn, sync::Mutex as AsyncMutex, time::sleep};

use crate::{
    address::Address,
    session::{PATIENCE, Session, opened_within},
};

/// How many connections there are at most, and how many statements in line at each make another one
/// worth while: a connection executes one at a time.
const MOST: usize = 4;
const CROWD: usize = 4;

/// The way to the tables: a few connections, opened when they are needed.
pub(crate) struct Link {
    address: Address,
    /// Connections are opened one at a time: whoever waits may find room in the one before.
    opening: Arc<AsyncMutex<()>>,
    sessions: Arc<Mutex<Vec<Arc<Session>>>>,
}

impl Link {
    pub(crate) fn new(address: Address) -> Self {
        Self { address, opening: Arc::default(), sessions: Arc::default() }
    }

    /// Has a whole conversation.
    pub(crate) async fn converse<'a, C: Conversation<'a>>(
        &self,
        asked: (C, Step<'a, C::Reply>),
        time_left: Option<Duration>,
    ) -> Result<C::Reply, StoreError> {
        let session = self.session(time_left).await?;
        let unanswered = Unanswered::new(time_left.unwrap_or(PATIENCE), || session.close());
        let answer = session.converse(asked, time_left).await;
        unanswered.over();
        answer
    }

    async fn offer(&self, asked: (Offer, Step<'_, Verdict>)) -> Result<(), FenceError> {
        Ok(self.converse(asked, None).await??)
    }

    /// A connection that was whole when last heard of.
    ///
    /// # Errors
    ///
    /// Whatever was to be sent in it has not been sent.
    pub(crate) async fn session(
        &self,
        time_left: Option<Duration>,
    ) -> Result<Arc<Session>, StoreError> {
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
        let (address, sessions) = (self.address.clone(), Arc::clone(&self.sessions));
        let opened = spawn(async move {
            let opened = Session::open(&address, ());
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

/// Of the lease table.
impl Leaders for Link {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            let asked = leader::proclaim(lock.as_bytes(), leader, value);
            self.converse(asked, None).await?.then_some(()).ok_or_else(StoreError::deposed)
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> Looking<'a> {
        Box::pin(self.converse(leader::look(lock.as_bytes(), Shown::new), None))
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
