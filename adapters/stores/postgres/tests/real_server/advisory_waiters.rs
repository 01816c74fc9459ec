//! Tests of many waiters in one process for an advisory lock, with a client like that of
//! `tenure::connect`.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use tenure::{Access, AcquireError, Client, Guard, Lock, Request, Token};
use tenure_postgres::PostgresAdvisoryStore;
use tenure_servers::Proxy;
use tokio::{sync::Notify, task::JoinHandle};

use crate::{asking::in_time, database::Database};

/// The ways to acquire. `None` uses a plain `Lock`. The others use a `Request` with that access, as
/// the bindings and the command do.
const PATHS: [Option<Access>; 3] = [None, Some(Access::Exclusive), Some(Access::Writer)];
/// How many waits a test cancels or lets time out.
const WAITS: usize = 200;
/// The most connections that the client may open for all of those waits.
const FEW_CONNECTIONS: usize = 10;

type Waiter = JoinHandle<Result<Token, AcquireError>>;

/// A client behind a proxy, and a rival that holds its lock.
struct Contest {
    client: Client,
    rival: Guard,
    proxy: Proxy,
    path: Option<Access>,
    database: Database,
}

impl Contest {
    async fn new(path: Option<Access>) -> Self {
        let database = Database::new().await;
        let rival = Lock::new(database.advisory().await, "a").unwrap().acquire().await.unwrap();

        let proxy = Proxy::start_as_nat(database.port()).await.unwrap();
        let url = database.url_at(proxy.port());
        let connect = move || {
            let url = url.clone();
            async move { PostgresAdvisoryStore::connect(&url).await }
        };
        let client = tenure::connect_with(connect).await.unwrap();
        Self { client, rival, proxy, path, database }
    }

    /// Starts a waiter that releases the lock at once. Returns when it has been told of the holder.
    async fn start_waiter(&self, timeout: Option<Duration>) -> Waiter {
        let contended = Arc::new(Notify::new());
        let notify = Arc::clone(&contended);
        let builder = Lock::builder(self.client.clone(), "a");
        let lock = builder.on_contended(move |_| notify.notify_one()).build().unwrap();

        let waiter = tokio::spawn(acquire(lock, self.path, timeout));
        in_time(contended.notified()).await;
        waiter
    }

    fn assert_few_connections(&self) {
        let opened = self.proxy.connections();
        assert!(opened <= FEW_CONNECTIONS, "{:?} opened {opened} connections", self.path);
    }
}

pub(crate) async fn acquire(
    lock: Lock,
    path: Option<Access>,
    timeout: Option<Duration>,
) -> Result<Token, AcquireError> {
    let Some(access) = path else {
        return Ok(lock.acquire_timeout(timeout.unwrap_or(Duration::MAX)).await?.token());
    };
    let (guard, _) = Request::new([(lock, access)]).unwrap().acquire_locks(timeout).await?;
    Ok(guard.token("a"))
}

#[tokio::test]
async fn waiters_are_served_in_call_order() {
    for path in PATHS {
        let contest = Contest::new(path).await;
        let mut waiters = Vec::new();
        for _ in 0..30 {
            waiters.push(contest.start_waiter(None).await);
        }

        drop(contest.rival);
        let mut tokens = Vec::new();
        for waiter in waiters {
            tokens.push(in_time(waiter).await.unwrap().unwrap());
        }
        assert!(tokens.is_sorted(), "{path:?} got {tokens:?}");
    }
}

#[tokio::test]
async fn overlapping_cancelled_waits_open_few_connections() {
    for path in PATHS.into_iter().rev() {
        let contest = Contest::new(path).await;
        let mut waiters = VecDeque::new();
        for _ in 0..20 {
            waiters.push_back(contest.start_waiter(None).await);
        }
        contest.database.waits_for("advisory").await;

        // Replace the oldest waiter again and again, so that there is always a waiter.
        for _ in 0..WAITS {
            waiters.push_back(contest.start_waiter(None).await);
            let oldest = waiters.pop_front().unwrap();
            oldest.abort();
            assert!(oldest.await.unwrap_err().is_cancelled());
        }
        contest.assert_few_connections();

        drop(contest.rival);
        for waiter in waiters {
            in_time(waiter).await.unwrap().unwrap();
        }
    }
}

#[tokio::test]
async fn overlapping_timeouts_are_busy_and_open_few_connections() {
    for path in PATHS.into_iter().rev() {
        let contest = Contest::new(path).await;
        let mut waiters = Vec::new();
        for _ in 0..WAITS {
            waiters.push(contest.start_waiter(Some(Duration::from_secs(4))).await);
        }
        let without_timeout = contest.start_waiter(None).await;

        for waiter in waiters {
            let result = waiter.await.unwrap();
            assert!(matches!(result, Err(AcquireError::Busy(_))), "{path:?} got {result:?}");
        }
        contest.assert_few_connections();

        drop(contest.rival);
        in_time(without_timeout).await.unwrap().unwrap();
    }
}
