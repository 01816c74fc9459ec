//! Many clients that contend for one lock with a fair queue.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use tenure::Lock;
use tenure_redis::RedisStore;
use tokio::{
    runtime::{Builder, Runtime},
    time::{Instant, timeout},
};

use crate::{
    asking::{connect, name, run, send, watch},
    cluster::until,
    renewals::script_count,
    support::Server,
};

const CLIENTS: usize = 20;
const WAITERS_PER_CLIENT: usize = 25;
const TIMEOUT: Duration = Duration::from_secs(120);

/// A critical section that checks mutual exclusion and token order, and counts its visits.
#[derive(Default)]
struct CriticalSection {
    occupied: AtomicBool,
    highest: AtomicU64,
    visits: AtomicU64,
}

impl CriticalSection {
    /// Acquires the lock, enters and leaves the section, and releases the lock.
    async fn visit(self: Arc<Self>, lock: Lock) {
        let guard = lock.acquire().await.unwrap();
        assert!(!self.occupied.swap(true, Ordering::SeqCst), "two at once");
        let token = guard.token().get();
        assert!(self.highest.swap(token, Ordering::SeqCst) < token);
        tokio::task::yield_now().await;
        self.visits.fetch_add(1, Ordering::SeqCst);
        self.occupied.store(false, Ordering::SeqCst);
        guard.release().await;
    }

    fn visits(&self) -> u64 {
        self.visits.load(Ordering::SeqCst)
    }
}

/// Returns the lock "room" on a new client with a fair queue.
async fn lock(server: &Server) -> Lock {
    let store = RedisStore::connect(&format!("{}?queue=fair", server.url())).await.unwrap();
    Lock::builder(store, "room").ttl(Duration::from_secs(12)).build().unwrap()
}

/// Returns the length of the queue.
async fn waiting(server: &Server) -> usize {
    let queues: Vec<String> = server.raw(&["KEYS", "__tenure:1:queue:*"]).await;
    let Some(queue) = queues.first() else { return 0 };
    server.raw::<usize>(&["LLEN", queue]).await
}

async fn until_no_keys_are_left(server: &Server) {
    let left = async || server.keys().await;
    until("only the counter", async || left().await == ["__tenure:1:token"]).await;
    let channels = async || server.raw::<Vec<String>>(&["PUBSUB", "CHANNELS"]).await;
    until("no subscription", async || channels().await.is_empty()).await;
}

#[tokio::test]
async fn hand_off_cost_is_independent_of_queue_length() {
    let server = Server::start(&[]);
    let room = Arc::<CriticalSection>::default();

    // Hold the lock until all waiters have joined the queue.
    let first = lock(&server).await.acquire().await.unwrap();
    let mut visits = Vec::new();
    for _ in 0..CLIENTS {
        let lock = lock(&server).await;
        visits.extend(
            (0..WAITERS_PER_CLIENT).map(|_| tokio::spawn(Arc::clone(&room).visit(lock.clone()))),
        );
    }
    let waiter_count = visits.len();
    until("all wait", async || waiting(&server).await == waiter_count).await;

    // Release it, and count the requests until every waiter has had the lock.
    let before = script_count(&server).await;
    let started = Instant::now();
    first.release().await;
    timeout(TIMEOUT, join_all(visits)).await.unwrap().into_iter().for_each(Result::unwrap);
    assert_eq!(room.visits(), waiter_count as u64);

    // Each waiter sends one claim and one release. It also renews every 4 s, and polls every 2.5 s,
    // or every 250 ms near the front of the queue.
    let seconds = started.elapsed().as_secs() + 1;
    let requests = script_count(&server).await - before;
    let limit = waiter_count as u64 * (2 + seconds) + seconds * 20;
    assert!(requests <= limit, "{requests} in {seconds} s");
    until_no_keys_are_left(&server).await;
}

#[tokio::test]
async fn killed_clients_do_not_stall_queue_or_leave_keys() {
    const ROUNDS: usize = 4;
    let server = Server::start(&[]);
    let room = Arc::<CriticalSection>::default();

    // A tenth of the clients run on runtimes that will shut down without releasing anything.
    let victims: Vec<Runtime> = (0..CLIENTS / 10)
        .map(|_| Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap())
        .collect();
    for victim in &victims {
        let lock = victim.spawn({
            let url = format!("{}?queue=fair", server.url());
            async move { RedisStore::connect(&url).await.unwrap() }
        });
        let store = lock.await.unwrap();
        for _ in 0..WAITERS_PER_CLIENT {
            let lock =
                Lock::builder(store.clone(), "room").ttl(Duration::from_secs(6)).build().unwrap();
            victim.spawn(async move {
                loop {
                    // The shutdown can interrupt this at any point.
                    let guard = lock.acquire().await.unwrap();
                    guard.release().await;
                }
            });
        }
    }

    // The other clients visit the critical section again and again.
    let mut visits = Vec::new();
    for _ in victims.len()..CLIENTS {
        let lock = lock(&server).await;
        let room = Arc::clone(&room);
        visits.push(tokio::spawn(async move {
            for _ in 0..ROUNDS * WAITERS_PER_CLIENT {
                Arc::clone(&room).visit(lock.clone()).await;
            }
        }));
    }

    // Kill the next victim after each quarter of the visits.
    let visits_after_quarters =
        |part: usize| (visits.len() * ROUNDS * WAITERS_PER_CLIENT * part / 4) as u64;
    for (number, victim) in victims.into_iter().enumerate() {
        until("some visits", async || room.visits() >= visits_after_quarters(number + 1)).await;
        victim.shutdown_background();
    }
    timeout(TIMEOUT, join_all(visits)).await.unwrap().into_iter().for_each(Result::unwrap);
    until_no_keys_are_left(&server).await;
}

#[tokio::test]
async fn waiters_that_were_skipped_while_disconnected_enqueue_again() {
    let server = Server::start(&[]);
    run(&server, "ACL SETUSER app on >pw ~* &* +@all").await;
    let first = lock(&server).await.acquire().await.unwrap();
    let store = connect(format!("redis://app:pw@127.0.0.1:{}?queue=fair", server.port())).await;
    // A release skips only the entries that were made or polled while their client was subscribed.
    send(&store, &name("room"), watch(1)).await.unwrap();

    // Most entries are dormant, and none is renewed within the limit.
    let lock = Lock::builder(store, "room").ttl(TIMEOUT * 30).build().unwrap();
    let room = Arc::<CriticalSection>::default();
    let visit = |_| tokio::spawn(Arc::clone(&room).visit(lock.clone()));
    let visits: Vec<_> = (0..WAITERS_PER_CLIENT).map(visit).collect();
    until("all wait", async || waiting(&server).await == visits.len()).await;

    let mut admin = redis::Client::open(server.url()).unwrap().get_connection().unwrap();
    let max_clients = |limit: u32| redis::cmd("CONFIG").arg(("SET", "maxclients", limit)).clone();
    max_clients(1).exec(&mut admin).unwrap();
    redis::cmd("CLIENT").arg(("KILL", "USER", "app")).exec(&mut admin).unwrap();
    first.release().await;
    let mut keys: Vec<String> = redis::cmd("KEYS").arg("*").query(&mut admin).unwrap();
    keys.sort();
    assert_eq!(keys, ["__tenure:1:run", "__tenure:1:token"]);
    max_clients(100).exec(&mut admin).unwrap();

    timeout(TIMEOUT, join_all(visits)).await.unwrap().into_iter().for_each(Result::unwrap);
    drop(lock);
    until_no_keys_are_left(&server).await;
}
