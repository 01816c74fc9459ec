use std::time::Duration;

use tenure_dialects::zookeeper::survey::{self, CONF, SRVR};
use tenure_support::tcp;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    spawn,
    time::timeout,
};

/// How long a session is waited for, only to be closed.
const LINGER: Duration = Duration::from_secs(30);

/// No server says more.
const LONGEST: u64 = 16 * 1024;

/// What a server says of itself before a session; `None` where it does not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Survey {
    pub(crate) version: Option<(u32, u32, u32)>,
    pub(crate) tick: Option<Duration>,
    pub(crate) shortest: Option<Duration>,
    pub(crate) longest: Option<Duration>,
}

impl Survey {
    /// Asks the server at `host`, which must not speak TLS.
    pub(crate) async fn of(host: &str, port: u16, limit: Duration) -> Self {
        let (srvr, conf, shortest, longest) = tokio::join!(
            text(host, port, SRVR, limit),
            text(host, port, CONF, limit),
            granted(host, port, 1, limit),
            granted(host, port, i32::MAX, limit),
        );
        Self {
            version: srvr.as_deref().and_then(survey::version),
            tick: conf.as_deref().and_then(survey::tick),
            shortest,
            longest,
        }
    }
}

async fn text(host: &str, port: u16, question: &[u8], limit: Duration) -> Option<String> {
    let asked = async {
        let mut stream = tcp::connect(host, port).await.ok()?;
        stream.write_all(question).await.ok()?;
        let mut answer = String::new();
        stream.take(LONGEST).read_to_string(&mut answer).await.ok()?;
        Some(answer)
    };
    timeout(limit, asked).await.ok().flatten()
}

/// The timeout that a session gets which asks for `millis`; the session is closed again.
async fn granted(host: &str, port: u16, millis: i32, limit: Duration) -> Option<Duration> {
    let host = host.to_owned();
    let asked = async move {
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
        // Until it is closed there.
        let _ = stream.take(LONGEST).read_to_end(&mut Vec::new()).await;
        Some(granted)
    };
    // It goes on when it is not waited for any more. Broken off, it would leave a session of the longest timeout.
    let asking = spawn(timeout(LINGER, asked));
    timeout(limit, asking).await.ok()?.ok()?.ok()?
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_session_that_is_granted_too_late_is_closed() {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = server.local_addr().unwrap().port();
        assert_eq!(granted("127.0.0.1", port, i32::MAX, Duration::from_secs(1)).await, None);

        let (mut client, _) = server.accept().await.unwrap();
        let mut answer = [1; 41];
        answer[..4].copy_from_slice(&37_i32.to_be_bytes());
        client.write_all(&answer).await.unwrap();
        let expected = [&survey::open(i32::MAX)[..], &survey::close()].concat();
        let mut said = vec![0; expected.len()];
        client.read_exact(&mut said).await.unwrap();
        assert_eq!(said, expected);
    }
}
