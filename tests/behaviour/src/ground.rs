use std::{
    env,
    fmt::Debug,
    future::poll_fn,
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::Poll,
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use tenure::{AcquireError, Basis, Guard, Lock, LockBuilder, LockName, MultiGuard, Store as _};
use tenure_core::{Failure, Nonce, Reply, RequestKind, Token, Waiting};
use tenure_proxy::Proxy;
use tenure_store::{Call, Notices, StoreError};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::{
    other_process::{OtherProcess, Role},
    rig::Rig,
    subject::{Client, Subject},
    traits::Traits,
};

/// Longer than anything takes that is not stuck.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// The longest that every store grants.
pub(crate) const TERM: Duration = Duration::from_secs(60);

/// Long enough to acquire a free lock, and too short for a lease of [`TERM`] to expire.
pub(crate) const SOON: Duration = Duration::from_secs(20);

/// Where a case takes place: a store, and a lock name that no other case uses.
pub(crate) struct Ground {
    rig: Arc<dyn Rig>,
    subject: Subject,
    name: String,
}

impl Ground {
    pub(crate) fn new(rig: Arc<dyn Rig>, subject: Subject, case: &str) -> Self {
        static CASES: AtomicU64 = AtomicU64::new(0);
        let name = format!("{case}-{}", CASES.fetch_add(1, Ordering::Relaxed));
        Self { rig, subject, name }
    }

    pub(crate) const fn traits(&self) -> &Traits {
        &self.subject.traits
    }

    /// A name that is this case's alone.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the store's address, without proxies.
    pub(crate) fn address(&self) -> String {
        self.rig.address(&self.rig.ports())
    }

    /// A client of its own.
    pub(crate) async fn client(&self) -> Result<Client> {
        self.client_at(&self.address()).await
    }

    /// Returns a new client for another address of the store.
    pub(crate) async fn client_at(&self, address: &str) -> Result<Client> {
        self.subject.connect(address).await
    }

    /// A client of its own, with proxies between it and the servers.
    pub(crate) async fn proxied(&self) -> Result<(Client, Proxies)> {
        let (address, proxies) = self.proxied_address().await?;
        Ok((self.subject.connect(&address).await?, proxies))
    }

    /// Starts proxies before the servers, and returns the store's address through them.
    pub(crate) async fn proxied_address(&self) -> Result<(String, Proxies)> {
        let mut proxies = Vec::new();
        for port in self.rig.ports() {
            proxies.push(Proxy::start(port).await?);
        }
        let ports: Vec<u16> = proxies.iter().map(Proxy::port).collect();
        Ok((self.rig.address(&ports), Proxies(proxies)))
    }

    /// The lock of this case, for a client of its own. Its term outlasts the case on a machine that is busy.
    pub(crate) async fn lock(&self) -> Result<Lock> {
        self.lock_of(self.client().await?)
    }

    /// The same, for this client.
    pub(crate) fn lock_of(&self, client: Client) -> Result<Lock> {
        Ok(self.builder(client, self.name()).build()?)
    }

    /// The lock of this case, for a client of its own, with a term whose end can be waited for.
    pub(crate) async fn brief_lock(&self) -> Result<Lock> {
        self.brief_lock_of(self.client().await?)
    }

    /// The same, for this client.
    pub(crate) fn brief_lock_of(&self, client: Client) -> Result<Lock> {
        Ok(self.builder(client, self.name()).ttl(self.traits().term).build()?)
    }

    /// Any lock, with the term of [`lock`](Self::lock).
    pub(crate) fn builder(&self, client: Client, name: impl AsRef<[u8]>) -> LockBuilder {
        let pause = (Duration::from_millis(10), Duration::from_millis(100));
        Lock::builder(client, name).ttl(TERM).poll_pause(pause.0, pause.1)
    }

    /// For how long to hold what is to be held for long, if `cargo xtask soak` says it.
    pub(crate) fn long() -> Duration {
        let seconds = env::var("TENURE_BEHAVIOUR_SECONDS").ok();
        Duration::from_secs(seconds.and_then(|seconds| seconds.parse().ok()).unwrap_or_default())
    }

    /// A process that takes the lock of this case, and holds it until it is killed.
    pub(crate) async fn other_process(&self) -> Result<OtherProcess> {
        self.other(Role::Holder).await
    }

    /// A process that leads the election of this case, with this value, until it is killed.
    pub(crate) async fn other_leader(&self, value: &str) -> Result<OtherProcess> {
        self.other(Role::Leader(value)).await
    }

    /// A process that holds the lock of this case in this role, until it is killed.
    pub(crate) async fn other(&self, role: Role<'_>) -> Result<OtherProcess> {
        OtherProcess::start(&self.subject, &self.address(), self.name(), role).await
    }

    /// The servers, to be harmed: only of a case that asked for its own.
    pub(crate) fn servers(&mut self) -> Result<&mut (dyn Rig + 'static)> {
        Arc::get_mut(&mut self.rig).context("the case shares its servers")
    }

    pub(crate) fn restart_servers(&mut self) -> Result<()> {
        self.servers()?.restart().map_err(anyhow::Error::from_boxed)
    }
}

/// Waits for a turn to load the machine. With more at a time, other cases would miss their TTLs.
pub(crate) async fn heavy_load() -> Result<SemaphorePermit<'static>> {
    static TURNS: Semaphore = Semaphore::const_new(2);
    Ok(TURNS.acquire().await?)
}

/// The proxies between a client and the servers of its store.
pub(crate) struct Proxies(Vec<Proxy>);

impl Proxies {
    /// What the client says gets lost.
    pub(crate) fn swallow(&self, on: bool) {
        self.0.iter().for_each(|proxy| proxy.swallow(on));
    }

    /// Each new connection carries nothing for this long.
    pub(crate) fn stall_new_connections(&self, time: Duration) {
        self.0.iter().for_each(|proxy| proxy.stall_new_connections(time));
    }

    /// Answers wait.
    pub(crate) fn hold(&self, on: bool) {
        self.0.iter().for_each(|proxy| proxy.hold(on));
    }

    /// One request waits, after so many others, and can be overtaken.
    pub(crate) fn detain(&self, after: Option<usize>) {
        self.0.iter().for_each(|proxy| proxy.detain(after));
    }

    /// The next answer of a server from now on, even if it waits.
    pub(crate) fn answered(&self) -> impl Future<Output = Result<()>> {
        within("an answer", self.any(|proxy| Box::pin(proxy.answered())))
    }

    /// How many connections the client has to the server that has most of them.
    pub(crate) fn connections(&self) -> usize {
        self.0.iter().map(Proxy::open_connections).max().unwrap_or_default()
    }

    /// How often the client spoke and was answered.
    pub(crate) fn round_trips(&self) -> usize {
        self.0.iter().map(Proxy::round_trips).sum()
    }

    /// Every connection ends.
    pub(crate) fn cut(&self) {
        self.0.iter().for_each(Proxy::cut);
    }

    /// The next time from now on that a client says something.
    pub(crate) fn heard(&self) -> impl Future<Output = Result<()>> {
        within("somebody to say something", self.any(|proxy| Box::pin(proxy.heard())))
    }

    /// What happens at one of them.
    fn any<'a>(
        &'a self,
        event: fn(&'a Proxy) -> Pin<Box<dyn Future<Output = ()> + 'a>>,
    ) -> impl Future<Output = ()> {
        let mut events: Vec<_> = self.0.iter().map(event).collect();
        poll_fn(move |cx| {
            let any = events.iter_mut().any(|event| event.as_mut().poll(cx).is_ready());
            if any { Poll::Ready(()) } else { Poll::Pending }
        })
    }
}

/// What must come to an end.
pub(crate) async fn within<T>(what: &str, work: impl Future<Output = T>) -> Result<T> {
    let done = tokio::time::timeout(TIMEOUT, work).await;
    done.with_context(|| format!("waited {TIMEOUT:?} for {what}"))
}

/// Polls `work` this often, or until it waits for something that may never come, then drops it, unless
/// it was done.
pub(crate) async fn dropped_after<T>(polls: usize, work: impl Future<Output = T>) -> Option<T> {
    const QUIET: Duration = Duration::from_millis(200);
    let mut work = pin!(work);
    let mut left = polls;
    let polled = poll_fn(|cx| {
        if left == 0 {
            return Poll::Ready(None);
        }
        left -= 1;
        match work.as_mut().poll(cx) {
            Poll::Ready(done) => Poll::Ready(Some(done)),
            // The last poll is not waited for.
            Poll::Pending if left == 0 => Poll::Ready(None),
            Poll::Pending => Poll::Pending,
        }
    });
    tokio::time::timeout(QUIET, polled).await.ok().flatten()
}

/// Acquires, or says why not within [`TIMEOUT`].
pub(crate) async fn take(lock: &Lock) -> Result<Guard> {
    lock.acquire_timeout(TIMEOUT).await.with_context(|| format!("{lock:?} is not to be had"))
}

/// Acquires a lock that nobody has any more. A lease of [`TERM`] that was left behind is still there when this gives
/// up.
pub(crate) async fn take_freed(lock: &Lock) -> Result<Guard> {
    let freed = lock.acquire_timeout(SOON).await;
    let guard = freed.with_context(|| format!("{lock:?} is not free after {SOON:?}"))?;
    let lasts = guard.remaining().is_none_or(|left| left > SOON);
    ensure!(lasts, "a term that is cut to {:?} shows nothing", guard.remaining());
    Ok(guard)
}

/// Gives back, and the store must say so.
pub(crate) async fn give_back(guard: impl Into<MultiGuard>) -> Result<()> {
    let guard = guard.into();
    let session = matches!(guard.held(), Some(Basis::Session { .. }));
    let released = within("the release", guard.release()).await?;
    // A session that does not answer in time is closed instead.
    ensure!(released.confirmed || session, "the release was not confirmed");
    Ok(())
}

/// Nobody gets it who asks while `guard` holds it.
pub(crate) async fn excludes(guard: &Guard, lock: &Lock) -> Result<()> {
    match is_taken(lock).await {
        // It ended before the other was granted.
        Err(_) if guard.held().is_none() => Ok(()),
        answer => answer,
    }
}

/// Checks that `guard` is still held and excludes `lock`. A second holder is never reported as a mere loss.
pub(crate) async fn is_kept(guard: &Guard, lock: &Lock) -> Result<()> {
    if guard.held().is_some() {
        is_taken(lock).await?;
    }
    ensure!(guard.held().is_some(), "lost: {:?}", guard.status().borrow());
    Ok(())
}

/// Somebody else has it, and nobody gets it who asks.
pub(crate) async fn is_taken(lock: &Lock) -> Result<()> {
    is_refused(|| lock.try_acquire()).await
}

/// The store answers `attempt` with "busy".
pub(crate) async fn is_refused<G: Debug, F>(attempt: impl Fn() -> F) -> Result<()>
where
    F: Future<Output = Result<G, AcquireError>>,
{
    match answer_to(attempt).await? {
        None => Ok(()),
        Some(guard) => bail!("one holder too many: {guard:?}"),
    }
}

/// Repeats `attempt` until the store answers it. Returns `None` for "busy".
pub(crate) async fn answer_to<G, F>(attempt: impl Fn() -> F) -> Result<Option<G>>
where
    F: Future<Output = Result<G, AcquireError>>,
{
    let answered = async {
        loop {
            match attempt().await {
                // The machine is busy, or a cluster has just been started.
                Err(AcquireError::Failed(error)) if !is_for_good(&error) => {}
                Err(AcquireError::Busy(_)) => break Ok(None),
                answer => break answer.map(Some),
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    within("an answer", answered).await?.context("a grant or \"busy\" was expected")
}

fn is_for_good(error: &StoreError) -> bool {
    matches!(error.failure(), Failure::Refused { permanent: true, .. })
}

/// A request of a machine that is played by the case.
pub(crate) async fn ask(
    client: &Client,
    name: &str,
    request: RequestKind,
) -> Result<Reply, StoreError> {
    let lock = LockName::new(name).map_err(StoreError::not_sent)?;
    let notices = Notices::new(|_| {});
    let time_left = Some(Duration::from_secs(20));
    let call = Call { lock: &lock, request, time_left, notices: &notices };
    Ok(client.execute(call).await?.reply)
}

/// Asks for the lease as a machine would, and expects it.
pub(crate) async fn granted(ground: &Ground, client: &Client, nonce: Nonce) -> Result<Token> {
    let queueing = client.profile().waiting == Waiting::Queue;
    let request = if queueing {
        RequestKind::Enqueue { nonce, term: TERM }
    } else {
        RequestKind::Acquire { nonce, term: TERM, block: false }
    };
    let mut answer = ask(client, ground.name(), request).await?;
    if matches!(answer, Reply::Enqueued { .. }) {
        answer = ask(client, ground.name(), RequestKind::Claim { nonce, term: TERM }).await?;
    }
    let Reply::Granted { nonce: of, token, .. } = answer else { bail!("{answer:?}") };
    ensure!(of == nonce, "another's grant");
    Ok(token)
}

/// Gives back what was [`granted`].
pub(crate) async fn release(ground: &Ground, client: &Client, nonce: Nonce) -> Result<()> {
    let answer = ask(client, ground.name(), RequestKind::Release { nonce }).await?;
    ensure!(answer == Reply::Released, "{answer:?}");
    Ok(())
}

/// A nonce that no other attempt has.
pub(crate) fn fresh_nonce() -> Nonce {
    static NONCES: AtomicU64 = AtomicU64::new(1);
    let mut bytes = [0x5a; 16];
    let number = NONCES.fetch_add(1, Ordering::Relaxed).to_be_bytes();
    bytes.iter_mut().zip(number).for_each(|(byte, part)| *byte = part);
    let process = std::process::id().to_be_bytes();
    bytes.iter_mut().skip(8).zip(process).for_each(|(byte, part)| *byte = part);
    Nonce::from_bytes(bytes)
}
