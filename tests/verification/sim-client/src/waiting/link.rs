//! The `Store` that a simulated process connects to. It behaves like the adapter of the scenario's
//! kind of store, and sends its requests over the simulated network.

use std::{future::ready, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use tenure::{
    Failover, Fairness, Fencing, Grant, Guarantees, HolderInfo, Inspection, LockName, LockStatus,
    Sharing, Store, StoreError, Tenancy, Token,
};
use tenure_core::{
    NodeReply, NodeRequest, Nonce, PermitRequest, Refusal, Reply, RequestKind, Seniority, Waiting,
};
use tenure_store::{
    Admin, AdminFuture, Answer, BreakOutcome, Call, Executing, Inspecting, NodeCall, NodeFuture,
    Nodes, Page, PermitFuture, Permits, Profile, Renewal, Renewals, Renewing,
};
use tenure_support::{
    reservations::{self, Reservable},
    session_wait::{SessionWait, before_timeout},
    timeouts::before_sending,
};
use tokio::time::{Instant, sleep_until};

use super::{
    blocking::{self, Requests},
    network::Network,
    scenario::{CALM, Fault, StoreKind},
    world::{NAME, RunClock, State, Topic, World},
};
use crate::{
    etcd_client::{Attempts, Mode},
    report::Seen,
    servers::quorum::NODES,
};

/// The chance that a reply is late, in a run with [`Fault::LateReplies`].
const LATE_REPLY_PPM: u32 = 150_000;

/// One process's connection to the simulated store.
#[derive(Clone, Debug)]
pub(super) struct Link {
    world: Arc<World>,
    process: usize,
    guarantees: Guarantees,
    mode: Mode,
    etcd: Arc<Attempts>,
}

impl Link {
    pub(super) fn new(world: &Arc<World>, process: usize) -> Self {
        let (fairness, sharing) = match world.scenario.store {
            StoreKind::Polled | StoreKind::Notifying | StoreKind::Blocking => {
                (Fairness::None, Sharing::Turnstile)
            }
            StoreKind::Quorum => (Fairness::None, Sharing::None),
            StoreKind::Queue => (Fairness::Fifo, Sharing::None),
            StoreKind::Etcd => (Fairness::Fifo, Sharing::Queued),
        };
        let blocks = world.scenario.store == StoreKind::Blocking;
        let tenancy = if blocks { Tenancy::Session } else { Tenancy::Term };
        let guarantees = Guarantees::new(Fencing::Durable, tenancy, Failover::Impossible, fairness)
            .with_sharing(sharing);
        let etcd = Arc::new(Attempts::new(RunClock::<0>));
        Self { world: Arc::clone(world), process, guarantees, mode: Mode::Exclusive, etcd }
    }

    fn kind(&self) -> StoreKind {
        self.world.scenario.store
    }

    /// Sends `request`. A fault may delay its reply until `time_left` has passed.
    fn send<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        &self,
        time_left: Option<Duration>,
        request: impl FnOnce(Network) -> F,
    ) -> BoxFuture<'static, T> {
        let delayed_until = match time_left.map(|left| Instant::now() + left) {
            Some(timeout) if self.draw_late_reply() => Some(timeout),
            Some(_) | None => None,
        };
        let request = Network::send(&self.world, self.process, request);

        Box::pin(async move {
            let result = request.await;
            if let Some(timeout) = delayed_until {
                sleep_until(timeout).await;
            }
            result
        })
    }

    /// Decides at random whether a reply is delayed until its request has timed out.
    fn draw_late_reply(&self) -> bool {
        let State { random, report, .. } = &mut *self.world.state();
        let is_late = self.world.scenario.fault == Fault::LateReplies
            && report.now < CALM
            && random.chance(LATE_REPLY_PPM);
        report.count_if(is_late, Seen::ReplyAfterTimeout);
        is_late
    }

    /// Sends a request that the store handles by calling `execute`.
    fn round_trip<T: Send + 'static>(
        &self,
        time_left: Option<Duration>,
        execute: impl FnOnce(&mut State) -> T + Send + 'static,
    ) -> BoxFuture<'static, Result<T, StoreError>> {
        self.send(time_left, |network| async move { network.round_trip(execute).await })
    }

    /// Answers `call`. A long waiter's exclusive request goes through the reservation protocol.
    async fn answer_with_reservations(&self, call: Call<'_>) -> Result<Answer, StoreError> {
        let (Some(seniority), Mode::Exclusive) = (reservations::long_waiter(&call), self.mode)
        else {
            return self.answer(self.mode, call).await;
        };
        let waiters = &self.world.waiters[self.process];
        let topic = Topic::Exclusive(call.lock.to_string());
        reservations::execute(self, waiters, &topic, call, seniority).await
    }

    /// Answers an acquire that blocks. With progress to report, it runs the real adapter's wait.
    async fn wait_for_lock(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let requests = Requests::new(&self.world, self.process, &call);
        match call.notices.wait_progress() {
            Some(progress) => SessionWait::new(&requests, &call, progress).run(ready(())).await,
            None => requests.wait_at_store(call.time_left.map(before_timeout)).await,
        }
    }

    /// Answers `call` in the given mode, as this run's kind of store would.
    async fn answer(&self, mode: Mode, call: Call<'_>) -> Result<Answer, StoreError> {
        let Call { request, time_left, .. } = call;
        let kind = self.kind();
        let name = call.lock.to_string();
        let waiters = &self.world.waiters[self.process];

        // Remember the first process's sessions, which end if a fault closes its store.
        if kind == StoreKind::Blocking && self.process == 0 {
            self.world.state().first_sessions.push((name.clone(), request.nonce()));
        }

        // Choose the topic of this request's wake-ups. etcd's real adapter code handles its own.
        let topic = match (kind, mode) {
            (StoreKind::Etcd, _) => {
                let etcd = Arc::clone(&self.etcd);
                let lock = call.lock.clone();
                let notices = call.notices.clone();
                let send = self.send(time_left, |network| async move {
                    let call = Call { lock: &lock, request, time_left, notices: &notices };
                    etcd.execute(&network, mode, call, Instant::now() + before_sending(time_left))
                        .await
                });
                return send.await;
            }
            (StoreKind::Queue, _) => Topic::Entry(request.nonce()),
            (_, Mode::Exclusive) => Topic::Exclusive(name.clone()),
            (_, Mode::Shared) => Topic::Shared,
        };

        let reply = if let RequestKind::Watch { nonce } = request {
            let reply = self.round_trip(time_left, |_| Reply::Watching).await?;
            waiters.add(&topic, nonce, call.notices).keep();
            reply
        } else if let RequestKind::Unwatch { nonce } = request {
            waiters.remove(&topic, nonce);
            Reply::Released
        } else if let RequestKind::Acquire { block: true, .. } = request {
            self.wait_for_lock(call).await?
        } else if let RequestKind::Disconnect { nonce } = request {
            blocking::disconnect(&self.world, name, nonce, call.notices.grace());
            Reply::Released
        } else if let (RequestKind::Acquire { .. }, Mode::Exclusive) = (request, mode)
            && let Some(waiter) = call.notices.seniority()
        {
            let acquire =
                move |state: &mut State| acquire_unless_reserved(state, &name, request, waiter);
            return self.round_trip(time_left, acquire).await;
        } else {
            self.round_trip(time_left, move |state| execute(state, (kind, mode), &name, request))
                .await?
        };
        Ok(reply.into())
    }
}

fn execute(state: &mut State, store: (StoreKind, Mode), name: &str, request: RequestKind) -> Reply {
    let State { servers, report, .. } = state;
    match store {
        (StoreKind::Blocking, _) => servers.sessions.execute(name, request),
        (StoreKind::Queue, _) => servers.queues.execute(name, request, report.now),
        (_, Mode::Exclusive) => servers.list.exclusive(name, request, report.now),
        (_, Mode::Shared) => servers.list.shared(name, request, report).0,
    }
}

/// Executes an acquire that yields to another waiter's reservation.
fn acquire_unless_reserved(
    state: &mut State,
    name: &str,
    request: RequestKind,
    waiter: Seniority,
) -> Answer {
    let State { servers, report, history, .. } = state;
    let reply = servers.reservations.acquire(&mut servers.list, name, request, waiter, report.now);
    match reply {
        None => {
            history.yields.push(report.now);
            Answer::explained(Reply::Busy { retry_after: None, holder: None }, Refusal::Reserved)
        }
        Some(Reply::Busy { retry_after, holder: Some(token) })
            if name == NAME
                && history.foreign_grants.contains(&token)
                && servers.reservations.belongs_to(name, waiter.id) =>
        {
            Answer::explained(Reply::Busy { retry_after, holder: None }, Refusal::Foreign)
        }
        Some(reply) => reply.into(),
    }
}

impl Reservable for Link {
    fn has_wake_ups(&self, _: &LockName) -> bool {
        self.kind() == StoreKind::Notifying
    }

    async fn send(&self, call: Call<'_>) -> Result<Answer, StoreError> {
        self.answer(Mode::Exclusive, call).await
    }

    async fn cancel(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let world = Arc::clone(&self.world);
        let name = call.lock.to_string();
        let Some(waiter) = call.notices.seniority() else { unreachable!("only a waiter reserves") };
        let cancel = move |state: &mut State| {
            if state.servers.reservations.cancel(&name, waiter.id) {
                world.publish(state, &name);
            }
            Reply::Released
        };
        self.round_trip(call.time_left, cancel).await
    }
}

impl Store for Link {
    fn profile(&self) -> Profile {
        let waiting = match self.kind() {
            StoreKind::Polled | StoreKind::Quorum => Waiting::Poll,
            StoreKind::Notifying => Waiting::PollAndWatch,
            StoreKind::Queue | StoreKind::Etcd => Waiting::Queue,
            StoreKind::Blocking => Waiting::Block,
        };
        let mut profile = Profile::new(waiting, Duration::ZERO);
        profile.reports_wait_progress = self.world.scenario.blocking.reports_progress;
        profile
    }

    fn guarantees(&self) -> &Guarantees {
        &self.guarantees
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        let Call { lock, request, .. } = call;
        let process = self.process;
        let kind = match request {
            RequestKind::Acquire { .. } | RequestKind::Enqueue { .. } => "acquire",
            RequestKind::Claim { .. } | RequestKind::Watch { .. } => "wait",
            RequestKind::Release { .. } => "release",
            RequestKind::Renew { .. } | _ => "other",
        };
        self.world.count_request(&lock.to_string(), kind);

        Box::pin(async move {
            let answer = self.answer_with_reservations(call).await;
            let reply = answer.as_ref().ok().map(|it| it.reply);
            self.world.note(format_args!("process {process}: {lock} {request:?}: {reply:?}"));
            answer
        })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        let name = lock.to_string();
        self.world.count_request(&name, "read");
        self.round_trip(None, move |State { servers, report, .. }| {
            let token = servers.entries(&name, report.now).first().map(|it| it.token);
            match token {
                None => Inspection::Free,
                Some(_) if servers.list.has_readers(&name, report.now) => {
                    Inspection::Shared { readers: vec![Grant::new(token, None)] }
                }
                Some(_) => Inspection::Held { token, remaining: None, holder: None },
            }
        })
    }

    fn nodes(&self) -> Option<&dyn Nodes> {
        (self.kind() == StoreKind::Quorum).then_some(self)
    }

    fn renewals(&self) -> Option<Arc<dyn Renewals>> {
        let has_batches = self.mode == Mode::Exclusive && self.kind() != StoreKind::Blocking;
        has_batches.then(|| Arc::new(self.clone()) as _)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        Some(Arc::new(Self { mode: Mode::Shared, ..self.clone() }))
    }

    fn permits(&self) -> Option<&dyn Permits> {
        (self.kind() == StoreKind::Notifying).then_some(self)
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(self)
    }
}

impl Nodes for Link {
    fn count(&self) -> u8 {
        NODES
    }

    fn ask<'a>(&'a self, call: NodeCall<'a>) -> NodeFuture<'a> {
        let NodeCall { node, request, .. } = call;
        let name = call.lock.to_string();
        let process = self.process;
        if self.world.scenario.fault == Fault::NodeDown(node) {
            return Box::pin(async { Err(StoreError::not_sent("refused")) });
        }
        if self.world.scenario.fault == Fault::NodeTaken(node)
            && matches!(request, NodeRequest::Lock { .. })
        {
            return Box::pin(async { Ok(NodeReply::Busy { retry_after: None, counter: None }) });
        }

        self.round_trip(Some(call.time_left), move |State { servers, report, .. }| {
            let reply = servers.quorum.execute(node, &name, request, report.now);
            report.note(format_args!(
                "process {process}: node {node}: {name} {request:?}: {reply:?}"
            ));
            reply
        })
    }
}

impl Renewals for Link {
    fn renew<'a>(&'a self, batch: &'a [Renewal<'a>], time_left: Duration) -> Renewing<'a> {
        self.world.state().report.count_if(batch.len() > 1, Seen::RenewalsBatched);
        let batch: Vec<_> = batch.iter().map(|it| (it.lock.clone(), it.nonce, it.term)).collect();
        let etcd = Arc::clone(&self.etcd);
        let kind = self.kind();
        self.send(Some(time_left), |network| async move {
            let batch: Vec<_> = batch
                .iter()
                .map(|&(ref lock, nonce, term)| Renewal { lock, nonce, term })
                .collect();
            if kind == StoreKind::Etcd {
                return etcd
                    .renew(&network, &batch, Instant::now() + before_sending(Some(time_left)))
                    .await;
            }
            let replies = network.round_trip(|state| {
                let renew = |&Renewal { lock, nonce, term }| {
                    Ok(execute(
                        state,
                        (kind, Mode::Exclusive),
                        &lock.to_string(),
                        RequestKind::Renew { nonce, term },
                    ))
                };
                batch.iter().map(renew).collect()
            });
            replies.await.unwrap_or_default()
        })
    }
}

impl Permits for Link {
    fn execute_permit<'a>(&'a self, call: Call<'a>, permit: PermitRequest) -> PermitFuture<'a> {
        if let RequestKind::Watch { .. } | RequestKind::Unwatch { .. } = call.request {
            return Box::pin(
                async move { Ok(self.answer(Mode::Shared, call).await?.reply.into()) },
            );
        }
        self.round_trip(call.time_left, move |state| {
            state.servers.list.permit(NAME, permit, &mut state.report)
        })
    }
}

impl Admin for Link {
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        _: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        let label = if lock.as_bytes() == NAME.as_bytes() { info.label.clone() } else { None };
        self.round_trip(None, move |state| {
            if let Some(label) = label {
                state.history.labels.insert(token, label);
            }
        })
    }

    fn status<'a>(&'a self, _: &'a LockName) -> AdminFuture<'a, LockStatus> {
        unreachable!("no caller is an operator")
    }

    fn list<'a>(&'a self, _: &'a [u8], _: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        unreachable!("no caller is an operator")
    }

    fn break_lock<'a>(&'a self, _: &'a LockName, _: Token) -> AdminFuture<'a, BreakOutcome> {
        unreachable!("no caller is an operator")
    }
}
