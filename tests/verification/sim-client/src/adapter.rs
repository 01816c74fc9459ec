//! Executes a client's requests through the dialect of the simulated server.
//!
//! The server is etcd, ZooKeeper, or a lease table (`ServerKind::ReaderList`), whose rows list
//! their readers. On the lease table, this module also checks that writers do not starve (L10). A
//! reader *passes* the turnstile when it reads that the turnstile is free, and only then sends its
//! acquire. It may join while a writer has the turnstile only if it passed before that writer took
//! it.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use futures_util::future::BoxFuture;
use tenure::{LockName, StoreError};
use tenure_core::{Nonce, PermitReply, PermitRequest, Reply, RequestKind};
use tenure_dialects::{
    etcd::{LeaseId, Operation},
    zookeeper::{self, Attempt, Layout, LockPath, Session},
};
use tenure_store::{Answer, Call, Notices};
use tenure_support::locked;
use tokio::time::Instant;

use crate::{
    etcd_client::{Attempts, Mode, Wire},
    network::Network,
    report::Seen,
    scenario::ServerKind,
    servers::etcd::Response,
    time::Micros,
    world::State,
};

/// A timeout that is far longer than a run.
const NO_TIMEOUT: Duration = Duration::from_secs(3_600);

/// One client's connection to the server.
#[derive(Debug)]
pub(crate) struct Adapter {
    pub(crate) network: Network,
    pub(crate) server: ServerKind,
    /// When this client passed a turnstile. Its next lock request takes this value.
    pub(crate) turnstile_passed_at: Mutex<Option<Micros>>,
    /// Each attempt has its own ZooKeeper session, whose requests are executed in order.
    sessions: Mutex<BTreeMap<Nonce, SharedSession>>,
    etcd: Attempts,
}

/// The session of one attempt, and the dialect's state of that attempt.
type SharedSession = Arc<tokio::sync::Mutex<(Session, Attempt)>>;

/// A request, which may outlive its caller.
#[derive(Clone, Debug)]
pub(crate) struct Sent {
    pub(crate) name: String,
    pub(crate) request: RequestKind,
    pub(crate) shared: bool,
    pub(crate) notices: Notices,
    /// When the sender passed the turnstile, or else when it sent the request.
    pub(crate) passed_at: Micros,
    /// The caller owns the only strong reference. Once it has stopped waiting and dropped that
    /// reference, no further operation is sent.
    pub(crate) caller: Weak<()>,
}

impl Adapter {
    pub(crate) fn new(network: Network, server: ServerKind) -> Self {
        let etcd = Attempts::new(network.host.clone());
        Self {
            network,
            server,
            etcd,
            turnstile_passed_at: Mutex::default(),
            sessions: Mutex::default(),
        }
    }

    /// Executes a lock request on this run's server, and logs the reply.
    pub(crate) async fn execute(&self, sent: Sent) -> Result<Answer, StoreError> {
        let reply = match self.server {
            ServerKind::ReaderList => {
                let request = sent.clone();
                self.send_to_table(&sent.name, move |state| {
                    execute_at_table(state, &request).into()
                })
                .await
            }
            ServerKind::Etcd => self.on_etcd(&sent).await,
            ServerKind::ZooKeeper(layout) => {
                self.on_zookeeper(layout, &sent).await.map(Answer::from)
            }
        };

        let client = self.network.host.id;
        let Sent { name, request, shared, .. } = sent;
        let mode = if shared { "shared" } else { "exclusive" };
        let shown = reply.as_ref().ok();
        let world = &self.network.world;
        world.note(format_args!("client {client}: {mode} {name} {request:?}: {shown:?}"));
        reply
    }

    /// Executes a permit request on the lease table, and logs the reply.
    pub(crate) async fn execute_permit(
        &self,
        name: String,
        request: PermitRequest,
    ) -> Result<PermitReply, StoreError> {
        let lock = name.clone();
        let execute =
            move |state: &mut State| state.servers.list.permit(&lock, request, &mut state.report);
        let reply = self.send_to_table(&name, execute).await;

        let client = self.network.host.id;
        let shown = reply.as_ref().ok();
        self.network
            .world
            .note(format_args!("client {client}: permit {name} {request:?}: {shown:?}"));
        reply
    }

    /// Sends a request to the lease table, where it may arrive a second time.
    async fn send_to_table<T>(
        &self,
        name: &str,
        execute: impl Fn(&mut State) -> T + Clone + Send + 'static,
    ) -> Result<T, StoreError> {
        if self.network.draw_fault_occurs() {
            // Execute a duplicate of the request half a TTL later.
            let network = self.network.clone();
            let execute = execute.clone();
            tokio::spawn(async move {
                network.host.time.sleep(network.host.plan.term / 2).await;
                network.world.step(|state, _| {
                    state.report.count(Seen::Duplicate);
                    execute(state);
                });
            });
        }
        self.network.round_trip(name, move |state, _| execute(state)).await
    }

    /// Executes a lock request with the code of the real etcd adapter.
    async fn on_etcd(&self, sent: &Sent) -> Result<Answer, StoreError> {
        let mode = if sent.shared { Mode::Shared } else { Mode::Exclusive };
        let lock = &LockName::new(&sent.name).expect("a name");
        let call = Call { lock, request: sent.request, time_left: None, notices: &sent.notices };
        // A request that the library has dropped must still arrive.
        let deadline = Instant::now() + NO_TIMEOUT;
        self.etcd.execute(&(&self.network, sent), mode, call, deadline).await
    }

    /// Runs the request's ZooKeeper conversation on the session of its attempt.
    async fn on_zookeeper(&self, layout: Layout, sent: &Sent) -> Result<Reply, StoreError> {
        // Lock the attempt's session, which is created for its first request.
        let nonce = sent.request.nonce();
        let term = Duration::from_micros(self.network.host.plan.term);
        let fresh = (Session { id: LeaseId::of(nonce).get(), term }, Attempt::Fresh);
        let shared_session = Arc::clone(
            locked(&self.sessions).entry(nonce).or_insert_with(|| Arc::new(fresh.into())),
        );
        let (session, attempt) = &mut *shared_session.lock().await;

        // An expired session is replaced by one with another ID.
        let expired = |state: &mut State, now| state.servers.zookeeper.is_expired(*session, now);
        if self.network.world.step(expired) {
            session.id -= 1;
        }

        // Send one operation per round trip, until the dialect has a reply.
        let start = if sent.shared { zookeeper::start_shared } else { zookeeper::start };
        let path = LockPath::of(sent.name.as_bytes());
        let (mut conversation, mut step) = start(layout, &path, *session, *attempt, sent.request);
        loop {
            *attempt = conversation.attempt();
            let operation = match step {
                zookeeper::Step::Send(operation) => operation,
                zookeeper::Step::Done(reply) => {
                    return reply.map_err(|error| StoreError::new(error.failure(), error));
                }
            };
            sent.ensure_awaited()?;
            let execute = |state: &mut State, now| {
                let on_answer = |answer: zookeeper::Answer<'_>| conversation.next(answer);
                state.servers.zookeeper.execute(*session, &operation, now, on_answer)
            };
            step = self.network.round_trip(&sent.name, execute).await?;
        }
    }
}

impl Wire for (&Network, &Sent) {
    async fn execute(&self, operations: &[Operation<'_>]) -> Result<Vec<Response>, StoreError> {
        let (network, sent) = self;
        let execute = |state: &mut State, now| state.servers.etcd.execute_all(operations, now);
        let responses = network.round_trip(&sent.name, execute).await?;
        sent.ensure_awaited().map(|()| responses)
    }

    /// This simulation has no wake-ups, so its waiters poll.
    async fn subscribe(&self, _: Vec<u8>) -> Result<BoxFuture<'static, ()>, StoreError> {
        Err(StoreError::not_sent("the server has no watches"))
    }
}

impl Sent {
    /// Fails if the caller has stopped waiting for the reply.
    fn ensure_awaited(&self) -> Result<(), StoreError> {
        self.caller.upgrade().map(drop).ok_or_else(|| StoreError::unknown("the caller gave up"))
    }
}

/// Executes a request at the lease table. A reader that joins behind a turnstile must have passed
/// it before the writer took it (L10).
fn execute_at_table(state: &mut State, sent: &Sent) -> Reply {
    let State { servers, report, .. } = state;
    let Sent { name, request, .. } = sent;
    if !sent.shared {
        return servers.list.exclusive(name, *request, report.now);
    }

    let (reply, joined) = servers.list.shared(name, *request, report);
    let taken = servers.list.held_since(&format!("{name}~turnstile"), report.now);
    if joined && let Some(taken) = taken {
        let why = format_args!("a reader joined {name}, whose turnstile was taken at {taken}");
        report.require(sent.passed_at <= taken, "L10", why);
        report.count(Seen::ReaderPassedEarlier);
    }
    reply
}
