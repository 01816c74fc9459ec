//! Logs in to one host.

use std::{future::poll_fn, io, pin::pin, sync::Mutex, task::Poll, time::Duration};

use futures_util::future::{Either, select};
use tenure_dialects::postgres::ON_PRIMARY;
use tenure_store::StoreError;
use tenure_support::{locked, race_connect};
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};
use tokio_postgres::{
    CancelToken, Client, Error, SimpleQueryMessage,
    config::{Config, Host, TargetSessionAttrs},
    tls::MakeTlsConnect,
};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::{
    address::Address,
    errors::{not_connected, unreachable, wrong_kind_of_host},
    socket::{Ends, Peer, Socket, UserTimeout},
};

/// How long a host, or one of its addresses, may be silent before the next one is tried as well.
pub(crate) const CONNECT_STAGGER: Duration = Duration::from_secs(1);

pub(crate) type Connection =
    tokio_postgres::Connection<Socket, <MakeRustlsConnect as MakeTlsConnect<Socket>>::Stream>;

/// A connection that has logged in.
pub(crate) struct Login {
    pub(crate) client: Client,
    pub(crate) connection: Connection,
    pub(crate) server: Server,
    pub(crate) user_timeout: UserTimeout,
    pub(crate) ends: Ends,
}

/// The server that a connection leads to.
pub(crate) struct Server {
    host: Config,
    peer: Peer,
}

/// Why a host gave no connection.
pub(crate) enum LoginError {
    Unreachable(io::Error),
    Failed(Error),
    /// The host is read-only and `target_session_attrs` asks for a writable one, or the reverse.
    WrongKind {
        read_only: bool,
    },
}

impl LoginError {
    pub(crate) fn explain(&self, host: &Address) -> StoreError {
        match self {
            Self::Unreachable(error) => unreachable(host, error),
            Self::Failed(error) => not_connected(host, error),
            Self::WrongKind { read_only } => wrong_kind_of_host(host, *read_only),
        }
    }
}

/// Races the addresses of `host`, and returns the first login or the most specific error.
pub(crate) async fn log_in(host: &Config, tls: &MakeRustlsConnect) -> Result<Login, LoginError> {
    let peers = Peer::resolve(host).await.map_err(LoginError::Unreachable)?;
    let started = Instant::now();
    let best_error = Mutex::new(None);
    let answered = Notify::new();
    let staggers = CONNECT_STAGGER * u32::try_from(peers.len()).unwrap_or(1);

    // Each attempt records its error. A server's answer replaces an error of the network.
    let attempt = |peer| async {
        Server { host: host.clone(), peer }.log_in(tls.clone()).await.map_err(|error| {
            if matches!(error, LoginError::Unreachable(_)) {
                locked(&best_error).get_or_insert(error);
            } else {
                *locked(&best_error) = Some(error);
                answered.notify_one();
            }
        })
    };
    let attempts: Vec<_> = peers.into_iter().map(attempt).collect();

    // Once one address has answered with an error, such as a refused password, wait only a limited
    // time for the others. A silent address must not hide that answer.
    let others_are_silent = pin!(async {
        answered.notified().await;
        sleep(started.elapsed() + staggers).await;
    });
    let race = pin!(race_connect(attempts, CONNECT_STAGGER));
    if let Either::Left((Ok(login), _)) = select(race, others_are_silent).await {
        return Ok(login);
    }
    let none = || LoginError::Unreachable(io::Error::other("could not resolve any addresses"));
    Err(locked(&best_error).take().unwrap_or_else(none))
}

impl Server {
    /// Asks for a statement to be cancelled. The server does not say whether it was.
    pub(crate) async fn cancel(&self, token: CancelToken, mut tls: MakeRustlsConnect) {
        if let Ok(socket) = self.peer.connect(&self.host).await {
            let Ok(tls) = MakeTlsConnect::<Socket>::make_tls_connect(&mut tls, self.name());
            let _ = token.cancel_query_raw(socket, tls).await;
        }
    }

    async fn log_in(self, mut tls: MakeRustlsConnect) -> Result<Login, LoginError> {
        let socket = self.peer.connect(&self.host).await.map_err(LoginError::Unreachable)?;
        let Ok(tls) = MakeTlsConnect::<Socket>::make_tls_connect(&mut tls, self.name());
        let user_timeout = socket.user_timeout.clone();
        let ends = socket.ends(&self.host);
        let (client, mut connection) =
            self.host.connect_raw(socket, tls).await.map_err(LoginError::Failed)?;
        let wanted = self.host.get_target_session_attrs();
        if wanted != TargetSessionAttrs::Any {
            let read_only = is_read_only(&client, &mut connection).await?;
            if read_only != (wanted == TargetSessionAttrs::ReadOnly) {
                return Err(LoginError::WrongKind { read_only });
            }
        }
        Ok(Login { client, connection, server: self, user_timeout, ends })
    }

    /// Returns the name that the server's certificate must have. No certificate has an empty one.
    fn name(&self) -> &str {
        if let [Host::Tcp(name)] = self.host.get_hosts() { name } else { "" }
    }
}

/// Asks whether the server is read-only. It polls `connection` itself, because no task does yet.
async fn is_read_only(client: &Client, connection: &mut Connection) -> Result<bool, LoginError> {
    // `random()` avoids a proxy's cache.
    let text = format!("{ON_PRIMARY}SELECT current_setting('transaction_read_only'), random()");
    let mut query = pin!(client.simple_query(&text));
    let messages = poll_fn(|cx| {
        if let Poll::Ready(messages) = query.as_mut().poll(cx) {
            return Poll::Ready(messages.map_err(LoginError::Failed));
        }
        let closed = || LoginError::Unreachable(io::Error::other("connection closed"));
        let ended = pin!(&mut *connection).poll(cx);
        ended.map(|ended| Err(ended.map_or_else(LoginError::Failed, |()| closed())))
    });
    Ok(messages.await?.iter().any(|message| {
        matches!(message, SimpleQueryMessage::Row(row) if matches!(row.try_get(0), Ok(Some("on"))))
    }))
}
