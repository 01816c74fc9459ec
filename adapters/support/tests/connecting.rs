//! Reconnection and staggered connects, in paused time.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::{
    fmt,
    sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst},
    time::Duration,
};

use futures_util::future::join_all;
use tenure_core::Failure;
use tenure_store::{StoreError, StoreUrl};
use tenure_support::{Connector, Reconnecting, connecting, race_connect};
use tokio::time::{Instant, sleep};

const SECOND: Duration = Duration::from_secs(1);

/// A server whose connects succeed after `delay`. A connection is just a flag for its health.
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
    let start = Instant::now();
    assert_eq!(server.get(Some(60 * SECOND)).await.unwrap_err().failure(), Failure::NotSent);
    // The default connect timeout is 15 s. Attempts began at 0, 4.5, 9 and 13.5 s.
    assert_eq!((start.elapsed(), server.is_connecting()), (15 * SECOND, false));
    assert_eq!(server.connector().attempts.load(SeqCst), 4);
}

#[tokio::test(start_paused = true)]
async fn dropping_the_store_ends_its_connect() {
    let server = server(3_600 * SECOND);
    server.get(Some(SECOND)).await.unwrap_err();
    drop(server);
    sleep(SECOND).await;
    assert_eq!(tokio::runtime::Handle::current().metrics().num_alive_tasks(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_second_attempt_replaces_a_silent_one_but_does_not_end_a_slow_one() {
    // Each attempt is given as its duration in seconds and its outcome, which carries its number.
    // The third is repeated. Returns the overall outcome and the milliseconds until it.
    let run = async |attempts: [(u32, Result<u8, u8>); 3]| {
        let start = Instant::now();
        let count = AtomicU32::new(0);
        let outcome = connecting::hedged(|| async {
            let (seconds, outcome) = attempts[count.fetch_add(1, SeqCst).min(2) as usize];
            sleep(seconds * SECOND).await;
            outcome
        });
        (outcome.await, start.elapsed().as_millis())
    };

    // The second attempt starts after 4.5 s. If it fails, the third starts 0.5 s later.
    assert_eq!(run([(99, Ok(1)), (0, Ok(2)), (0, Ok(3))]).await, (Ok(2), 4_500));
    assert_eq!(run([(99, Ok(1)), (0, Err(2)), (0, Ok(3))]).await, (Ok(3), 5_000));

    // The first attempt's outcome ends the connect, whether it is a late success or an error.
    assert_eq!(run([(20, Ok(1)), (0, Err(2)), (0, Err(3))]).await, (Ok(1), 20_000));
    assert_eq!(run([(1, Err(1)), (0, Ok(2)), (0, Ok(3))]).await, (Err(1), 1_000));
}

#[test]
fn connect_timeout_is_in_seconds_unless_it_has_a_unit() {
    let read = |value| {
        let mut url = StoreUrl::parse(&format!("any://host?connect_timeout={value}")).unwrap();
        connecting::take_timeout(url.options()).ok().map(|limit| limit.as_millis())
    };
    assert_eq!(
        ["30", "2.5", "7s", "250ms", ""].map(read),
        [30_000, 2_500, 7_000, 250, 15_000].map(Some)
    );
    // No limit is represented as a year.
    assert_eq!(["0", "-1", "1e300"].map(read), [Some(365 * 86_400_000); 3]);
    assert_eq!(["soon", "nan", "5m"].map(read), [None; 3]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_host_delays_the_next_by_the_stagger_and_a_failed_one_not_at_all() {
    // Each host is given as the seconds until its outcome, and that outcome, which carries its
    // number.
    let host = |(seconds, outcome): (u32, Result<u8, u8>)| async move {
        sleep(seconds * SECOND).await;
        outcome
    };
    let start = Instant::now();
    let hosts = [(60, Ok(1)), (0, Err(2)), (0, Ok(3))];
    assert_eq!(race_connect(hosts.map(host), SECOND).await, Ok(3));
    assert_eq!(start.elapsed(), SECOND);

    // A slow host can still succeed. If all fail, the errors are in the order of their arrival.
    assert_eq!(race_connect([(9, Ok(1)), (0, Err(2))].map(host), SECOND).await, Ok(1));
    assert_eq!(race_connect([(9, Err(1)), (0, Err(2))].map(host), SECOND).await, Err(vec![2, 1]));
}
