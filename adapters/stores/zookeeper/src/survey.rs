//! Queries a server's version and timeout settings without the client library. It opens and closes
//! two probe sessions to learn the limits of a session's timeout.

use std::time::Duration;

use tenure_dialects::zookeeper::survey::{self, CONF, SRVR};
use tenure_support::tcp;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    spawn,
    time::timeout,
};

/// How long to keep waiting for a probe session, only in order to close it.
const LINGER: Duration = Duration::from_secs(30);

/// An upper bound on the size of a server's response.
const MAX_RESPONSE_BYTES: u64 = 16 * 1024;

/// A server's version and settings. A field is `None` if the server did not report it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Survey {
    pub(crate) version: Option<(u32, u32, u32)>,
    pub(crate) tick: Option<Duration>,
    /// The shortest session timeout that the server grants.
    pub(crate) shortest: Option<Duration>,
    /// The longest session timeout that the server grants.
    pub(crate) longest: Option<Duration>,
}

impl Survey {
    /// Queries the server at `host`, which must not use TLS.
    pub(crate) async fn of(host: &str, port: u16, limit: Duration) -> Self {
        let (srvr, conf, shortest, longest) = tokio::join!(
            run_command(host, port, SRVR, limit),
            run_command(host, port, CONF, limit),
            // The server clamps these extreme timeouts to its limits.
            granted_timeout(host, port, 1, limit),
            granted_timeout(host, port, i32::MAX, limit),
        );
        Self {
            version: srvr.as_deref().and_then(survey::version),
            tick: conf.as_deref().and_then(survey::tick),
            shortest,
            longest,
        }
    }
}

/// Sends a four-letter command, and returns the response.
async fn run_command(host: &str, port: u16, command: &[u8], limit: Duration) -> Option<String> {
    let exchange = async {
        let mut stream = tcp::connect(host, port).await.ok()?;
        stream.write_all(command).await.ok()?;
        let mut answer = String::new();
        stream.take(MAX_RESPONSE_BYTES).read_to_string(&mut answer).await.ok()?;
        Some(answer)
    };
    timeout(limit, exchange).await.ok().flatten()
}

/// Opens a session with a timeout of `millis`, closes it, and returns the timeout that was granted.
async fn granted_timeout(host: &str, port: u16, millis: i32, limit: Duration) -> Option<Duration> {
    let host = host.to_owned();
    let exchange = async move {
        let mut stream = timeout(limit, tcp::connect(&host, port)).await.ok()?.ok()?;
        stream.write_all(&survey::open(millis)).await.ok()?;

        let mut answer = [0; 64];
        let mut length = 0;
        let granted = loop {
            match stream.read(answer.get_mut(length..)?).await {
                Ok(0) | Err(_) => return None,
                Ok(more) => length += more,
            }
            if let Some(granted) = survey::opened(answer.get(..length)?) {
                break granted;
            }
        };

        stream.write_all(&survey::close()).await.ok()?;
        // Wait until the server has closed the session.
        let _ = stream.take(MAX_RESPONSE_BYTES).read_to_end(&mut Vec::new()).await;
        Some(granted)
    };

    // The task continues after the caller's timeout. If it were cancelled, it would leave behind a
    // session with the longest timeout.
    let task = spawn(timeout(LINGER, exchange));
    timeout(limit, task).await.ok()?.ok()?.ok()?
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_session_that_is_granted_too_late_is_closed() {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = server.local_addr().unwrap().port();
        let granted = granted_timeout("127.0.0.1", port, i32::MAX, Duration::from_secs(1)).await;
        assert_eq!(granted, None);

        let (mut client, _) = server.accept().await.unwrap();
        // The handshake's response: a length of four bytes, and 37 bytes whose values do not
        // matter.
        let mut answer = [1; 41];
        answer[..4].copy_from_slice(&37_i32.to_be_bytes());
        client.write_all(&answer).await.unwrap();
        let expected = [&survey::open(i32::MAX)[..], &survey::close()].concat();
        let mut received = vec![0; expected.len()];
        client.read_exact(&mut received).await.unwrap();
        assert_eq!(received, expected);
    }
}
