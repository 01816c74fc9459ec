//! An application that acquires, works and releases through the library's public API.

use std::{sync::Arc, time::Duration};

use tenure::{
    AcquireError, Basis, Drift, Holding, Lock, Member, MultiGuard, MultiLock, ReadToken, RwLock,
    Semaphore,
};
use tokio::time::timeout;

use crate::{
    adapter::Adapter,
    host::Host,
    ledger::{Holder, Kind, Part},
    link::Link,
    network::Network,
    report::Seen,
    scenario::{CALM, Company, DRIFT, Mode, ServerKind},
    time::{MILLIS, Micros},
};

/// How often a client must get its lock after the faults have ended, which is at [`CALM`].
const CALM_ROUNDS: u32 = 2;

/// One simulated application.
pub(crate) struct Client {
    adapter: Arc<Adapter>,
    target: Target,
}

/// What a client acquires.
enum Target {
    Reader(RwLock),
    Writer(RwLock),
    /// A plain lock, which does not know about readers.
    Old(Lock),
    Permit(Semaphore),
    Multi(MultiLock),
}

impl Client {
    pub(crate) fn new(network: Network, server: ServerKind) -> Self {
        let adapter = Arc::new(Adapter::new(network, server));
        let members = adapter.network.host.plan.members.iter();
        let mut targets: Vec<_> =
            members.map(|&(name, mode)| Target::new(lock(&adapter, name), mode)).collect();
        let target = match targets.len() {
            1 => targets.remove(0),
            _ => {
                let members = targets.into_iter().map(Target::into_member);
                Target::Multi(MultiLock::new(members).expect("distinct names"))
            }
        };
        Self { adapter, target }
    }

    /// Acquires and holds the target in a loop: until the faults have ended, then for
    /// [`CALM_ROUNDS`] more grants, and then for as long as `keep_running` returns true.
    pub(crate) async fn run(&self, keep_running: impl Fn() -> bool) {
        let host = self.host();
        let mut calm_rounds = 0;
        while calm_rounds < CALM_ROUNDS || keep_running() {
            // Readers that hardly pause would starve a writer without the turnstile.
            let eager =
                matches!(self.target, Target::Reader(_)) || host.plan.company == Company::InCrowd;
            host.idle(if eager { 10 * MILLIS } else { host.plan.term }).await;

            let began = host.time.now();
            let guard = self.acquire(began >= CALM).await;
            host.running().await;
            if let Some(guard) = guard {
                if began >= CALM {
                    calm_rounds += 1;
                }
                self.hold(guard, began).await;
            }
        }
    }

    /// Waits without a limit, tries once, waits with a timeout, or drops the future. It always
    /// waits without a limit if `must_succeed` is true.
    async fn acquire(&self, must_succeed: bool) -> Option<MultiGuard> {
        let host = self.host();
        let limit =
            Duration::from_micros(host.draw(|random| random.between(1, 2 * host.plan.term)));

        // Each of the three limited ways to acquire has a chance of one in six.
        match host.draw(|random| random.between(0, 5)) {
            0 if !must_succeed => self.target.acquire(Some(Duration::ZERO)).await.ok(),
            1 if !must_succeed => self.target.acquire(Some(limit)).await.ok(),
            2 if !must_succeed => timeout(limit, self.target.acquire(None)).await.ok()?.ok(),
            _ => self.target.acquire(None).await.ok(),
        }
    }

    /// Records the guard in the ledger, works under it, and then releases or drops it.
    async fn hold(&self, guard: MultiGuard, began: Micros) {
        let Network { host, world } = &self.adapter.network;
        let Some(until) = self.deadline(&guard) else { return };
        let members = guard.holdings().iter().zip(&host.plan.members);
        let parts =
            members.flat_map(|(holding, &(name, mode))| parts(holding, name, mode)).collect();
        let went_back = guard.holdings().iter().find_map(Holding::token_went_back);

        // Check the guard's tokens and the client's wait, and add the guard to the ledger.
        let index = world.step(|state, acquired| {
            state.report.require(went_back.is_none(), "S36", format_args!("{went_back:?}"));
            if host.plan.company == Company::BesideCrowd {
                state.ledger.check_not_overtaken(began, &mut state.report);
            }
            let multi = host.plan.members.len() > 1;
            let holder = Holder { client: host.id, parts, multi, began, acquired, until };
            state.ledger.acquired(holder, &mut state.report)
        });

        self.work(&guard, index, began, until).await;

        world.step(|state, _| state.ledger.stopped(host.id));
        if host.draw(|random| random.coin()) {
            guard.release().await;
        }
    }

    /// Uses the resource for a while. The work does not stop at a loss, so only fences stop it.
    async fn work(&self, guard: &MultiGuard, index: usize, began: Micros, mut until: Micros) {
        let Network { host, world } = &self.adapter.network;
        let longest = if began < CALM { 2 * host.plan.term } else { host.plan.term / 2 };
        let end = host.time.now() + host.draw(|random| random.between(longest / 8, longest));

        // The first access installs the guard's tokens at the fences, and later ones check them.
        let mut installed = false;
        while host.time.now() < end {
            host.idle(250 * MILLIS).await;
            let result =
                if installed { guard.check_fence().await } else { guard.install_fence().await };
            if result.is_ok() {
                installed = true;
            }

            // Report the guard's current validity to the ledger, which checks it.
            let deadline = self.deadline(guard);
            let paused = host.was_paused_since(began);
            let lost = guard.check().is_err();
            world.step(|state, now| {
                let why = format_args!("a guard says lost: {lost}, valid until {deadline:?}");
                state.report.require(lost == deadline.is_none(), "S39", why);
                state.report.count_if(paused && until < now, Seen::PausedBeyondDeadline);
                until = deadline.unwrap_or_else(|| until.min(now));
                state.ledger.record_validity(index, until, &mut state.report);
                if !paused {
                    state.ledger.check_kept(index, &state.servers, &mut state.report);
                }
            });
        }
    }

    /// Returns the real time until which the guard says that it is valid.
    fn deadline(&self, guard: &MultiGuard) -> Option<Micros> {
        let Basis::Term { until } = guard.held()? else { unreachable!("no server has sessions") };
        Some(self.host().real_time_of(until))
    }

    fn host(&self) -> &Host {
        &self.adapter.network.host
    }
}

impl Target {
    fn new(lock: Lock, mode: Mode) -> Self {
        let target = match mode {
            Mode::Read => RwLock::from_lock(lock).map(Self::Reader),
            Mode::Write => RwLock::from_lock(lock).map(Self::Writer),
            Mode::Old => Ok(Self::Old(lock)),
            Mode::Permit { limit } => Semaphore::from_lock(lock, limit).map(Self::Permit),
        };
        target.expect("a store with a shared mode")
    }

    fn into_member(self) -> Member {
        match self {
            Self::Reader(lock) => lock.reader(),
            Self::Writer(lock) => lock.writer(),
            Self::Old(lock) => lock.into(),
            Self::Permit(semaphore) => semaphore.into(),
            Self::Multi(_) => unreachable!("multi-locks are not nested"),
        }
    }

    async fn acquire(&self, limit: Option<Duration>) -> Result<MultiGuard, AcquireError> {
        Ok(match (self, limit) {
            (Self::Reader(lock), None) => lock.read().await?.into(),
            (Self::Reader(lock), Some(limit)) => lock.read_timeout(limit).await?.into(),
            (Self::Writer(lock), None) => lock.write().await?.into(),
            (Self::Writer(lock), Some(limit)) => lock.write_timeout(limit).await?.into(),
            (Self::Old(lock), None) => lock.acquire().await?.into(),
            (Self::Old(lock), Some(limit)) => lock.acquire_timeout(limit).await?.into(),
            (Self::Permit(semaphore), None) => semaphore.acquire().await?.into(),
            (Self::Permit(semaphore), Some(limit)) => {
                semaphore.acquire_timeout(limit).await?.into()
            }
            (Self::Multi(lock), None) => lock.acquire().await?,
            (Self::Multi(lock), Some(limit)) => lock.acquire_timeout(limit).await?,
        })
    }
}

fn lock(adapter: &Arc<Adapter>, name: &str) -> Lock {
    let host = adapter.network.host.clone();
    let builder = Lock::builder(Link::new(Arc::clone(adapter)), name)
        .ttl(Duration::from_micros(host.plan.term))
        .drift(Drift::from_ppm(DRIFT))
        .poll_pause(Duration::from_millis(50), Duration::from_millis(200))
        .clock(host.clone())
        .entropy(move || host.draw(|random| random.bytes()));
    builder.build().expect("a valid configuration")
}

/// Returns the locks that a member of this mode must hold, with the tokens that its guard reports.
fn parts(holding: &Holding, name: &str, mode: Mode) -> Vec<Part> {
    let part = |name: String, kind, token| Part { name, kind, token };
    let shared = part(name.into(), Kind::Shared, holding.read_token().map(ReadToken::to_grant));
    match mode {
        Mode::Read => vec![shared],
        Mode::Write => vec![part(name.into(), Kind::Exclusive, holding.token())],
        Mode::Old => vec![part(name.into(), Kind::Old, holding.token())],
        Mode::Permit { .. } => {
            let slot = holding.slot().expect("a permit has a slot");
            vec![part(format!("{name}~slot~{slot}"), Kind::Slot, holding.token()), shared]
        }
    }
}
