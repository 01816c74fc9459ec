//! Opens HTTP connections, in tasks that outlive their requests.

use std::{
    error::Error,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use http::uri::Authority;
use http_body_util::Full;
use hyper::client::conn::http1::{Builder, SendRequest};
use hyper_util::rt::TokioIo;
use rustls::{ClientConfig, pki_types::ServerName};
use tenure_core::Instant;
use tenure_store::{Clock as _, SystemClock};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    task::JoinSet,
    time::timeout,
};
use tokio_rustls::TlsConnector;

use super::response::MAX_HEAD;
use crate::{connecting::hedged, mutex::locked, tcp};

type Sender = SendRequest<Full<Bytes>>;
type AnyError = Box<dyn Error + Send + Sync>;

/// A task that returns a connection and the time at which it was opened. The set holds at most one
/// task, and aborts it when it is dropped.
type Task = JoinSet<Result<(Connection, Instant), AnyError>>;

pub(super) struct Connection {
    pub(super) sender: Sender,
    /// The TLS configuration of this connection, which includes any client certificate.
    pub(super) tls: Option<Arc<ClientConfig>>,
}

/// The server to connect to.
pub(super) struct Target {
    pub(super) host: Authority,
    pub(super) tls: Option<Arc<ClientConfig>>,
    /// The name to verify, if it is not the host's.
    pub(super) server_name: Option<String>,
}

/// The connects whose requests were dropped. Later requests reuse them.
#[derive(Default)]
pub(super) struct Openings(Mutex<Vec<Task>>);

/// A task that a request waits for. Dropping this returns an unfinished task to `openings`.
struct Waiting<'a> {
    openings: &'a Openings,
    task: Task,
}

impl Openings {
    /// Returns the connections that were opened after their requests had been dropped.
    pub(super) fn take_finished(&self) -> Vec<(Connection, Instant)> {
        let mut tasks = locked(&self.0);
        let opened = tasks.iter_mut().filter_map(|task| task.try_join_next()?.ok()?.ok()).collect();
        tasks.retain(|task| !task.is_empty());
        opened
    }

    /// Waits for a connect that is in progress, or else for a new one that may take `limit`.
    pub(super) async fn next(
        &self,
        target: Target,
        limit: Duration,
    ) -> Result<Connection, AnyError> {
        let task = locked(&self.0).pop().unwrap_or_default();
        let mut waiting = Waiting { openings: self, task };
        if waiting.task.is_empty() {
            waiting.task.spawn(async move {
                let opened = timeout(limit, hedged(|| target.open())).await;
                let sender = opened.map_err(|_| format!("no connection within {limit:.1?}"))??;
                Ok((Connection { sender, tls: target.tls }, SystemClock::default().now()))
            });
        }

        let ended = waiting.task.join_next().await.and_then(Result::ok);
        let (connection, _) = ended.ok_or("the async runtime has shut down")??;
        Ok(connection)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if !self.task.is_empty() {
            locked(&self.openings.0).push(std::mem::take(&mut self.task));
        }
    }
}

impl Target {
    async fn open(&self) -> Result<Sender, AnyError> {
        let host = self.host.host().trim_matches(['[', ']']);
        let default_port = if self.tls.is_some() { 443 } else { 80 };
        let stream = tcp::connect(host, self.host.port_u16().unwrap_or(default_port)).await?;
        let Some(tls) = &self.tls else { return Ok(handshake(stream).await?) };
        let name = ServerName::try_from(self.server_name.as_deref().unwrap_or(host).to_owned())?;
        Ok(handshake(TlsConnector::from(Arc::clone(tls)).connect(name, stream).await?).await?)
    }
}

/// Starts HTTP on `stream`, with a task that serves it until either side closes it.
async fn handshake<S>(stream: S) -> hyper::Result<Sender>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (connection, io) =
        Builder::new().max_buf_size(MAX_HEAD).handshake(TokioIo::new(stream)).await?;
    tokio::spawn(io);
    Ok(connection)
}
