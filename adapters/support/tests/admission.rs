//! Batching and back-pressure, on a simulated server and a paused clock.

#![expect(clippy::unwrap_used, reason = "these are tests")]

use std::{
    fmt,
    future::pending,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{FutureExt as _, future::join_all};
use tenure_core::{Failure, Nonce, Promise, Reply, RequestKind, Token};
use tenure_store::{Call, ErrorKind, LockName, Notices, StoreError};
use tenure_support::{
    Connector,
    admission::{LeaseConnection, Operation, Request, Scheduler},
    locked,
};
use tokio::{
    runtime::Handle,
    task::{spawn, unconstrained},
    time::{Instant, sleep, sleep_until, timeout},
};

const TTL: Duration = Duration::from_secs(6);
const TIME_LEFT: Duration = Duration::from_secs(1);
const NONCE: Nonce = Nonce::from_bytes([1; 16]);
const ACQUIRE: RequestKind = RequestKind::Acquire { nonce: NONCE, term: TTL, block: false };
const RENEW: RequestKind = RequestKind::Renew { nonce: NONCE, term: TTL };
const RELEASE: RequestKind = RequestKind::Release { nonce: NONCE };

/// A server that takes 5 ms for a commit and 1 ms for a row. It can keep nearly 2,000 leases
/// renewed.
#[derive(Clone, Default)]
struct Server {
    /// The first request of each statement, and the number of requests.
    log: Arc<Mutex<Vec<(RequestKind, usize)>>>,
    /// If set, the next statement gets no reply.
    silent: Arc<AtomicBool>,
}

struct Connection {
    server: Server,
    busy: tokio::sync::Mutex<()>,
    discarded: AtomicBool,
    runtime: Handle,
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("server")
    }
}

impl Connector for Server {
    type Connection = Connection;

    async fn connect(&self) -> Result<Connection, StoreError> {
        Ok(Connection {
            server: self.clone(),
            busy: tokio::sync::Mutex::default(),
            discarded: AtomicBool::default(),
            runtime: Handle::current(),
        })
    }

    fn is_healthy(connection: &Connection) -> bool {
        !connection.discarded.load(Ordering::Relaxed)
    }
}

impl Connection {
    async fn run(&self, kind: RequestKind, rows: usize) -> Reply {
        let _guard = self.busy.lock().await;
        locked(&self.server.log).push((kind, rows));
        if self.server.silent.swap(false, Ordering::Relaxed) {
            pending::<()>().await;
        }
        sleep(Duration::from_millis(5 + rows as u64)).await;
        if kind == ACQUIRE {
            Reply::Granted { nonce: NONCE, token: Token::MIN, promise: Promise::Term(TTL) }
        } else if kind == RENEW {
            Reply::Renewed { term: TTL }
        } else {
            Reply::Released
        }
    }
}

impl LeaseConnection for Connection {
    async fn execute(&self, request: Request<'_>, _: Duration) -> Result<Reply, StoreError> {
        Ok(self.run(request.kind, 1).await)
    }

    async fn execute_batch(
        &self,
        _: Operation,
        requests: &[Request<'_>],
        _: Duration,
    ) -> Result<Vec<Option<Reply>>, StoreError> {
        Ok(vec![Some(self.run(requests[0].kind, requests.len()).await); requests.len()])
    }

    fn discard(&self) {
        self.discarded.store(true, Ordering::Relaxed);
    }

    fn runtime(&self) -> &Handle {
        &self.runtime
    }
}

async fn start() -> (Server, Arc<Scheduler<Server>>) {
    let server = Server::default();
    let scheduler = Scheduler::new(server.clone());
    scheduler.connection().get(None).await.unwrap();
    (server, Arc::new(scheduler))
}

async fn send(
    scheduler: &Scheduler<Server>,
    lock: usize,
    request: RequestKind,
) -> Result<Reply, StoreError> {
    let lock = &LockName::new(lock.to_string()).unwrap();
    let notices = &Notices::new(|_| {});
    scheduler.execute(Call { lock, request, time_left: Some(TIME_LEFT), notices }).await
}

/// Asserts that `error` is a temporary refusal for overload, and returns the pause that it asks
/// for.
#[track_caller]
fn assert_overloaded(error: &StoreError) -> Duration {
    assert_eq!(error.kind(), ErrorKind::Overloaded, "{error}");
    let Failure::Refused { permanent: false, retry_after: Some(pause) } = error.failure() else {
        panic!("{error:?}")
    };
    pause
}

#[tokio::test(start_paused = true)]
async fn at_twice_the_capacity_every_renewal_is_in_time_and_releases_make_room() {
    let (_, scheduler) = start().await;
    let end = Instant::now() + TTL * 5;
    let holders = (0..4000).map(|lock| {
        let scheduler = Arc::clone(&scheduler);
        spawn(async move {
            let mut sent = Instant::now();
            while let Err(error) = send(&scheduler, lock, ACQUIRE).await {
                sleep(assert_overloaded(&error)).await;
                sent = Instant::now();
                if sent > end {
                    return None;
                }
            }
            while sent < end + TTL / 2 {
                sleep_until(sent + TTL / 3).await;
                sent = Instant::now();
                timeout(TIME_LEFT, send(&scheduler, lock, RENEW)).await.unwrap().unwrap();
            }
            Some(lock)
        })
    });
    let held: Vec<_> = join_all(holders).await.into_iter().filter_map(Result::unwrap).collect();
    assert!((800..1400).contains(&held.len()), "{}", held.len());

    assert_overloaded(&send(&scheduler, 4000, ACQUIRE).await.unwrap_err());
    join_all(held.iter().take(500).map(|lock| send(&scheduler, *lock, RELEASE))).await;
    send(&scheduler, 4000, ACQUIRE).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn leases_that_expire_stop_counting() {
    let (_, scheduler) = start().await;
    for round in 0..3 {
        join_all((0..600).map(|lock| send(&scheduler, round * 600 + lock, ACQUIRE))).await;
    }
    assert_overloaded(&send(&scheduler, 4000, ACQUIRE).await.unwrap_err());
    sleep(TTL).await;
    send(&scheduler, 4000, ACQUIRE).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_lone_request_is_sent_by_its_caller() {
    let (server, scheduler) = start().await;
    for count in 1..=5 {
        assert!(send(&scheduler, 0, ACQUIRE).now_or_never().is_none());
        assert_eq!(locked(&server.log).len(), count);
    }
}

#[tokio::test(start_paused = true)]
async fn renewals_go_first_and_requests_share_statements() {
    let (server, scheduler) = start().await;
    let requests = [ACQUIRE; 14].into_iter().chain([RELEASE; 5]).chain([RENEW; 7]);
    let sent = requests.enumerate().map(|(lock, request)| send(&scheduler, lock, request));
    assert!(join_all(sent).await.iter().all(Result::is_ok));
    let alone = (ACQUIRE, 1);
    let log = locked(&server.log);
    assert_eq!(*log, [alone, alone, (RENEW, 7), (RELEASE, 5), alone, alone, (ACQUIRE, 10)]);
}

#[tokio::test(start_paused = true)]
async fn a_queued_acquire_is_not_sent_after_it_is_dropped_or_released() {
    let (server, scheduler) = start().await;
    let (_, _, (), overtaken, _) = tokio::join!(
        biased;
        send(&scheduler, 0, RENEW),
        send(&scheduler, 1, RENEW),
        async { assert!(send(&scheduler, 2, ACQUIRE).now_or_never().is_none()) },
        send(&scheduler, 3, ACQUIRE),
        send(&scheduler, 3, RELEASE),
    );
    assert_eq!(overtaken.unwrap_err().failure(), Failure::NotSent);
    sleep(TTL).await;
    assert_eq!(*locked(&server.log), [(RENEW, 1), (RENEW, 1), (RELEASE, 1)]);
}

#[tokio::test(start_paused = true)]
async fn the_queue_of_acquires_is_bounded() {
    let (_, scheduler) = start().await;
    let mut waiting: Vec<_> = (0..65_536 + 2)
        .map(|lock| Box::pin(unconstrained(send(&scheduler, lock, ACQUIRE))))
        .collect();
    assert!(waiting.iter_mut().all(|acquire| acquire.now_or_never().is_none()));
    assert_overloaded(&send(&scheduler, 0, ACQUIRE).now_or_never().unwrap().unwrap_err());
}

#[tokio::test(start_paused = true)]
async fn a_batch_without_a_reply_does_not_block_the_queue() {
    let (server, scheduler) = start().await;
    let stuck = join_all((0..5).map(|lock| send(&scheduler, lock, RENEW)));
    let later = async {
        // The two direct requests have begun.
        sleep(Duration::from_millis(8)).await;
        server.silent.store(true, Ordering::Relaxed);
        sleep(TIME_LEFT / 2).await;
        timeout(TIME_LEFT, send(&scheduler, 9, RENEW)).await.unwrap().unwrap();
    };
    let (stuck, ()) = tokio::join!(stuck, later);
    assert_eq!(stuck[4].as_ref().unwrap_err().failure(), Failure::Unknown);
}
