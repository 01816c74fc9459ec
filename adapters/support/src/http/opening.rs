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

/// A task that returns a connection and the time at which it was opened. Dropping it ends it.
type Task = JoinSet<Result<(Connection, Instant), AnyError>>;

pub(super) struct Connection {
    pub(super) sender: Sender,
    /// What it was opened with, which includes any client certificate.
    pub(super) tls: Option<Arc<ClientConfig>>,
}

/// Where to connect to.
pub(super) struct Target {
    pub(super) host: Authority,
    pub(super) tls: Option<Arc<ClientConfig>>,
    /// The name to verify, if it is not the host's.
    pub(super) server_name: Option<String>,
}

/// The connects whose requests have gone. Later requests take them over.
#[derive(Default)]
pub(super) struct Openings(Mutex<Vec<Task>>);

/// Puts its task back unless that has finished.
struct Waiting<'a>(&'a Openings, Task);

impl Openings {
    /// Returns the connections that were opened after their requests had gone.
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
        let mut waiting = Waiting(self, locked(&self.0).pop().unwrap_or_default());
        if waiting.1.is_empty() {
            waiting.1.spawn(async move {
                let opened = timeout(limit, hedged(|| target.open())).await;
                let sender = opened.map_err(|_| format!("no connection within {limit:.1?}"))??;
                Ok((Connection { sender, tls: target.tls }, SystemClock::default().now()))
            });
        }
        let ended = waiting.1.join_next().await.and_then(Result::ok);
        Ok(ended.ok_or("the async runtime has shut down")??.0)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if !self.1.is_empty() {
            locked(&self.0.0).push(std::mem::take(&mut self.1));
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
