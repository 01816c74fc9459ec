//! The fixture that each case receives, and the helpers that the cases share.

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

/// The limit for each wait. Only an operation that is stuck takes longer.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// The longest TTL that every store grants.
pub(crate) const TTL: Duration = Duration::from_secs(60);

/// Long enough to acquire a free lock, and too short for a lease of [`TTL`] to expire.
pub(crate) const SOON: Duration = Duration::from_secs(20);

/// The environment of one case: a store, and a lock name that no other case uses.
pub(crate) struct Fixture {
    rig: Arc<dyn Rig>,
    subject: Subject,
    name: String,
}

impl Fixture {
    pub(crate) fn new(rig: Arc<dyn Rig>, subject: Subject, case: &str) -> Self {
        static CASES: AtomicU64 = AtomicU64::new(0);
        let name = format!("{case}-{}", CASES.fetch_add(1, Ordering::Relaxed));
        Self { rig, subject, name }
    }

    pub(crate) const fn traits(&self) -> &Traits {
        &self.subject.traits
    }

    /// Returns the lock name that only this case uses.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the store's address, without proxies.
    pub(crate) fn address(&self) -> String {
        self.rig.address(&self.rig.ports())
    }

    /// Connects a new client.
    pub(crate) async fn client(&self) -> Result<Client> {
        self.client_at(&self.address()).await
    }

    /// Returns a new client for another address of the store.
    pub(crate) async fn client_at(&self, address: &str) -> Result<Client> {
        self.subject.connect(address).await
    }

    /// Connects a new client through a proxy for each server.
    pub(crate) async fn proxied(&self) -> Result<(Client, Proxies)> {
        let (address, proxies) = self.proxied_address().await?;
        Ok((self.subject.connect(&address).await?, proxies))
    }

    /// Connects a new client, through proxies if the store allows that.
    pub(crate) async fn proxied_if_possible(&self) -> Result<(Client, Option<Proxies>)> {
        if !self.traits().proxied {
            return Ok((self.client().await?, None));
        }
        let (client, proxies) = self.proxied().await?;
        Ok((client, Some(proxies)))
    }

    /// Starts a proxy for each server, and returns the store's address through them.
    pub(crate) async fn proxied_address(&self) -> Result<(String, Proxies)> {
        let mut proxies = Vec::new();
        for port in self.rig.ports() {
            proxies.push(Proxy::start(port).await?);
        }
        let ports: Vec<u16> = proxies.iter().map(Proxy::port).collect();
        Ok((self.rig.address(&ports), Proxies(proxies)))
    }

    /// Returns the case's lock on a new client. Its TTL outlasts the case, even on a busy machine.
    pub(crate) async fn lock(&self) -> Result<Lock> {
        self.lock_of(self.client().await?)
    }

    /// Like [`lock`](Self::lock), on the given client.
    pub(crate) fn lock_of(&self, client: Client) -> Result<Lock> {
        Ok(self.builder(client, self.name()).build()?)
    }

    /// Returns the case's lock on a new client, with a TTL short enough to wait for its expiry.
    pub(crate) async fn short_lock(&self) -> Result<Lock> {
        self.short_lock_of(self.client().await?)
    }

    /// Like [`short_lock`](Self::short_lock), on the given client.
    pub(crate) fn short_lock_of(&self, client: Client) -> Result<Lock> {
        Ok(self.builder(client, self.name()).ttl(self.traits().term).build()?)
    }

    /// Returns a builder for a lock of any name, with the TTL of [`lock`](Self::lock).
    pub(crate) fn builder(&self, client: Client, name: impl AsRef<[u8]>) -> LockBuilder {
        let shortest_pause = Duration::from_millis(10);
        let longest_pause = Duration::from_millis(100);
        Lock::builder(client, name).ttl(TTL).poll_pause(shortest_pause, longest_pause)
    }

    /// Returns how long `cargo xtask soak` wants leases to be held. It is zero in other runs.
    pub(crate) fn soak_time() -> Duration {
        let seconds = env::var("TENURE_BEHAVIOUR_SECONDS").ok();
        Duration::from_secs(seconds.and_then(|seconds| seconds.parse().ok()).unwrap_or_default())
    }

    /// Starts a process that acquires the case's lock, and holds it until it is killed.
    pub(crate) async fn other_process(&self) -> Result<OtherProcess> {
        self.other(Role::Holder).await
    }

    /// Starts a process that leads the case's election with `value`, until it is killed.
    pub(crate) async fn other_leader(&self, value: &str) -> Result<OtherProcess> {
        self.other(Role::Leader(value)).await
    }

    /// Starts a process that holds the case's lock in `role`, until it is killed.
    pub(crate) async fn other(&self, role: Role<'_>) -> Result<OtherProcess> {
        OtherProcess::start(&self.subject, &self.address(), self.name(), role).await
    }

    /// Returns the servers, to kill or suspend them. Fails unless the case has its own servers.
    pub(crate) fn servers(&mut self) -> Result<&mut (dyn Rig + 'static)> {
        Arc::get_mut(&mut self.rig).context("the case shares its servers")
    }

    pub(crate) fn restart_servers(&mut self) -> Result<()> {
        self.servers()?.restart().map_err(anyhow::Error::from_boxed)
    }
}

/// Waits for a permit to load the machine. With more such cases at once, others would miss their
/// TTLs.
pub(crate) async fn heavy_load() -> Result<SemaphorePermit<'static>> {
    static PERMITS: Semaphore = Semaphore::const_new(2);
    Ok(PERMITS.acquire().await?)
}

/// The proxies between a client and the servers of its store.
pub(crate) struct Proxies(Vec<Proxy>);

impl Proxies {
    /// Discards the client's requests while `on` is true.
    pub(crate) fn swallow(&self, on: bool) {
        self.0.iter().for_each(|proxy| proxy.swallow(on));
    }

    /// Forwards nothing during the first `time` of each new connection.
    pub(crate) fn stall_new_connections(&self, time: Duration) {
        self.0.iter().for_each(|proxy| proxy.stall_new_connections(time));
    }

    /// Delays the servers' replies while `on` is true.
    pub(crate) fn hold(&self, on: bool) {
        self.0.iter().for_each(|proxy| proxy.hold(on));
    }

    /// Delays each later reply by `time`, as a distant server does.
    pub(crate) fn delay_replies(&self, time: Duration) {
        self.0.iter().for_each(|proxy| proxy.pause_before_answers(time));
    }

    /// Lets `after` requests pass, then delays one, so that others can overtake it.
    pub(crate) fn detain(&self, after: Option<usize>) {
        self.0.iter().for_each(|proxy| proxy.detain(after));
    }

    /// Waits for the next reply of any server, even one that is delayed.
    pub(crate) fn answered(&self) -> impl Future<Output = Result<()>> {
        within("an answer", self.any(|proxy| Box::pin(proxy.answered())))
    }

    /// Returns the highest number of connections that the client has open to one server.
    pub(crate) fn connections(&self) -> usize {
        self.0.iter().map(Proxy::open_connections).max().unwrap_or_default()
    }

    /// Returns the number of round trips to all servers.
    pub(crate) fn round_trips(&self) -> usize {
        self.0.iter().map(Proxy::round_trips).sum()
    }

    /// Closes every connection.
    pub(crate) fn cut(&self) {
        self.0.iter().for_each(Proxy::cut);
    }

    /// Waits for the client's next request.
    pub(crate) fn heard(&self) -> impl Future<Output = Result<()>> {
        within("a request", self.any(|proxy| Box::pin(proxy.heard())))
    }

    /// Waits until `event` happens at any of the proxies.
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

/// Awaits `work`, and fails after [`TIMEOUT`]. `what` names the awaited event in the error.
pub(crate) async fn within<T>(what: &str, work: impl Future<Output = T>) -> Result<T> {
    let done = tokio::time::timeout(TIMEOUT, work).await;
    done.with_context(|| format!("waited {TIMEOUT:?} for {what}"))
}

/// Polls `work` at most `polls` times and drops it. Returns its result if it finished.
///
/// It is dropped sooner if the polls take too long, as it may wait for something that never comes.
pub(crate) async fn dropped_after<T>(polls: usize, work: impl Future<Output = T>) -> Option<T> {
    const LIMIT: Duration = Duration::from_millis(200);
    let mut work = pin!(work);
    let mut left = polls;
    let polled = poll_fn(|cx| {
        if left == 0 {
            return Poll::Ready(None);
        }
        left -= 1;
        match work.as_mut().poll(cx) {
            Poll::Ready(done) => Poll::Ready(Some(done)),
            // After the last poll, drop it without waiting for a wake-up.
            Poll::Pending if left == 0 => Poll::Ready(None),
            Poll::Pending => Poll::Pending,
        }
    });
    tokio::time::timeout(LIMIT, polled).await.ok().flatten()
}

/// Acquires `lock` within [`TIMEOUT`].
pub(crate) async fn acquire(lock: &Lock) -> Result<Guard> {
    lock.acquire_timeout(TIMEOUT).await.with_context(|| format!("cannot acquire {lock:?}"))
}

/// Acquires a lock that should have been released. Gives up before a leftover lease of [`TTL`]
/// would expire.
pub(crate) async fn acquire_freed(lock: &Lock) -> Result<Guard> {
    let freed = lock.acquire_timeout(SOON).await;
    let guard = freed.with_context(|| format!("{lock:?} is not free after {SOON:?}"))?;
    let is_long_enough = guard.remaining().is_none_or(|left| left > SOON);
    ensure!(is_long_enough, "a TTL of {:?} is too short for this check", guard.remaining());
    Ok(guard)
}

/// Releases `guard`, and checks that the store confirms it.
pub(crate) async fn release(guard: impl Into<MultiGuard>) -> Result<()> {
    let guard = guard.into();
    let session = matches!(guard.held(), Some(Basis::Session { .. }));
    let released = within("the release", guard.release()).await?;
    // A session that does not answer in time is closed instead.
    ensure!(released.confirmed || session, "the release was not confirmed");
    Ok(())
}

/// Checks that `lock` is busy while `guard` is held.
pub(crate) async fn ensure_excludes(guard: &Guard, lock: &Lock) -> Result<()> {
    match ensure_busy(lock).await {
        // The guard's lease ended before the second grant.
        Err(_) if guard.held().is_none() => Ok(()),
        answer => answer,
    }
}

/// Checks that `guard` is still held and excludes `lock`. A second holder is never reported as a
/// mere loss.
pub(crate) async fn ensure_kept(guard: &Guard, lock: &Lock) -> Result<()> {
    if guard.held().is_some() {
        ensure_busy(lock).await?;
    }
    ensure!(guard.held().is_some(), "lost: {:?}", guard.status().borrow());
    Ok(())
}

/// Checks that the store reports `lock` as busy.
pub(crate) async fn ensure_busy(lock: &Lock) -> Result<()> {
    ensure_refused(|| lock.try_acquire()).await
}

/// Checks that the store answers `attempt` with "busy".
pub(crate) async fn ensure_refused<G: Debug, F>(attempt: impl Fn() -> F) -> Result<()>
where
    F: Future<Output = Result<G, AcquireError>>,
{
    match retry_until_answered(attempt).await? {
        None => Ok(()),
        Some(guard) => bail!("one holder too many: {guard:?}"),
    }
}

/// Repeats `attempt` until the store answers it. Returns `None` for "busy".
pub(crate) async fn retry_until_answered<G, F>(attempt: impl Fn() -> F) -> Result<Option<G>>
where
    F: Future<Output = Result<G, AcquireError>>,
{
    let answered = async {
        loop {
            match attempt().await {
                // The machine is busy, or a cluster has just been started.
                Err(AcquireError::Failed(error)) if !is_permanent(&error) => {}
                Err(AcquireError::Busy(_)) => break Ok(None),
                answer => break answer.map(Some),
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    within("an answer", answered).await?.context("a grant or \"busy\" was expected")
}

fn is_permanent(error: &StoreError) -> bool {
    matches!(error.failure(), Failure::Refused { permanent: true, .. })
}

/// Sends one request to the store, as the core's state machine would.
pub(crate) async fn send_raw(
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

/// Acquires the case's lock for `nonce` with raw requests, and returns the grant's token.
pub(crate) async fn acquire_raw(fixture: &Fixture, client: &Client, nonce: Nonce) -> Result<Token> {
    let queueing = client.profile().waiting == Waiting::Queue;
    let request = if queueing {
        RequestKind::Enqueue { nonce, term: TTL }
    } else {
        RequestKind::Acquire { nonce, term: TTL, block: false }
    };
    let mut answer = send_raw(client, fixture.name(), request).await?;
    if matches!(answer, Reply::Enqueued { .. }) {
        answer = send_raw(client, fixture.name(), RequestKind::Claim { nonce, term: TTL }).await?;
    }
    let Reply::Granted { nonce: granted_to, token, .. } = answer else { bail!("{answer:?}") };
    ensure!(granted_to == nonce, "the grant is for another nonce");
    Ok(token)
}

/// Releases a grant of [`acquire_raw`].
pub(crate) async fn release_raw(fixture: &Fixture, client: &Client, nonce: Nonce) -> Result<()> {
    let answer = send_raw(client, fixture.name(), RequestKind::Release { nonce }).await?;
    ensure!(answer == Reply::Released, "{answer:?}");
    Ok(())
}

/// Returns a nonce that no other attempt has: a counter, the process ID, and padding.
pub(crate) fn fresh_nonce() -> Nonce {
    static NONCES: AtomicU64 = AtomicU64::new(1);
    let number = NONCES.fetch_add(1, Ordering::Relaxed);
    let mut bytes = [0x5a; 16];
    bytes[..8].copy_from_slice(&number.to_be_bytes());
    bytes[8..12].copy_from_slice(&std::process::id().to_be_bytes());
    Nonce::from_bytes(bytes)
}
