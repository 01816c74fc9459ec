use core::time::Duration;

use tenure_dialects::redis::{InvalidPrefix, client};

pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// The options of [`Runner::run_with`](crate::Runner::run_with). All clients of a lock must use the
/// same database, prefix and kind of tokens. `Debug` omits the login.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct Options<'a> {
    pub(crate) redis: client::Options<&'a str>,
    pub(crate) connect_timeout: Duration,
}

impl<'a> Options<'a> {
    /// Returns the options of the address `redis://HOST`: no login, database 0 and no prefix.
    pub const fn new() -> Self {
        Self { redis: client::Options::new(), connect_timeout: CONNECT_TIMEOUT }
    }

    /// Sets the login. An empty `user` is `default`. If both are empty, there is no login.
    pub fn login(self, user: &'a str, password: &'a str) -> Self {
        Self { redis: self.redis.login(user, password), ..self }
    }

    /// Sets the number of the database.
    pub fn database(self, database: u32) -> Self {
        Self { redis: self.redis.database(database), ..self }
    }

    /// Sets the key prefix, like `?prefix=` in an address. The prefix and a lock's name may have
    /// 192 bytes together.
    ///
    /// # Errors
    ///
    /// [`InvalidPrefix`], which names the cause.
    pub fn prefix(self, prefix: &'a str) -> Result<Self, InvalidPrefix> {
        Ok(Self { redis: self.redis.prefix(prefix)?, ..self })
    }

    /// Raises tokens to the server's time in microseconds, which is the default.
    pub fn clock_tokens(self) -> Self {
        Self { redis: self.redis.clock_tokens(), ..self }
    }

    /// Makes tokens count from 1, like `?tokens=counter` in an address. They go back if the server
    /// loses data.
    pub fn counter_tokens(self) -> Self {
        Self { redis: self.redis.counter_tokens(), ..self }
    }

    /// Accepts a server that evicts held locks at its memory limit, like `?allow_eviction=true` in an
    /// address. A lock can then have two holders.
    ///
    /// Without it, acquires are refused on a server that has a `maxmemory-policy` of `volatile-*`, unless
    /// it shows that it has no memory limit. `allkeys-*` is refused in any case.
    pub fn allow_eviction(self) -> Self {
        Self { redis: self.redis.allow_eviction(), ..self }
    }

    /// Sets how long [`Connect::connect`](crate::Connect::connect) may take. The default is 30 s.
    pub const fn connect_timeout(self, connect_timeout: Duration) -> Self {
        Self { connect_timeout, ..self }
    }
}

impl Default for Options<'_> {
    fn default() -> Self {
        Self::new()
    }
}
