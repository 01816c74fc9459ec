//! Logs in to one host.

use std::{future::poll_fn, io, pin::pin, task::Poll};

use tenure_store::StoreError;
use tokio_postgres::{
    CancelToken, Client, Error, SimpleQueryMessage,
    config::{Config, Host, TargetSessionAttrs},
    tls::MakeTlsConnect,
};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::{
    address::Address,
    errors::{not_connected, unreachable, wrong_kind_of_host},
    socket::{Peer, Socket, UserTimeout},
};

pub(crate) type Connection =
    tokio_postgres::Connection<Socket, <MakeRustlsConnect as MakeTlsConnect<Socket>>::Stream>;

/// A connection that has logged in.
pub(crate) struct Login {
    pub(crate) client: Client,
    pub(crate) connection: Connection,
    pub(crate) server: Server,
    pub(crate) user_timeout: UserTimeout,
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
    /// `target_session_attrs` asks for the other kind.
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

/// Tries the addresses of `host` in turn, and returns the first login or the last error.
pub(crate) async fn log_in(host: &Config, tls: &MakeRustlsConnect) -> Result<Login, LoginError> {
    let mut error = LoginError::Unreachable(io::Error::other("could not resolve any addresses"));
    for peer in Peer::resolve(host).await.map_err(LoginError::Unreachable)? {
        match (Server { host: host.clone(), peer }).log_in(tls.clone()).await {
            Ok(login) => return Ok(login),
            Err(latest) => error = latest,
        }
    }
    Err(error)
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
        let (client, mut connection) =
            self.host.connect_raw(socket, tls).await.map_err(LoginError::Failed)?;
        let wanted = self.host.get_target_session_attrs();
        if wanted != TargetSessionAttrs::Any {
            let read_only = is_read_only(&client, &mut connection).await?;
            if read_only != (wanted == TargetSessionAttrs::ReadOnly) {
                return Err(LoginError::WrongKind { read_only });
            }
        }
        Ok(Login { client, connection, server: self, user_timeout })
    }

    /// Returns the name that the server's certificate must have. No certificate has an empty one.
    fn name(&self) -> &str {
        if let [Host::Tcp(name)] = self.host.get_hosts() { name } else { "" }
    }
}

async fn is_read_only(client: &Client, connection: &mut Connection) -> Result<bool, LoginError> {
    let mut query = pin!(client.simple_query("SHOW transaction_read_only"));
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
