use alloc::{boxed::Box, string::String};
use core::{fmt, pin::Pin, time::Duration};

use tenure_core::Instant;
use tenure_store::{Clock as _, StoreAddress, SystemClock};
use tokio::{io, net::TcpStream, runtime::Handle, time};

use crate::{
    error::Error,
    host::Host,
    locks::Locks,
    redis::{Redis, RedisOptions},
    stream::Connect,
    tokio_io::TokioIo,
};

/// Creates a client of the Redis server at `address`, which is `HOST:PORT`, without TLS.
///
/// # Errors
///
/// [`Error::Invalid`] if the address has another form.
pub fn redis(address: &str, options: RedisOptions) -> Result<Locks<Tokio, Redis<Tcp>>, Error> {
    if address == StoreAddress::WITHHELD {
        return Err(Error::invalid(StoreAddress::WHY_WITHHELD));
    }

    let (host, port) = address.rsplit_once(':').unwrap_or_default();
    if host.is_empty() || host.contains(['/', '@', ' ']) || port.parse::<u16>().is_err() {
        // The error does not quote the address, because a URL may contain a password.
        return Err(Error::invalid(
            "the address must be HOST:PORT, not a URL: the login and the database are options; \
             for a URL or TLS, connect with redis-rs and call tenure_lite::redis_rs (feature redis-rs)",
        ));
    }
    Ok(Locks::redis(Tokio, options, Tcp(address.into())))
}

/// The host for a tokio runtime with timers. Its clock is [`SystemClock`], because tokio's own does
/// not count a suspend.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::exhaustive_structs, reason = "it has no state")]
pub struct Tokio;

impl Tokio {
    /// The spawn function for a [`Client`](crate::Client). Outside a runtime, it drops the future.
    pub fn spawn(future: impl Future<Output = ()> + Send + 'static) {
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(future);
        }
    }
}

impl Host for Tokio {
    type Sleep = time::Sleep;

    fn now(&self) -> Instant {
        SystemClock::default().now()
    }

    fn sleep(&self, duration: Duration) -> time::Sleep {
        time::sleep(duration)
    }

    fn entropy(&self) -> [u8; 16] {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).expect("the system has no random source");
        bytes
    }

    fn warn(&self, message: &dyn fmt::Display) {
        tracing::warn!("{message}");
    }
}

/// Opens the connections of [`redis()`].
#[derive(Debug)]
pub struct Tcp(String);

impl Connect for Tcp {
    type Stream = TokioIo<TcpStream>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Self::Stream>> + Send + Sync>>;

    fn connect(&mut self) -> Self::Future {
        let address = self.0.clone();
        Box::pin(async {
            let stream = TcpStream::connect(address).await?;
            tenure_support::tcp::configure(&stream)?;
            Ok(TokioIo(stream))
        })
    }
}
