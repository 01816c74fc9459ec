use std::{any::Any, fmt, sync::Arc, time::Duration};

use tenure_core::{Drift, LeaseConfig, LeaseConfigBuilder, TimeLimit, Token, Wait};
use tenure_store::{Clock, LockName, Requirements, Store, StoreError};
use tracing::Instrument;

use crate::{
    arguments,
    client::Client,
    contention::{Epoch, Mode, Outcomes},
    context::{Contended, Identity, LockContext, Options},
    driver::{Driver, Purpose},
    engine::Usage,
    error::{AcquireError, LockError},
    guard::Guard,
    identify::identify,
    local_queue::Acquire,
    long_wait::{LongWait, WaitWarning},
    request_log::RequestLog,
    warnings,
};

/// A named lock in a store.
///
/// A `Lock` is cheap to clone, and many tasks can use it at once. It is not re-entrant: two
/// acquires in one process exclude each other just as two processes do. With a store from
/// [`connect`](crate::connect) that has no queue, the waiters of a process queue locally, in FIFO
/// order among those with equal settings, and share one attempt at a time.
///
/// [`with`](Self::with) runs work under the lock and then releases it. [`acquire`](Self::acquire)
/// returns a guard instead, for a lease that outlives a scope.
#[doc(alias = "mutex")]
#[derive(Clone)]
pub struct Lock {
    context: Arc<LockContext>,
}

impl Lock {
    /// Creates the lock `name` in `store`, with the defaults of [`LockBuilder`]. The name is any
    /// non-empty sequence of bytes.
    ///
    /// # Errors
    ///
    /// [`LockError::Name`] if the name is empty, and [`LockError::Config`] if the store's clock is
    /// too coarse for the default TTL.
    pub fn new(store: impl Store, name: impl AsRef<[u8]>) -> Result<Self, LockError> {
        Self::builder(store, name).build()
    }

    /// Returns a builder for the lock `name` in `store`, with the default settings.
    pub fn builder(store: impl Store, name: impl AsRef<[u8]>) -> LockBuilder {
        LockBuilder {
            background: store.uses_background_thread(),
            store: shared(store),
            name: name.as_ref().to_vec(),
            config: LeaseConfig::builder().retry_refusals(true),
            required: Requirements::default(),
            grace: None,
            at_most: None,
            options: None,
        }
    }

    /// Acquires the lock, waiting as long as necessary. It also keeps retrying while the store is
    /// unreachable.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel-safe. If the future is dropped, any lease that the store granted in
    /// the meantime is released in the background.
    ///
    /// # Errors
    ///
    /// Any [`AcquireError`] except [`Busy`](AcquireError::Busy).
    ///
    /// # Panics
    ///
    /// Panics outside a tokio runtime with time enabled, unless the store is from
    /// [`connect`](crate::connect).
    pub async fn acquire(&self) -> Result<Guard, AcquireError> {
        self.acquire_while(Wait::Forever, None).await
    }

    /// Acquires the lock if it is free, without waiting for another holder.
    ///
    /// If the store does not answer, the request is retried for at most half the TTL. This method
    /// is cancel-safe, like [`acquire`](Self::acquire).
    ///
    /// # Errors
    ///
    /// [`AcquireError::Busy`] if the lock is held, or any other [`AcquireError`].
    ///
    /// # Panics
    ///
    /// Panics outside a tokio runtime with time enabled, unless the store is from
    /// [`connect`](crate::connect).
    #[doc(alias = "try_lock")]
    pub async fn try_acquire(&self) -> Result<Guard, AcquireError> {
        self.acquire_while(Wait::Once, None).await
    }

    /// Acquires the lock, waiting at most `timeout`.
    ///
    /// With a timeout of zero, it behaves like [`try_acquire`](Self::try_acquire). This method is
    /// cancel-safe, like [`acquire`](Self::acquire).
    ///
    /// If only another waiter's reservation has kept it from a free lock, it ends with one try,
    /// which adds a round trip and at most 1 s.
    ///
    /// # Errors
    ///
    /// [`AcquireError::Busy`] if the lock stays held until the timeout, or any other
    /// [`AcquireError`].
    ///
    /// # Panics
    ///
    /// Panics outside a tokio runtime with time enabled, unless the store is from
    /// [`connect`](crate::connect).
    pub async fn acquire_timeout(&self, timeout: Duration) -> Result<Guard, AcquireError> {
        self.acquire_while(self.wait(Some(timeout)), None).await
    }

    /// Records a token that was seen for this lock elsewhere, so that [`Guard::token_went_back`]
    /// can detect that the store has lost its data.
    pub fn remember(&self, token: Token) {
        self.context.remember(token);
    }

    /// Returns the highest token that this `Lock` and its clones have seen.
    #[must_use]
    pub fn highest_token(&self) -> Option<Token> {
        self.context.highest_token()
    }

    /// Returns the lock's name.
    #[must_use]
    pub fn name(&self) -> &LockName {
        &self.context.name
    }

    /// Returns the effective settings. [`LeaseConfig::worst_case`] gives the resulting warning and
    /// reclaim times.
    #[must_use]
    pub fn config(&self) -> &LeaseConfig {
        &self.context.config
    }

    /// Returns the lock's store, which reports its [`guarantees`](Store::guarantees).
    #[must_use]
    pub fn store(&self) -> &Arc<dyn Store> {
        &self.context.store
    }

    /// Returns a function that reports this lock's obstacle since this call, in any mode:
    /// a holder, a failure, or `None` if the store has not answered. It explains a cancelled wait.
    ///
    /// While the function exists, a wait for an advisory lock begins with a try, like a short one.
    #[doc(hidden)]
    pub fn track_obstacle(
        &self,
    ) -> impl Fn() -> Option<Result<Contended, StoreError>> + Send + Sync + use<> {
        let outcomes = Outcomes::of(&self.context);
        let since = Epoch::begin();
        let tracker = outcomes.track();
        move || {
            let _lives_as_long_as_this_function = &tracker;
            outcomes.last_obstacle(since)
        }
    }

    /// Acquires the lock, or campaigns if there is a `value` to publish.
    pub(crate) async fn acquire_while(
        &self,
        wait: Wait,
        value: Option<Arc<[u8]>>,
    ) -> Result<Guard, AcquireError> {
        let request = RequestLog::begin(&self.context);
        let wait_warning =
            if value.is_some() { WaitWarning::Never } else { WaitWarning::AfterOneTtl };
        let result = self.acquire_lease(wait, value, wait_warning).await;

        if let Some(request) = request {
            request.decided(&result);
            if let Ok(guard) = &result {
                guard.view().report_to(&request);
            }
        }
        result
    }

    /// Like [`acquire_while`](Self::acquire_while), for a caller that logs the request itself.
    pub(crate) async fn acquire_lease(
        &self,
        wait: Wait,
        value: Option<Arc<[u8]>>,
        wait_warning: WaitWarning,
    ) -> Result<Guard, AcquireError> {
        self.check_name()?;
        let long_wait = LongWait::watch(&self.context, wait, wait_warning);
        let span = tracing::debug_span!("acquire", lock = %self.context.name);
        let (driver, token) = match value {
            Some(value) => {
                arguments::check_value(&*self.context.store, &value)
                    .map_err(AcquireError::Failed)?;
                Driver::acquire(&self.context, wait, Purpose::Campaign(value))
                    .instrument(span)
                    .await?
            }
            None => {
                Acquire::start(&self.context, Mode::Plain, wait, false)?
                    .granted()
                    .instrument(span)
                    .await?
            }
        };

        drop(long_wait);

        if self.context.identity().is_some() {
            Box::pin(identify(driver.view())).await;
        }
        driver.view().set_usage(Usage::InUse)?;
        Ok(Guard::new(driver, token))
    }

    /// Fails if the store can never grant this name.
    pub(crate) fn check_name(&self) -> Result<(), AcquireError> {
        arguments::check_name(&*self.context.store, self.name()).map_err(AcquireError::Failed)
    }

    /// Returns the wait that ends after `timeout`, if there is one.
    pub(crate) fn wait(&self, timeout: Option<Duration>) -> Wait {
        let end = timeout.and_then(|timeout| self.context.now().checked_add(timeout));
        end.map_or(Wait::Forever, Wait::Until)
    }

    pub(crate) const fn context(&self) -> &Arc<LockContext> {
        &self.context
    }
}

/// Puts `store` behind an `Arc`, unless it is behind one already.
fn shared(store: impl Store) -> Arc<dyn Store> {
    let any: &dyn Any = &store;
    let client = any.downcast_ref::<Client>();
    let client = client.or_else(|| any.downcast_ref::<Arc<Client>>().map(Arc::as_ref));
    if let Some(client) = client {
        return client.as_store();
    }
    if let Some(shared) = any.downcast_ref::<Arc<dyn Store>>() {
        return Arc::clone(shared);
    }
    Arc::new(store)
}

impl fmt::Debug for Lock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lock")
            .field("name", &self.context.name)
            .field("store", &self.context.store)
            .finish_non_exhaustive()
    }
}

/// A builder for a [`Lock`], created by [`Lock::builder`].
#[must_use = "does nothing until `build`"]
pub struct LockBuilder {
    store: Arc<dyn Store>,
    name: Vec<u8>,
    config: LeaseConfigBuilder,
    required: Requirements,
    grace: Option<Duration>,
    at_most: Option<Duration>,
    background: bool,
    options: Option<Box<Options>>,
}

impl LockBuilder {
    /// Sets the TTL of the lease. The default is 30 s.
    ///
    /// A holder that crashes is replaced after about this long. The TTL can be up to 365 days, and
    /// with the default grace period must be at least about 350 ms. If the store supports only a
    /// range of TTLs, the nearest one is used, and [`Lock::config`] reports it.
    ///
    /// A session lock has no TTL. Its holder checks the session at intervals of a third of this
    /// value.
    #[doc(alias("expiry", "lease_duration"))]
    pub fn ttl(mut self, ttl: Duration) -> Self {
        let (shortest, longest) = self.store.profile().terms;
        let valid = LeaseConfig::MIN_TTL..=LeaseConfig::MAX_TTL;
        let granted = if valid.contains(&ttl) { ttl.clamp(shortest, longest) } else { ttl };
        self.config = self.config.ttl(granted);
        self
    }

    /// Sets the grace period: how long before the deadline [`Guard::stopping`] resolves.
    ///
    /// Allow at least the time that the protected work needs to stop. The default is a tenth of the
    /// TTL, clamped to between 100 ms and 5 s.
    ///
    /// If the server would give a session lock away sooner, and its limit cannot be raised, the
    /// grace period is shortened with a warning in the log. [`Lock::config`] reports the result.
    pub fn grace(mut self, grace: Duration) -> Self {
        self.config = self.config.grace(grace);
        self.grace = Some(grace);
        self
    }

    /// Limits how long each lease is held, counted from its grant, or in a multi-lock from that of
    /// the last member. By default, there is no limit.
    ///
    /// A lease is renewed for as long as its process lives, even if the work hangs. With a limit,
    /// the holder is warned one grace period before it. At the limit, the lease is lost with
    /// [`LossReason::TimeLimit`](crate::LossReason::TimeLimit) and released, whether or not the
    /// work has stopped. Work that blocks is not interrupted, so fence its writes.
    ///
    /// The limit must be longer than the grace period. A default grace period is shortened to half
    /// of the limit if necessary.
    #[doc(alias("max_hold", "time_limit", "lockAtMostFor"))]
    pub fn at_most(mut self, limit: Duration) -> Self {
        self.at_most = Some(limit);
        self
    }

    /// Sets the bound on the difference between the clock rates of this host and the store, which
    /// is the sum of both clocks' errors. The default is 1,000 ppm.
    pub fn drift(mut self, drift: Drift) -> Self {
        self.config = self.config.drift(drift);
        self
    }

    /// Sets the timeout for one request to the store, including any reconnect. The default is a
    /// sixth of the TTL, and at most 5 s.
    ///
    /// RedLock waits half of this time for each server, so the value must be more than twice the
    /// slowest response time.
    #[doc(alias = "request_timeout")]
    pub fn attempt_timeout(mut self, timeout: Duration) -> Self {
        self.config = self.config.attempt_timeout(timeout);
        self
    }

    /// Sets the shortest and the longest interval between a waiter's polls. The defaults are 20 ms
    /// and 1 s.
    ///
    /// A waiter polls sooner if the store reports that the holder's lease expires sooner.
    #[doc(alias("backoff", "poll_interval", "retry_interval"))]
    pub fn poll_pause(mut self, floor: Duration, ceiling: Duration) -> Self {
        self.config = self.config.poll_pause(floor, ceiling);
        self
    }

    /// Requires a minimum guarantee of the store, as in `require(Fencing::Durable)`. By default,
    /// nothing is required.
    ///
    /// [`build`](Self::build) fails if the store's [`Guarantees`](crate::Guarantees) are weaker.
    /// Call this method once for each guarantee that you need.
    pub fn require(mut self, required: impl Into<Requirements>) -> Self {
        self.required = self.required.and(required.into());
        self
    }

    /// Sets a callback that runs whenever the store replies that the lock is held, and when a
    /// waiter starts to wait behind others of its process. By default, there is none.
    ///
    /// A wait of more than a second for one of PostgreSQL's advisory locks may block without such a
    /// reply. The callback then runs after about 100 ms, unless the lock is granted before.
    ///
    /// The callback must not block. With a store from [`connect`](crate::connect) it runs on
    /// Tenure's thread, and otherwise in the waiting task.
    pub fn on_contended(mut self, callback: impl Fn(Contended) + Send + Sync + 'static) -> Self {
        self.options.get_or_insert_default().on_contended = Some(Arc::new(callback));
        self
    }

    /// Sets a callback that runs whenever an acquire or renew request fails, at the store or at one
    /// server of a [quorum](tenure_core::Quorum), and whenever one for a period's record does. By
    /// default, there is none.
    ///
    /// Finding the lock held is not a failure. The callback runs in the task that sent the request,
    /// which may be on Tenure's thread. It must not block, or call a method of a [`Guard`] of this
    /// lock.
    #[doc(alias = "on_error")]
    pub fn on_failure(mut self, callback: impl Fn(&StoreError) + Send + Sync + 'static) -> Self {
        self.options.get_or_insert_default().on_failure = Some(Arc::new(callback));
        self
    }

    /// Like [`on_failure`](Self::on_failure), for each failed request to release a lease that was
    /// granted. The release is retried in the background for one TTL.
    pub fn on_release_failure(
        mut self,
        callback: impl Fn(&StoreError) + Send + Sync + 'static,
    ) -> Self {
        self.options.get_or_insert_default().on_release_failure = Some(Arc::new(callback));
        self
    }

    /// Sets the clock that times leases. The default is [`SystemClock`], which includes suspend.
    ///
    /// A store that takes its own timestamps must read the same clock. Pass it to
    /// `EtcdStore::connect_with` for etcd. ZooKeeper and the fair queue of Redis always read
    /// [`SystemClock`].
    ///
    /// [`SystemClock`]: crate::SystemClock
    pub fn clock(mut self, clock: impl Clock) -> Self {
        let options = self.options.get_or_insert_default();
        options.stateless_clock = (size_of_val(&clock) == 0).then(|| clock.type_id());
        options.clock = Some(Arc::new(clock));
        self
    }

    /// Makes each holder record its host name, process ID, `label` and the time of its grant in the
    /// store, where `tenure status` shows them. By default, only
    /// [some long leases](Self::anonymous) are recorded.
    ///
    /// It costs one more request after each grant, which is awaited for at most the
    /// [`attempt_timeout`](Self::attempt_timeout). If that request fails, or the store cannot keep
    /// the record, the lock is acquired all the same. Once a waiter was cancelled during that
    /// request, the next ones in the local queue do not wait for theirs.
    #[doc(alias("label", "owner", "holder"))]
    pub fn identify(mut self, label: Option<&str>) -> Self {
        let label = label.map(str::to_owned);
        self.options.get_or_insert_default().identity = Some(Identity { label });
        self
    }

    /// Records nothing about the holder in the store. It undoes [`identify`](Self::identify).
    ///
    /// By default, a lease on Redis or in PostgreSQL's lease table records its host name, process ID
    /// and the time of its grant after its first renewal, in the background. A process does so for
    /// at most 64 leases at a time.
    pub fn anonymous(mut self) -> Self {
        let options = self.options.get_or_insert_default();
        options.identity = None;
        options.is_anonymous = true;
        self
    }

    /// Replaces the system's random bytes, so that a simulation with a seed can be repeated.
    ///
    /// Each acquire calls `source` for its nonces and the jitter of its retries. With this and a
    /// [`clock`](Self::clock), a lock on a memory store behaves equally in each run.
    ///
    /// **Use it only in tests.** Two acquires that get the same bytes do not exclude each other, so
    /// give every lock a clone of one generator, or generators with different seeds.
    #[doc(alias("seed", "rng", "turmoil"))]
    pub fn entropy(mut self, source: impl Fn() -> [u8; 16] + Send + Sync + 'static) -> Self {
        self.options.get_or_insert_default().entropy = Some(Arc::new(source));
        self
    }

    /// Validates the settings and creates the lock. Nothing is sent to the store.
    ///
    /// # Errors
    ///
    /// A [`LockError`] if the name is empty, the settings are inconsistent, or the store does not
    /// meet a requirement. The message says what to change.
    pub fn build(mut self) -> Result<Lock, LockError> {
        let name = LockName::new(&self.name).map_err(LockError::Name)?;
        let guarantees = self.store.guarantees();
        guarantees.meet(&self.required).map_err(LockError::Unmet)?;
        // A store from its own constructor has not been through `connect`.
        if !self.store.uses_background_thread() {
            warnings::log(&*self.store);
        }

        let profile = self.store.profile();
        let mut config = self
            .config
            .waiting(profile.waiting)
            .assurance(guarantees.tenancy.into())
            .quantum(profile.quantum);

        if let Some(longest) = profile.max_grace
            && config.build().is_ok_and(|config| config.grace() > longest)
        {
            config = config.grace(longest);
            if let Some(grace) = self.grace {
                let name = name.excerpt();
                tracing::warn!(
                    "the grace period of \"{name}\" is shortened from {grace:?} to {longest:?}, because \
                     the server keeps the session lock of an unreachable holder no longer: use the \
                     lease table for a longer one"
                );
                self.grace = Some(longest);
            }
        }

        if let Some(limit) = self.at_most {
            let without_limit = config.build().map_err(LockError::Config)?;
            let limit = TimeLimit::new(limit, self.grace, &without_limit)
                .map_err(|error| LockError::LimitTooShort { limit, grace: error.grace })?;
            config = config.grace(limit.grace());
            self.options.get_or_insert_default().time_limit = Some(limit);
        }

        let config = config.build().map_err(LockError::Config)?;
        let context = LockContext::new(self.store, name, config, self.background, self.options);
        Ok(Lock { context: Arc::new(context) })
    }

    /// Drives the lock's leases on Tenure's thread, whatever the store is.
    pub(crate) const fn on_background_thread(mut self) -> Self {
        self.background = true;
        self
    }
}

impl fmt::Debug for LockBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LockBuilder")
            .field("name", &self.name.escape_ascii().to_string())
            .field("store", &self.store)
            .field("config", &self.config)
            .field("required", &self.required)
            .finish_non_exhaustive()
    }
}
