//! A store for tests, whose requests can be delayed, lost or refused.

use std::{
    fmt, future,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use tenure::{
    Lock, LockBuilder,
    store::{
        Answer, Call, Executing, Failover, Fairness, Fencing, Guarantees, Inspecting, Inspection,
        LockName, Nonce, Notices, Profile, Promise, Renewal, Renewals, Renewing, Reply,
        RequestKind, Store, StoreError, Tenancy, Token, Waiting,
    },
};
use tokio::{sync::Notify, time::Instant};

use crate::time::VirtualClock;

/// A store with one lock, and switches for each kind of failure.
#[derive(Clone)]
pub(crate) struct TestStore {
    profile: Profile,
    guarantees: Guarantees,
    state: Arc<Mutex<State>>,
    /// Wakes the blocking acquires when the lock is released.
    freed: Arc<Notify>,
}

/// How the store treats a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Behaviour {
    /// It executes the request and replies.
    Healthy,
    /// It executes the request, but the reply is lost.
    LosesReplies,
    /// The request is lost.
    LosesRequests,
    /// Only renewals are lost.
    LosesRenewals,
    /// It refuses permanently, with this message.
    Refusing(&'static str),
    /// The request is not sent, and fails with this message.
    Unreachable(&'static str),
    /// It executes the request, but the reply's timestamp comes from a clock other than the lock's.
    OnAnotherClock,
    /// The request's future panics.
    Panicking,
}

struct State {
    behaviour: Behaviour,
    latency: Duration,
    holder: Option<Holder>,
    last_token: u64,
    watchers: Vec<(Nonce, Notices)>,
    requests: Vec<&'static str>,
    in_flight: usize,
}

/// Counts a request as in flight until the driver drops it.
struct InFlight<'a>(&'a TestStore);

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.state().in_flight -= 1;
    }
}

struct Holder {
    nonce: Nonce,
    token: Token,
    until: Instant,
    notices: Notices,
}

impl TestStore {
    /// Creates a store whose waiters poll, and whose leases have a TTL.
    pub(crate) fn new() -> Self {
        Self::with(Waiting::Poll, Tenancy::Term)
    }

    /// Creates a store of the given kind. `Tenancy::Term` means that its leases have a TTL.
    pub(crate) fn with(waiting: Waiting, tenancy: Tenancy) -> Self {
        Self {
            profile: Profile::new(waiting, Duration::from_millis(1)),
            guarantees: Guarantees::new(
                Fencing::LostWithData,
                tenancy,
                Failover::MayLose,
                Fairness::None,
            ),
            state: Arc::new(Mutex::new(State {
                behaviour: Behaviour::Healthy,
                latency: Duration::ZERO,
                holder: None,
                last_token: 0,
                watchers: Vec::new(),
                requests: Vec::new(),
                in_flight: 0,
            })),
            freed: Arc::default(),
        }
    }

    pub(crate) fn with_ttl_range(self, shortest: Duration, longest: Duration) -> Self {
        Self { profile: self.profile.with_ttl_range(shortest, longest), ..self }
    }

    /// Returns a lock with a TTL of 10 s and a grace period of 1 s.
    pub(crate) fn lock(&self, clock: &VirtualClock) -> Lock {
        self.builder(clock).build().unwrap()
    }

    pub(crate) fn builder(&self, clock: &VirtualClock) -> LockBuilder {
        Lock::builder(self.clone(), "lock")
            .ttl(Duration::from_secs(10))
            .grace(Duration::from_secs(1))
            .clock(clock.clone())
    }

    pub(crate) fn set_behaviour(&self, behaviour: Behaviour) {
        self.state().behaviour = behaviour;
    }

    pub(crate) fn set_latency(&self, latency: Duration) {
        self.state().latency = latency;
    }

    /// Erases all data, including the token counter.
    pub(crate) fn flush(&self) {
        let mut state = self.state();
        state.holder = None;
        state.last_token = 0;
    }

    /// Frees the lock, and tells the holder that its session is lost.
    pub(crate) fn end_session(&self) {
        let holder = self.state().holder.take().unwrap();
        holder.notices.session_lost(holder.nonce);
    }

    pub(crate) fn is_free(&self) -> bool {
        self.state().live_holder().is_none()
    }

    pub(crate) fn watchers(&self) -> usize {
        self.state().watchers.len()
    }

    /// Returns the names of the requests so far.
    pub(crate) fn requests(&self) -> Vec<&'static str> {
        self.state().requests.clone()
    }

    /// Returns how many requests the driver is waiting for.
    pub(crate) fn in_flight(&self) -> usize {
        self.state().in_flight
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    async fn answer(&self, call: Call<'_>) -> Result<Answer, StoreError> {
        let latency = {
            let mut state = self.state();
            state.requests.push(name(call.request));
            state.in_flight += 1;
            state.latency
        };
        let _in_flight = InFlight(self);
        if !latency.is_zero() {
            tokio::time::sleep(latency).await;
        }

        let behaviour = self.state().behaviour;
        let is_lost = match behaviour {
            Behaviour::LosesRequests => true,
            Behaviour::LosesRenewals => matches!(call.request, RequestKind::Renew { .. }),
            Behaviour::Healthy | Behaviour::LosesReplies | Behaviour::OnAnotherClock => false,
            Behaviour::Refusing(text) => return Err(StoreError::refused(text)),
            Behaviour::Unreachable(text) => return Err(StoreError::not_sent(text)),
            Behaviour::Panicking => panic!("a bug in the store's client library"),
        };
        if is_lost {
            return future::pending().await;
        }

        let session = self.guarantees.tenancy == Tenancy::Session;
        let blocks = matches!(call.request, RequestKind::Acquire { block: true, .. });
        let reply = loop {
            let freed = self.freed.notified();
            match self.state().execute(call, session) {
                Reply::Busy { .. } if blocks => {}
                reply => break reply,
            }
            freed.await;
        };
        if reply == Reply::Released {
            self.freed.notify_waiters();
        }

        if behaviour == Behaviour::LosesReplies {
            return future::pending().await;
        }
        if behaviour == Behaviour::OnAnotherClock {
            let far_future = tenure::Instant::from_micros(1 << 50);
            return Ok(Answer::shared(reply, far_future));
        }
        Ok(reply.into())
    }
}

impl Store for TestStore {
    fn profile(&self) -> Profile {
        self.profile
    }

    fn guarantees(&self) -> &Guarantees {
        &self.guarantees
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(self.answer(call))
    }

    fn inspect<'a>(&'a self, _: &'a LockName) -> Inspecting<'a> {
        Box::pin(future::ready(Ok(Inspection::Free)))
    }

    /// Only leases with a TTL are renewed in batches, so that the tests cover both ways of
    /// renewing.
    fn renewals(&self) -> Option<Arc<dyn Renewals>> {
        (self.guarantees.tenancy == Tenancy::Term).then(|| Arc::new(self.clone()) as _)
    }
}

/// The renewals run one after another, so one that is late or lost delays the whole batch.
impl Renewals for TestStore {
    fn renew<'a>(&'a self, renewals: &'a [Renewal<'a>], time_left: Duration) -> Renewing<'a> {
        Box::pin(async move {
            let mut answers = Vec::new();
            for &Renewal { lock, nonce, term } in renewals {
                let request = RequestKind::Renew { nonce, term };
                let notices = Notices::new(|_| {});
                let call = Call { lock, request, time_left: Some(time_left), notices: &notices };
                answers.push(self.answer(call).await.map(|answer| answer.reply));
            }
            answers
        })
    }
}

impl fmt::Debug for TestStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestStore").finish_non_exhaustive()
    }
}

impl State {
    fn live_holder(&mut self) -> Option<&mut Holder> {
        if self.holder.as_ref().is_some_and(|holder| holder.until <= Instant::now()) {
            self.holder = None;
        }
        self.holder.as_mut()
    }

    fn execute(&mut self, call: Call<'_>, session: bool) -> Reply {
        match call.request {
            RequestKind::Acquire { nonce, term, .. } => {
                if let Some(holder) = self.live_holder()
                    && holder.nonce != nonce
                {
                    let remaining = holder.until - Instant::now();
                    return Reply::Busy {
                        retry_after: Some(remaining),
                        holder: Some(holder.token),
                    };
                }

                if self.holder.is_none() {
                    self.last_token += 1;
                    self.holder = Some(Holder {
                        nonce,
                        token: Token::new(self.last_token).unwrap(),
                        until: Instant::now() + if session { FOREVER } else { term },
                        notices: call.notices.clone(),
                    });
                }
                let token = Token::new(self.last_token).unwrap();
                let promise = if session { Promise::Session } else { Promise::Term(term) };
                Reply::Granted { nonce, token, promise }
            }
            RequestKind::Renew { nonce, term } => match self.live_holder() {
                Some(holder) if holder.nonce == nonce => {
                    holder.until = Instant::now() + if session { FOREVER } else { term };
                    Reply::Renewed { term }
                }
                _ => Reply::Gone,
            },
            RequestKind::Release { nonce } | RequestKind::Disconnect { nonce } => {
                match self.live_holder() {
                    Some(holder) if holder.nonce == nonce => {
                        self.holder = None;
                        for (_, notices) in &self.watchers {
                            notices.hint();
                        }
                        Reply::Released
                    }
                    _ => Reply::Gone,
                }
            }
            RequestKind::Watch { nonce } => {
                self.watchers.push((nonce, call.notices.clone()));
                Reply::Watching
            }
            RequestKind::Unwatch { nonce } => {
                self.watchers.retain(|(watcher, _)| *watcher != nonce);
                Reply::Released
            }
            other => panic!("not a request for this store: {other:?}"),
        }
    }
}

/// The lifetime of a session lock.
const FOREVER: Duration = Duration::from_secs(1_000_000);

fn name(request: RequestKind) -> &'static str {
    match request {
        RequestKind::Acquire { .. } => "acquire",
        RequestKind::Renew { .. } => "renew",
        RequestKind::Release { .. } => "release",
        RequestKind::Disconnect { .. } => "disconnect",
        RequestKind::Watch { .. } => "watch",
        RequestKind::Unwatch { .. } => "unwatch",
        _ => "other",
    }
}
