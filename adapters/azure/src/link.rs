use std::{
    error::Error,
    fmt::{self, Write as _},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response, header, uri::Authority};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::{
    body::Incoming,
    client::conn::http1::{SendRequest, handshake},
};
use hyper_util::rt::TokioIo;
use rustls::{
    ClientConfig, RootCertStore,
    crypto::{CryptoProvider, ring},
    pki_types::ServerName,
};
use tenure_core::Instant;
use tenure_store::{Clock as _, ConnectError, StoreError, SystemClock};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::Semaphore,
    time::timeout,
};
use tokio_rustls::TlsConnector;

/// How many requests are under way at a time, each in a connection of its own. The others wait.
const MOST: usize = 4;

/// How many of them may be aside from leases, such as pages that take long to write: a renewal cannot wait for those.
const MOST_ASIDE: usize = 3;

/// How long a connection is kept that nobody uses. Some servers close it after 5 s, and of a request that
/// meets the end nobody knows whether it was executed.
const IDLE: Duration = Duration::from_secs(4);

/// How long to wait for a connection.
const PATIENCE: Duration = Duration::from_secs(5);

/// The longest answer that is read, in bytes.
const LONGEST: usize = 4 << 20;

/// A pool of HTTP/1.1 connections to one server. Each request is sent at most once.
pub struct Link {
    host: Authority,
    tls: Option<TlsConnector>,
    /// In no use, the freshest last.
    idle: Mutex<Vec<Idle>>,
    room: Semaphore,
    room_aside: Semaphore,
}

struct Idle {
    connection: SendRequest<Full<Bytes>>,
    since: Instant,
}

/// An HTTP response.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Answer {
    /// The status.
    pub status: u16,
    /// The headers, one `name: value` on each line, with names in lower case.
    pub headers: String,
    /// The body.
    pub body: Bytes,
}

impl Link {
    /// Creates a pool for `host`, which may include a port, with TLS if `secure` is set. It
    /// connects on the first request.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`], which does not repeat `host`.
    pub fn new(host: &str, secure: bool) -> Result<Self, ConnectError> {
        let host: Authority = host.parse().map_err(|_| no_host())?;
        let tls = if secure { Some(tls()?) } else { None };
        let (room, room_aside) = (Semaphore::new(MOST), Semaphore::new(MOST_ASIDE));
        Ok(Self { host, tls, idle: Mutex::default(), room, room_aside })
    }

    /// Runs a sequence of requests that are not about leases. Their concurrency is limited so that
    /// one connection always remains for leases.
    pub async fn aside<T>(&self, asking: impl Future<Output = T>) -> T {
        let _room = self.room_aside.acquire().await;
        asking.await
    }

    /// Sends a request and waits for the whole response. Dropping the future closes its connection.
    ///
    /// # Errors
    ///
    /// [`NotSent`](tenure_core::Failure::NotSent) if there was no connection, else
    /// [`Unknown`](tenure_core::Failure::Unknown).
    pub async fn ask(&self, request: Request<Bytes>) -> Result<Answer, StoreError> {
        let _room = self.room.acquire().await.map_err(StoreError::not_sent)?;
        let length = request.body().len();
        let mut request = request.map(Full::new);
        if matches!(*request.method(), Method::PUT | Method::POST) {
            // hyper leaves it out where there is no body, and Azure insists on it.
            request.headers_mut().insert(header::CONTENT_LENGTH, length.into());
        }
        let host = HeaderValue::from_str(self.host.as_str()).map_err(StoreError::not_sent)?;
        request.headers_mut().insert(header::HOST, host);
        loop {
            let (mut connection, is_new) = match self.kept().await {
                Some(connection) => (connection, false),
                None => (self.connect().await?, true),
            };
            match connection.try_send_request(request).await {
                Ok(response) => {
                    let answer = Answer::hear(response).await.map_err(|error| self.cut(&error))?;
                    // After a failover the name leads elsewhere, and whoever was there before refuses.
                    if answer.status != 403 && answer.status < 500 {
                        self.keep(connection);
                    }
                    return Ok(answer);
                }
                // Given back, it has not begun to leave.
                Err(mut error) => match error.take_message() {
                    Some(unsent) if !is_new => request = unsent,
                    Some(_) => return Err(self.unreachable(error.error())),
                    None => return Err(self.cut(error.error())),
                },
            }
        }
    }

    /// A connection that was whole when last heard of.
    async fn kept(&self) -> Option<SendRequest<Full<Bytes>>> {
        loop {
            let Idle { mut connection, since } = self.idle().pop()?;
            let fresh = SystemClock::default().now().saturating_since(since) < IDLE;
            if fresh && connection.ready().await.is_ok() {
                return Some(connection);
            }
        }
    }

    fn keep(&self, connection: SendRequest<Full<Bytes>>) {
        if !connection.is_closed() {
            self.idle().push(Idle { connection, since: SystemClock::default().now() });
        }
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Idle>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn connect(&self) -> Result<SendRequest<Full<Bytes>>, StoreError> {
        let connecting = timeout(PATIENCE, async {
            let host = self.host.host().trim_matches(['[', ']']);
            let usual = if self.tls.is_some() { 443 } else { 80 };
            let port = self.host.port_u16().unwrap_or(usual);
            let stream = TcpStream::connect((host, port)).await?;
            stream.set_nodelay(true)?;
            let Some(tls) = &self.tls else { return Ok(carry(stream).await?) };
            let name = ServerName::try_from(host.to_owned())?;
            Ok(carry(tls.connect(name, stream).await?).await?)
        });
        let connected: Result<_, Box<dyn Error + Send + Sync>> = connecting
            .await
            .unwrap_or_else(|_| Err(format!("no answer within {PATIENCE:?}").into()));
        connected.map_err(|error| self.unreachable(&error))
    }

    fn unreachable(&self, error: &dyn fmt::Display) -> StoreError {
        StoreError::not_sent(format!("{self}: {error}"))
    }

    fn cut(&self, error: &dyn fmt::Display) -> StoreError {
        let text = format!("{self}: no answer, it may have been executed: {error}");
        StoreError::unknown(text)
    }
}

/// Carries what goes through `stream`, until one side closes it.
async fn carry<S>(stream: S) -> hyper::Result<SendRequest<Full<Bytes>>>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (connection, carrying) = handshake(TokioIo::new(stream)).await?;
    tokio::spawn(carrying);
    Ok(connection)
}

impl Answer {
    async fn hear(response: Response<Incoming>) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let (head, body) = response.into_parts();
        let mut headers = String::new();
        for (name, value) in &head.headers {
            if let Ok(value) = value.to_str() {
                let _ = writeln!(headers, "{name}: {value}");
            }
        }
        let body = Limited::new(body, LONGEST).collect().await?.to_bytes();
        Ok(Self { status: head.status.as_u16(), headers, body })
    }
}

impl fmt::Display for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.host.fmt(f)
    }
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Link({self})")
    }
}

/// Trusts whom this host trusts, or `SSL_CERT_FILE`.
fn tls() -> Result<TlsConnector, ConnectError> {
    let provider = CryptoProvider::get_default().cloned();
    let provider = provider.unwrap_or_else(|| Arc::new(ring::default_provider()));
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| ConnectError::Invalid(error.to_string()))?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::new(config).into())
}

fn no_host() -> ConnectError {
    ConnectError::Invalid("the address names no host".to_owned())
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        join,
        net::TcpListener,
        select, spawn,
    };

    use super::*;

    #[tokio::test]
    async fn what_takes_long_leaves_a_place_to_leases() {
        let server = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let link = Link::new(&server.local_addr().unwrap().to_string(), false).unwrap();
        let ask = |path| link.ask(Request::get(path).body(Bytes::new()).unwrap());
        let write = || link.aside(ask("/pages"));
        let writes = async { join!(write(), write(), write(), write()) };
        // Answers nobody.
        let lease_is_heard = async {
            let mut clients = Vec::new();
            loop {
                let (mut client, _) = server.accept().await.unwrap();
                let mut head = [0; 10];
                client.read_exact(&mut head).await.unwrap();
                if head == *b"GET /lease" {
                    break;
                }
                clients.push(client);
            }
        };
        select! {
            biased;
            _ = writes => panic!("nobody was answered"),
            _ = ask("/lease") => panic!("nobody was answered"),
            heard = timeout(PATIENCE, lease_is_heard) => heard.unwrap(),
        }
    }

    #[tokio::test]
    async fn who_is_refused_connects_anew() {
        let server = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let link = Link::new(&server.local_addr().unwrap().to_string(), false).unwrap();
        // Each connection stays open, and leads to another region.
        spawn(async move {
            for status in [403, 503, 200] {
                let (mut client, _) = server.accept().await.unwrap();
                spawn(async move {
                    let mut asked = Vec::new();
                    while let Ok(byte) = client.read_u8().await {
                        asked.push(byte);
                        if asked.ends_with(b"\r\n\r\n") {
                            let answer = format!("HTTP/1.1 {status} \r\ncontent-length: 0\r\n\r\n");
                            client.write_all(answer.as_bytes()).await.unwrap();
                        }
                    }
                });
            }
        });
        for status in [403, 503, 200, 200] {
            let asking = link.ask(Request::get("/").body(Bytes::new()).unwrap());
            assert_eq!(asking.await.unwrap().status, status);
        }
    }
}
