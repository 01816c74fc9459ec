//! Continues a session after a refused login.
//!
//! The client library logs in with the session's first password whenever it reconnects, and gives
//! up at the first refusal. The servers keep the session until its timeout.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use zookeeper_client::{Client, Error};

use crate::address::Address;

const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Returns a new client for the session of `refused`, or `None` if the session is gone or the login
/// is refused for its whole timeout. Each attempt may restart that timeout on the servers, so there
/// must be a limit.
pub(crate) async fn resume(refused: &Client, address: &Address) -> Option<Client> {
    let started = Instant::now();
    let mut pause = FIRST_PAUSE;
    while started.elapsed() < refused.session_timeout() {
        match address.resume(refused).await {
            Ok(client) => return Some(catch_up(client).await),
            Err(Error::AuthFailed) => sleep(pause).await,
            Err(_) => break,
        }
        pause = LONGEST_PAUSE.min(2 * pause);
    }
    None
}

/// Syncs the new client's server, which may lag behind the last transaction that the old client
/// saw. The client is returned in any case, because without it the session would expire.
async fn catch_up(client: Client) -> Client {
    while client.sync("/").await.is_err() && !client.state().is_terminated() {
        sleep(FIRST_PAUSE).await;
    }
    client
}
