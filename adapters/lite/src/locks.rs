use alloc::string::String;
use core::{fmt, time::Duration};

use tenure_core::{LeaseConfig, LeaseConfigBuilder, Wait};

use crate::{
    alarm::after,
    call::{Call, Driver},
    config,
    endpoint::Endpoint,
    error::Error,
    guard::Guard,
    host::Host,
    post::Post,
    redis::{Redis, RedisOptions},
    store::Store,
    stream::Connect,
};

/// A client of one store, which holds one lock at a time. Creating it does no I/O.
///
/// It spawns nothing, so a dropped call keeps its lock until the next call or the end of the TTL.
/// That suits one job. Request handlers share a [`Client`](crate::Client) instead.
///
/// Its futures are `Send` if the host, the store and the work are.
pub struct Locks<H, S> {
    driver: Driver<H, S>,
    settings: LeaseConfigBuilder,
}

impl<H: Host, C: Connect> Locks<H, Redis<C>> {
    /// Creates a client of one Redis server.
    ///
    /// ```
    /// use tenure_lite::{Locks, RedisOptions, Tokio, TokioIo};
    ///
    /// let options = RedisOptions::new().login("app".into(), "secret".into());
    /// let locks = Locks::redis(Tokio, options, || async {
    ///     let socket = tokio::net::TcpStream::connect("127.0.0.1:6379").await?;
    ///     socket.set_nodelay(true)?;
    ///     std::io::Result::Ok(TokioIo(socket))
    /// });
    /// ```
    pub fn redis(host: H, options: RedisOptions, connect: C) -> Self {
        let driver = Driver::new(host, Redis::new(options, connect));
        Self { driver, settings: LeaseConfig::builder() }
    }

    /// Replaces the password for later connections.
    pub fn set_password(&mut self, password: impl Into<String>) {
        self.driver.store.set_password(password.into());
    }
}

impl<H: Host, P: Post> Locks<H, Endpoint<P>> {
    /// Creates a client of a lock endpoint.
    pub fn endpoint(host: H, post: P) -> Self {
        let settings = tenure_dialects::endpoint::configure(LeaseConfig::builder());
        Self { driver: Driver::new(host, Endpoint::new(post)), settings }
    }
}

impl<H: Host, S: Store> Locks<H, S> {
    /// Changes the leases' timings, such as the TTL, whose default is 30 s. The lock of a dropped
    /// call is left to expire.
    ///
    /// # Errors
    ///
    /// [`Error::Invalid`], which says what to change.
    pub fn configure(
        mut self,
        change: impl FnOnce(LeaseConfigBuilder) -> LeaseConfigBuilder,
    ) -> Result<Self, Error> {
        self.settings = change(self.settings);
        config::build::<H>(self.settings)?;
        self.driver.reset();
        Ok(self)
    }

    /// Waits for the lock `name`, runs `work` while renewing the lease, and releases it. The wait
    /// continues while the store is unreachable.
    ///
    /// Work that ends before the deadline gives its value, even if the release is not confirmed
    /// within one attempt timeout (at most 5 s by default).
    ///
    /// If an earlier call was dropped or could not release its lock, this one first releases that.
    /// For another name, it gives up after one attempt timeout or half of its own timeout.
    ///
    /// # Errors
    ///
    /// [`Error::Lost`] if the lease ended before the work, which is then dropped. After any other
    /// error, the work has not started.
    pub async fn with<F: Future>(
        &mut self,
        name: &str,
        work: impl FnOnce(Guard<H>) -> F,
    ) -> Result<F::Output, Error> {
        self.run(name, Wait::Forever, work).await
    }

    /// Like [`with`](Self::with), but waits for the lock for at most `timeout`. It does not limit
    /// the work. Withdrawing an unanswered request can take one attempt timeout more.
    ///
    /// If only another waiter's reservation has kept it from a free lock, it ends with one try,
    /// which adds a round trip and at most 1 s.
    ///
    /// # Errors
    ///
    /// Those of `with`, and [`Error::Busy`].
    pub async fn with_timeout<F: Future>(
        &mut self,
        name: &str,
        timeout: Duration,
        work: impl FnOnce(Guard<H>) -> F,
    ) -> Result<F::Output, Error> {
        let until = after(self.driver.host.now(), timeout);
        let wait = if timeout.is_zero() { Wait::Once } else { Wait::Until(until) };
        self.run(name, wait, work).await
    }

    /// Like [`with`](Self::with), but does not wait for another holder. A request without a reply
    /// is repeated for about half of the TTL, because the store may have granted it. Without
    /// replies, the call can therefore take most of a TTL.
    ///
    /// # Errors
    ///
    /// Those of `with`, and [`Error::Busy`].
    pub async fn try_with<F: Future>(
        &mut self,
        name: &str,
        work: impl FnOnce(Guard<H>) -> F,
    ) -> Result<F::Output, Error> {
        self.run(name, Wait::Once, work).await
    }

    async fn run<F: Future>(
        &mut self,
        name: &str,
        wait: Wait,
        work: impl FnOnce(Guard<H>) -> F,
    ) -> Result<F::Output, Error> {
        let config = config::build::<H>(self.settings)?;
        let on_drop = DisconnectOnDrop(&mut self.driver);
        Call::new(on_drop.0, config, ()).run(name, wait, config.attempt_timeout(), work).await
    }
}

/// Disconnects when a call is dropped unfinished. Nothing polls its requests any more, so they must
/// not keep their connections.
struct DisconnectOnDrop<'a, H: Host, S: Store>(&'a mut Driver<H, S>);

impl<H: Host, S: Store> Drop for DisconnectOnDrop<'_, H, S> {
    fn drop(&mut self) {
        if self.0.is_active() {
            self.0.store.disconnect(self.0.host.now());
        }
    }
}

impl<H, S: fmt::Debug> fmt::Debug for Locks<H, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Locks").field("store", &self.driver.store).finish_non_exhaustive()
    }
}
