//! Looks up host names.
//!
//! While the first name server is down, each look-up takes 5 s, and a store may need several
//! connections in a row. So if a look-up is slow, a recent answer is used instead, as in RFC 8767.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, SocketAddr, ToSocketAddrs as _},
    sync::Mutex,
    time::Duration,
};

use tokio::time::{Instant, timeout};

use crate::blocking_pool::spawn_blocking;

/// How long a look-up may take before a recent answer is used.
const SLOW: Duration = Duration::from_millis(500);
/// How long an answer counts as recent.
const MAX_AGE: Duration = Duration::from_secs(60);

/// A host and a port.
type Name = (String, u16);

/// The recent answers. The mutex is never waited for, because a fork may leave it locked.
static ANSWERS: Mutex<BTreeMap<Name, (Instant, Vec<SocketAddr>)>> = Mutex::new(BTreeMap::new());

/// Returns the addresses of `host`, in the order in which to try them.
///
/// # Errors
///
/// The error of the system's resolver.
pub async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(ip) = host.parse::<IpAddr>() {
        return Ok(vec![(ip, port).into()]);
    }
    let name = (host.to_owned(), port);
    let lookup = spawn_blocking(move || name.to_socket_addrs());
    or_recent((host.to_owned(), port), async { Ok(lookup.await??.collect()) }).await
}

/// Awaits `lookup`, but returns a recent answer for `name` if the look-up is slow.
async fn or_recent(
    name: Name,
    lookup: impl Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
) -> io::Result<Vec<SocketAddr>> {
    let key = name.clone();
    // The look-up runs in a task, so that a late answer is still stored for the next connection.
    let mut lookup = tokio::spawn(async move {
        let addresses = lookup.await?;
        if let Ok(mut answers) = ANSWERS.try_lock() {
            answers.retain(|_, (received, _)| received.elapsed() < MAX_AGE);
            answers.insert(key, (Instant::now(), addresses.clone()));
        }
        Ok(addresses)
    });
    loop {
        if let Ok(answer) = timeout(SLOW, &mut lookup).await {
            return answer?;
        }
        if let Ok(answers) = ANSWERS.try_lock()
            && let Some((received, addresses)) = answers.get(&name)
            && received.elapsed() < MAX_AGE
        {
            return Ok(addresses.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_slow_look_up_falls_back_to_a_recent_answer() {
        // Makes a look-up that takes `seconds`, and returns the answer that was used. Answers are
        // told apart by their ports.
        let ask = async |seconds, answer| {
            let lookup = async move {
                sleep(Duration::from_secs(seconds)).await;
                Ok(vec![([127, 0, 0, 1], answer).into()])
            };
            or_recent(("db.invalid".into(), 1), lookup).await.unwrap()[0].port()
        };

        // The first slow look-up has no recent answer to use. The second uses the fast one's
        // answer.
        assert_eq!([ask(5, 1).await, ask(0, 2).await, ask(5, 3).await], [1, 2, 2]);

        // The late answer 3 was stored, and is still recent.
        sleep(MAX_AGE / 2).await;
        assert_eq!(ask(5, 4).await, 3);

        // Now all stored answers are too old.
        sleep(MAX_AGE * 2).await;
        assert_eq!(ask(5, 5).await, 5);
    }
}
