//! Redis, on the application's connection or pool of redis-rs.

mod replies;
mod restart_check;
mod self_check;

use alloc::{boxed::Box, format, string::ToString as _, sync::Arc};
use core::{error, fmt, iter, pin::Pin};

use redis::{ErrorKind, RedisError, aio::ConnectionLike};
use tenure_core::{Reply, RequestKind};
use tenure_dialects::redis::{
    DialectError, Layout, Step, is_reserved, reservation, settings::Settings,
};
use tenure_support::server_text;

use self::{
    replies::{convert, pack, send},
    restart_check::RestartCheck,
};
use crate::{
    backend::{Backend, BackendError, Request},
    client::Client,
    error::Error,
    host::Host,
    pool_queue::PoolQueue,
    preflight::{self, SelfCheck},
    redis::RedisOptions,
    tokio::Tokio,
};

/// How many acquires may wait in the queue of a pool, whose size is unknown.
const PLACES: usize = 32;

type ReplyFuture = Pin<Box<dyn Future<Output = Result<Reply, BackendError>> + Send>>;

/// Creates a client on a `ConnectionManager` or a `ClusterConnection` of redis-rs. A
/// `MultiplexedConnection` works too, but never reconnects.
///
/// `options` has the prefix, the kind of tokens and `allow_eviction`, which redis-rs does not read from a
/// URL. The server's settings, and whether it has restarted, are checked once, because redis-rs hides
/// its reconnects.
///
/// # Errors
///
/// [`Error::Invalid`] if `options` has a login or a database, which belong to the connection.
pub fn redis_rs<C>(connection: C, options: RedisOptions) -> Result<Client<Tokio, RedisRs>, Error>
where
    C: ConnectionLike + Clone + Send + Sync + 'static,
{
    let server = Server::new(options)?;
    Ok(client(move |request| Box::pin(Arc::clone(&server).execute(connection.clone(), request))))
}

/// Like [`redis_rs()`], but gets a connection for each request from a pool, such as deadpool's or
/// bb8's.
///
/// ```
/// # #[derive(Clone)] struct Pool(redis::aio::ConnectionManager);
/// # impl Pool { async fn get(&self) -> std::io::Result<redis::aio::ConnectionManager> { Ok(self.0.clone()) } }
/// # fn example(pool: Pool) -> Result<(), tenure_lite::Error> {
/// let options = tenure_lite::RedisOptions::new();
/// let locks = tenure_lite::redis_rs_pool(pool, async |pool| pool.get().await, options)?;
/// # Ok(()) }
/// ```
///
/// # Errors
///
/// Those of `redis_rs`.
pub fn redis_rs_pool<P, F, C, E>(
    pool: P,
    get: impl Fn(P) -> F + Send + Sync + 'static,
    options: RedisOptions,
) -> Result<Client<Tokio, RedisRs>, Error>
where
    P: Clone + Send + Sync + 'static,
    F: Future<Output = Result<C, E>> + Send + 'static,
    C: ConnectionLike + Send + 'static,
    E: Into<Box<dyn error::Error + Send + Sync>>,
{
    let server = Server::new(options)?;
    let queue = Arc::new(PoolQueue::new(PLACES));
    Ok(client(move |request| {
        let server = Arc::clone(&server);
        let queue = Arc::clone(&queue);
        let connection = get(pool.clone());

        Box::pin(async move {
            let connection = async { connection.await.map_err(|error| pool_error(&*error.into())) };
            let connection = queue.borrow(&request, connection).await?;
            server.execute(connection, request).await
        })
    }))
}

fn client(
    execute: impl Fn(Request) -> ReplyFuture + Send + Sync + 'static,
) -> Client<Tokio, RedisRs> {
    Client::new(Tokio, RedisRs(Arc::new(execute)), Tokio::spawn)
}

/// Converts a pool's error. A refused login ends the wait, and other errors are retried.
fn pool_error(error: &(dyn error::Error + 'static)) -> BackendError {
    let text = server_text(&error.to_string(), []);
    let message = format!("the pool gave no connection to Redis: {text}");

    let is_login_refused = iter::successors(Some(error), |error| error.source())
        .filter_map(|error| error.downcast_ref::<RedisError>())
        .any(|error| error.kind() == ErrorKind::AuthenticationFailed);
    if is_login_refused { BackendError::refused(message) } else { BackendError::unknown(message) }
}

/// The backend of [`redis_rs()`] and [`redis_rs_pool`].
#[derive(Clone)]
pub struct RedisRs(Arc<dyn Fn(Request) -> ReplyFuture + Send + Sync>);

impl Backend for RedisRs {
    const HAS_RESERVATIONS: bool = true;

    type Future = ReplyFuture;

    fn execute(&mut self, _: &impl Host, request: Request) -> ReplyFuture {
        (self.0)(request)
    }

    fn validate(&self, name: &str) -> Result<(), Error> {
        if is_reserved(name.as_bytes()) {
            Err(Error::invalid(DialectError::ReservedName))
        } else {
            Ok(())
        }
    }
}

impl fmt::Debug for RedisRs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RedisRs").finish_non_exhaustive()
    }
}

/// What a client's requests share: the options, and what the checks of the server found.
struct Server {
    options: RedisOptions,
    checked: SelfCheck<Checked>,
}

#[derive(Clone, Copy)]
struct Checked {
    settings: Settings,
    restart: Option<RestartCheck>,
}

impl Server {
    fn new(options: RedisOptions) -> Result<Arc<Self>, Error> {
        if options.changes_the_connection() {
            return Err(Error::invalid(
                "the login and the database belong to the connection: put them in the URL that \
                 redis-rs gets, not in RedisOptions",
            ));
        }
        Ok(Arc::new(Self { options, checked: SelfCheck::new() }))
    }

    async fn check(&self, connection: &mut impl ConnectionLike) -> Result<Checked, BackendError> {
        let settings = self_check::run(connection, self.options.settings()).await?;
        let restart = RestartCheck::run(connection, self.options.namespace(), &settings).await?;
        Ok(Checked { settings, restart })
    }

    async fn execute(
        self: Arc<Self>,
        mut connection: impl ConnectionLike,
        request: Request,
    ) -> Result<Reply, BackendError> {
        let Request { ref name, kind, seniority, .. } = request;
        let checked = self.checked.get_or_run(self.check(&mut connection)).await;
        let Checked { settings, restart } = checked.map_err(preflight::not_sent)?;
        if let Some(restart) = restart {
            restart.admit(kind, &settings)?;
        }

        let layout = settings.layout();
        let namespace = self.options.namespace();
        let (mut conversation, mut step) =
            reservation::start(namespace, layout, name.as_bytes(), kind, seniority);
        let (reply, refusal) = loop {
            let command = match step {
                Step::Send(command) => pack(namespace, &command)?,
                Step::Done(outcome) => break outcome.map_err(convert)?,
            };
            let received = send(&mut connection, &command).await?;
            step = conversation.next(replies::answer(&received));
        };

        request.explain(refusal);

        // The cluster client repeats commands, and a repeated release finds the lease gone (S9).
        if layout == Layout::Cluster && matches!(kind, RequestKind::Release { .. }) {
            return Ok(Reply::Released);
        }
        Ok(reply)
    }
}
