//! Opens the byte stream to a server: TCP, TLS or a Unix socket.

use std::{future::pending, io, pin::pin, sync::Arc, time::Duration};

use futures_util::future::select;
use rustls::{ClientConfig, pki_types::ServerName};
use tenure_store::{ErrorKind, StoreError};
use tenure_support::{
    tcp,
    tls::{self, Settings, Verify},
};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
    time::{sleep, timeout},
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::address::{Address, Endpoint};

/// The URL option that names a CA, for error messages.
pub(crate) const CA_OPTION: &str = "cacert=FILE";

/// How long a TLS handshake may be silent before the port is tested for plain text. It is also the
/// timeout for testing whether a port expects TLS.
const PROBE_DELAY: Duration = Duration::from_secs(1);

pub(crate) enum Stream {
    Tcp(TcpStream),
    Other(Box<dyn Duplex>),
}

pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Duplex for S {}

pub(crate) async fn open(address: &Address) -> Result<Stream, StoreError> {
    let unreachable = |error| StoreError::not_sent(format!("{address}: {error}"));
    let (host, port) = match &address.endpoint {
        Endpoint::Tcp { host, port } => (host, *port),
        #[cfg(unix)]
        Endpoint::Unix(path) => {
            let stream = tokio::net::UnixStream::connect(path).await.map_err(unreachable)?;
            return Ok(Stream::Other(Box::new(stream)));
        }
        #[cfg(not(unix))]
        Endpoint::Unix(_) => return Err(unreachable(io::ErrorKind::Unsupported.into())),
        Endpoint::Primary(_) => return Err(unreachable(io::ErrorKind::NotFound.into())),
    };
    let stream = tcp::connect(host, port).await.map_err(unreachable)?;
    let Some(config) = &address.tls else { return Ok(Stream::Tcp(stream)) };

    let tls_error = |text| StoreError::not_sent(text).with_kind(ErrorKind::Tls);
    let handshake = pin!(async {
        let mut result = handshake(config.current(), host, stream).await;
        // A discovered node may have a certificate for the URL's host, so try that name too.
        if let Some(name) = address.seed_host.as_ref().filter(|name| *name != host)
            && result.as_ref().is_err_and(|error| tls::is_for_another_name(error))
        {
            let stream = tcp::connect(host, port).await.map_err(unreachable)?;
            result = handshake(config.current(), name, stream).await;
        }
        result.map_err(|error| {
            tls::handshake_failure(address, &error, CA_OPTION).unwrap_or_else(|| {
                StoreError::not_sent(format!(
                    "{address}: the TLS handshake ended early ({error}); check that this port uses TLS"
                ))
            })
        })
    });

    // A plain port takes the handshake for an incomplete command, and waits for the rest. So a
    // handshake that stays silent is raced with a test for plain text.
    let plain_port = pin!(async {
        sleep(PROBE_DELAY).await;
        if !answers_in_plain_text(host, port).await.unwrap_or(false) {
            pending::<()>().await;
        }
        Err(tls_error(format!(
            "{address}: the server does not use TLS on this port: name its TLS port, or write \
             redis:// instead of rediss://"
        )))
    });
    Ok(Stream::Other(Box::new(select(handshake, plain_port).await.factor_first().0?)))
}

/// Returns whether a server that closed a plain connection speaks TLS. No credentials are sent.
/// Returns `None` if the probe shows nothing.
pub(crate) async fn expects_tls(address: &Address) -> Option<bool> {
    let (Endpoint::Tcp { host, port }, None) = (&address.endpoint, &address.tls) else {
        return None;
    };
    let config = Settings::default().with_verify(Verify::Nothing).client_config().ok()?;
    let probe = async { handshake(Arc::new(config), host, tcp::connect(host, *port).await?).await };
    Some(match timeout(PROBE_DELAY, probe).await.ok()? {
        Ok(_) => true,
        Err(error) => matches!(tls::find_error(&error), Some(rustls::Error::AlertReceived(_))),
    })
}

async fn answers_in_plain_text(host: &str, port: u16) -> io::Result<bool> {
    let mut stream = tcp::connect(host, port).await?;
    stream.write_all(b"*1\r\n$4\r\nPING\r\n").await?;
    Ok(matches!(stream.read_u8().await?, b'+' | b'-'))
}

async fn handshake(
    config: Arc<ClientConfig>,
    host: &str,
    stream: TcpStream,
) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    TlsConnector::from(config).connect(name, stream).await
}
