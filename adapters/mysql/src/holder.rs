use std::{
    collections::{HashMap, HashSet, VecDeque},
    time::Duration,
};

use tenure_core::{Failure, Nonce, Promise, Reply, RequestKind, Token};
use tenure_dialects::mysql::{
    UserLock,
    get_lock::{self, Locked},
};
use tenure_dialects::sql::Key;
use tenure_store::{Call, ConnectError, LockName, Notices, StoreError, Tenancy};
use tokio::{
    sync::{mpsc, oneshot},
    task::AbortHandle,
    time::{Instant, timeout},
};

use crate::{
    address::Address,
    converse::Channel as _,
    counters::Counters,
    session::{PATIENCE, Session},
};

/// The connection that locks are held in: for the server, it is their holder.
///
/// It executes one request after the other, each to its end, whether the answer is still waited for or
/// not. So what it holds is always known: the server gives a lock a second time to the connection that
/// has it, and wants it back as often.
pub(crate) struct Holder {
    address: Address,
    orders: mpsc::UnboundedSender<Order>,
    carrier: AbortHandle,
}

struct Order {
    asked: Instant,
    lock: LockName,
    request: RequestKind,
    notices: Notices,
    reply: oneshot::Sender<Result<Reply, StoreError>>,
}

impl Holder {
    /// Opens and checks a connection for locks. The receiver completes when the connection ends.
    pub(crate) async fn connect(
        address: &Address,
    ) -> Result<(Session, oneshot::Receiver<()>), ConnectError> {
        let (end, ended) = oneshot::channel();
        let statements = &get_lock::PINNED_STATEMENTS;
        let session = Session::open(address, Tenancy::Session, statements, || drop(end)).await?;
        // The markers only help other clients, so a server that refuses them is still usable.
        let announced = (&session).query(get_lock::ANNOUNCE.into(), Vec::new()).await;
        announced.map_err(|error| ConnectError::Unreachable(StoreError::not_sent(error)))?;
        Ok((session, ended))
    }

    /// Starts to serve requests on a connection from [`connect`](Self::connect).
    pub(crate) fn start(address: &Address, session: Session, ended: oneshot::Receiver<()>) -> Self {
        let (orders, arrivals) = mpsc::unbounded_channel();
        let carrier = tokio::spawn(carry(session, arrivals, ended)).abort_handle();
        Self { address: address.clone(), orders, carrier }
    }

    pub(crate) async fn execute(&self, call: &Call<'_>) -> Result<Reply, StoreError> {
        let (reply, answer) = oneshot::channel();
        let (lock, notices) = (call.lock.clone(), call.notices.clone());
        let order = Order { asked: Instant::now(), lock, request: call.request, notices, reply };
        let ended = |words| format!("{}: the connection has ended{words}", self.address);
        if self.orders.send(order).is_err() {
            return Err(StoreError::not_sent(ended("")));
        }
        answer.await.unwrap_or_else(|_| Err(StoreError::unknown(ended(" without an answer"))))
    }

    /// Closes the connection now, whatever is under way, and tells everybody who has a lock in it.
    pub(crate) fn close(&self) {
        self.carrier.abort();
    }

    pub(crate) fn is_over(&self) -> bool {
        self.orders.is_closed()
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        self.close();
    }
}

/// Until the connection ends, or nobody can say what it holds, or what it holds is worth nothing.
async fn carry(
    session: Session,
    mut orders: mpsc::UnboundedReceiver<Order>,
    mut ended: oneshot::Receiver<()>,
) {
    let (mut holdings, mut line) = (Holdings::default(), Line::default());
    loop {
        while let Ok(order) = orders.try_recv() {
            line.join(order);
        }
        let Some(order) = line.next() else {
            let order = tokio::select! {
                biased;
                _ = &mut ended => return,
                order = orders.recv() => order,
            };
            let Some(order) = order else { return };
            line.join(order);
            continue;
        };
        // By what the server was told, no statement takes so long.
        let certain = matches!(timeout(PATIENCE, holdings.serve(&session, order)).await, Ok(true));
        if !certain || session.is_broken() {
            return;
        }
    }
}

/// Who waits for a turn. An acquire takes a commit, so whoever has a lock goes before all who want one. Behind a
/// crowd of them its probes would get no answer in time, nor would its disconnect, which then closes the connection
/// for everybody.
#[derive(Default)]
struct Line {
    first: VecDeque<Order>,
    acquires: VecDeque<Order>,
}

impl Line {
    fn join(&mut self, order: Order) {
        if let RequestKind::Acquire { .. } = order.request {
            return self.acquires.push_back(order);
        }
        // Whoever releases what it still waits for wants it no more.
        let own = |acquire: &Order| {
            acquire.request.nonce() == order.request.nonce() && acquire.lock == order.lock
        };
        let given_up = self.acquires.iter().position(own);
        if let Some(acquire) = given_up.and_then(|place| self.acquires.remove(place)) {
            let _ = acquire.reply.send(Err(StoreError::not_sent("it was given up")));
        }
        self.first.push_back(order);
    }

    fn next(&mut self) -> Option<Order> {
        self.first.pop_front().or_else(|| self.acquires.pop_front())
    }
}

/// What the connection has. Whoever has something in it hears of its end.
#[derive(Default)]
struct Holdings {
    held: HashMap<UserLock, Holding>,
    /// Locks that were found to have no counter in another database.
    checked: HashSet<UserLock>,
    /// The server's counter tables, and when the query for them was sent.
    counters: Option<(Instant, Counters)>,
}

/// How many checked locks a connection remembers.
const CHECKED_MAX: usize = 4096;

struct Holding {
    nonce: Nonce,
    token: Token,
    /// The server's number for the connection.
    connection: i64,
    notices: Notices,
}

impl Holdings {
    /// Returns whether it is certain what the connection has after it.
    async fn serve(&mut self, session: &Session, order: Order) -> bool {
        let Order { asked, lock, request, notices, reply } = order;
        let acquires = matches!(request, RequestKind::Acquire { .. });
        if acquires && reply.is_closed() {
            return true;
        }
        // Listing is slow, so acquires that were already waiting share one list.
        if acquires {
            self.counters.take_if(|(listed, _)| *listed <= asked);
        }
        let answer = self.execute(session, &lock, request, &notices).await;
        let certain = !matches!(&answer, Err(error) if error.failure() == Failure::Unknown);
        if reply.send(answer).is_err() && acquires {
            let undo = RequestKind::Release { nonce: request.nonce() };
            return certain && self.execute(session, &lock, undo, &notices).await.is_ok();
        }
        certain
    }

    async fn execute(
        &mut self,
        session: &Session,
        lock: &LockName,
        request: RequestKind,
        notices: &Notices,
    ) -> Result<Reply, StoreError> {
        let (lock, nonce) = (lock.as_bytes(), request.nonce());
        match request {
            RequestKind::Acquire { .. } => self.acquire(session, lock, nonce, notices).await,
            RequestKind::Renew { term, .. } => self.probe(session, lock, nonce, term).await,
            RequestKind::Release { .. } | RequestKind::Disconnect { .. } => {
                self.release(session, lock, nonce).await
            }
            RequestKind::Enqueue { .. }
            | RequestKind::Claim { .. }
            | RequestKind::Watch { .. }
            | RequestKind::Unwatch { .. }
            | _ => Err(StoreError::refused(
                "locks of GET_LOCK have no queue of ours and no watch: set the machine up by the \
                 store's profile",
            )),
        }
    }

    async fn acquire(
        &mut self,
        session: &Session,
        lock: &[u8],
        nonce: Nonce,
        notices: &Notices,
    ) -> Result<Reply, StoreError> {
        if let Some(reply) = self.known(lock, nonce) {
            return Ok(reply);
        }
        if let Some(busy) = session.converse(get_lock::try_lock(lock, session.id)).await? {
            return Ok(busy.reply(nonce));
        }
        if let Err(error) = self.check_counters(session, lock).await {
            if session.converse(get_lock::release(UserLock::of(lock))).await.is_err() {
                session.close();
            }
            return Err(error);
        }
        let locked = session.converse(get_lock::count(lock, session.id)).await?;
        if let Locked::Granted { token, connection, .. } = locked {
            let holding = Holding { nonce, token, connection, notices: notices.clone() };
            self.held.insert(UserLock::of(lock), holding);
        }
        Ok(locked.reply(nonce))
    }

    /// Refuses a lock that another database has counted. The connection holds the lock meanwhile,
    /// so no other client can start a counter for it.
    async fn check_counters(
        &mut self,
        mut session: &Session,
        lock: &[u8],
    ) -> Result<(), StoreError> {
        if self.checked.contains(&UserLock::of(lock)) {
            return Ok(());
        }
        let address = &session.address;
        let listed = match self.counters.take() {
            Some(listed) => listed,
            None => (Instant::now(), Counters::list(address, &mut session).await?),
        };
        let (_, counters) = self.counters.insert(listed);
        if let Some(other) = counters.find(address, &mut session, Some(Key::of(lock))).await? {
            return Err(StoreError::refused(format!(
                "{address}: this lock has a token counter in database {other}, and GET_LOCK names \
                 are server-wide, so a second counter would make its tokens go back: give all \
                 clients of the lock the same database (keep only the tenure_v1_counter row with \
                 the highest token), or use another lock name or the lease table (mysql://)"
            )));
        }
        if self.checked.len() >= CHECKED_MAX {
            self.checked.clear();
        }
        self.checked.insert(UserLock::of(lock));
        Ok(())
    }

    /// What an acquire is answered without asking the server, which would give the lock again.
    fn known(&self, lock: &[u8], nonce: Nonce) -> Option<Reply> {
        let Holding { nonce: holder, token, .. } = self.held.get(&UserLock::of(lock))?;
        Some(if *holder == nonce {
            Reply::Granted { nonce, token: *token, promise: Promise::Session }
        } else {
            Reply::Busy { retry_after: None, holder: Some(*token) }
        })
    }

    async fn probe(
        &mut self,
        session: &Session,
        lock: &[u8],
        nonce: Nonce,
        term: Duration,
    ) -> Result<Reply, StoreError> {
        let lock = UserLock::of(lock);
        let Some(connection) = self.connection(lock, nonce) else { return Ok(Reply::Gone) };
        let probed = session.converse(get_lock::probe(lock, connection, term)).await?;
        if probed == Reply::Gone {
            self.held.remove(&lock);
            session.close();
        }
        Ok(probed)
    }

    async fn release(
        &mut self,
        session: &Session,
        lock: &[u8],
        nonce: Nonce,
    ) -> Result<Reply, StoreError> {
        let lock = UserLock::of(lock);
        if self.connection(lock, nonce).is_none() {
            return Ok(Reply::Gone);
        }
        let released = session.converse(get_lock::release(lock)).await?;
        self.held.remove(&lock);
        Ok(released)
    }

    /// The connection that this attempt has the lock in.
    fn connection(&self, lock: UserLock, nonce: Nonce) -> Option<i64> {
        let holding = self.held.get(&lock).filter(|holding| holding.nonce == nonce)?;
        Some(holding.connection)
    }
}

impl Drop for Holdings {
    fn drop(&mut self) {
        self.held.values().for_each(|holding| holding.notices.session_lost(holding.nonce));
    }
}
