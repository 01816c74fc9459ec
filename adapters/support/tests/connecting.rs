//! Reconnection and staggered connects, in paused time.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::{
    fmt,
    sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst},
    time::Duration,
};

use futures_util::future::join_all;
use tenure_core::Failure;
use tenure_store::StoreError;
use tenure_support::{Connector, Reconnecting, race_connect};
use tokio::time::{Instant, sleep};

const SECOND: Duration = Duration::from_secs(1);

struct Server {
    delay: Duration,
    attempts: AtomicU32,
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("server")
    }
}

impl Connector for Server {
    type Connection = AtomicBool;

    async fn connect(&self) -> Result<AtomicBool, StoreError> {
        self.attempts.fetch_add(1, SeqCst);
        sleep(self.delay).await;
        Ok(AtomicBool::new(true))
    }

    fn is_healthy(connection: &AtomicBool) -> bool {
        connection.load(SeqCst)
    }
}

fn server(delay: Duration) -> Reconnecting<Server> {
    Reconnecting::new(Server { delay, attempts: AtomicU32::new(0) })
}

async fn break_connection(server: &Reconnecting<Server>) {
    server.get(None).await.unwrap().store(false, SeqCst);
}

#[tokio::test(start_paused = true)]
async fn concurrent_requests_share_each_connection() {
    let server = server(SECOND);
    for attempts in 1..=2 {
        assert!(join_all((0..10).map(|_| server.get(None))).await.iter().all(Result::is_ok));
        assert_eq!(server.connector().attempts.load(SeqCst), attempts);
        break_connection(&server).await;
    }
}

#[tokio::test(start_paused = true)]
async fn connecting_continues_after_a_request_times_out() {
    let server = server(2 * SECOND);
    let start = Instant::now();
    assert_eq!(server.get(Some(SECOND)).await.unwrap_err().failure(), Failure::NotSent);
    assert!(start.elapsed() < SECOND && server.is_connecting());
    sleep(2 * SECOND).await;
    assert!(server.current().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_silent_server_does_not_block_later_attempts() {
    let server = server(3_600 * SECOND);
    for _ in 0..2 {
        assert!(server.get(Some(60 * SECOND)).await.is_err());
    }
    assert_eq!(server.connector().attempts.load(SeqCst), 2);
}

#[tokio::test(start_paused = true)]
async fn a_slow_host_delays_the_next_by_the_stagger_and_a_failed_one_not_at_all() {
    let host = |(seconds, outcome): (u32, Result<u8, u8>)| async move {
        sleep(seconds * SECOND).await;
        outcome
    };
    let start = Instant::now();
    let hosts = [(60, Ok(1)), (0, Err(2)), (0, Ok(3))];
    assert_eq!(race_connect(hosts.map(host), SECOND).await, Ok(3));
    assert_eq!(start.elapsed(), SECOND);
    assert_eq!(race_connect([(9, Ok(1)), (0, Err(2))].map(host), SECOND).await, Ok(1));
    assert_eq!(race_connect([(9, Err(1)), (0, Err(2))].map(host), SECOND).await, Err(vec![2, 1]));
}
