//! Checks which error a caller gets when a burst of acquires overloads the store.
//!
//! The PostgreSQL store limits its requests in flight with a `Scheduler`, which queues the rest in
//! the client. This is called admission control. The tests put that scheduler in front of a slow,
//! simulated server, and send it bursts whose timing comes from a seed.

use std::{
    collections::HashSet,
    fmt,
    future::ready,
    mem,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::join_all;
use tenure::{ErrorKind, Guarantees, Lock, LockName, RwLock, Semaphore, Store, StoreError};
use tenure_core::{Reply, Waiting};
use tenure_memory::MemoryStore;
use tenure_store::{Call, Executing, Inspecting, Notices, Profile};
use tenure_support::{
    Connector,
    admission::{LeaseConnection, Operation, Request, Scheduler},
};
use tokio::{
    runtime::Handle,
    time::{sleep, timeout},
};

use crate::world::{MS, SECOND, World};

const SEEDS: u64 = 12;
const CALLERS: usize = 150;

/// A simulated database server, which executes one statement at a time.
#[derive(Clone, Debug)]
struct Server {
    store: MemoryStore,
    /// How long the server takes for each request in a statement.
    row_time: Arc<Mutex<Duration>>,
    /// Held while a statement runs.
    executing: Arc<tokio::sync::Mutex<()>>,
    /// The lock names of the acquires received so far, without a suffix such as `~slot~0`.
    received: Arc<Mutex<HashSet<Vec<u8>>>>,
    runtime: Handle,
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("server")
    }
}

impl Connector for Server {
    type Connection = Self;

    async fn connect(&self) -> Result<Self, StoreError> {
        Ok(self.clone())
    }

    fn is_healthy(_: &Self) -> bool {
        true
    }
}

impl Server {
    /// Executes `requests` as one statement, and returns their replies.
    async fn run(&self, requests: &[Request<'_>]) -> Vec<Reply> {
        for request in requests {
            if let tenure_core::RequestKind::Acquire { .. } = request.kind {
                let name = request.lock.as_bytes().split(|byte| *byte == b'~').next().unwrap();
                self.received.lock().unwrap().insert(name.to_vec());
            }
        }

        let _executing = self.executing.lock().await;
        let row_time = *self.row_time.lock().unwrap();
        let notices = &Notices::new(drop);
        let mut replies = Vec::new();
        for &Request { lock, kind, .. } in requests {
            sleep(row_time).await;
            let call = Call { lock, request: kind, time_left: None, notices };
            replies.push(self.store.execute(call).await.unwrap().reply);
        }
        replies
    }

    fn has_received(&self, lock: &Lock) -> bool {
        self.received.lock().unwrap().contains(lock.name().as_bytes())
    }
}

impl LeaseConnection for Server {
    async fn execute(&self, request: Request<'_>, _: Duration) -> Result<Reply, StoreError> {
        Ok(self.run(&[request]).await[0])
    }

    async fn execute_batch(
        &self,
        _: Operation,
        requests: &[Request<'_>],
        _: Duration,
    ) -> Result<Vec<Option<Reply>>, StoreError> {
        Ok(self.run(requests).await.into_iter().map(Some).collect())
    }

    fn discard(&self) {}

    fn runtime(&self) -> &Handle {
        &self.runtime
    }
}

/// A store that sends its requests to a [`Server`] through the real admission control.
#[derive(Clone, Debug)]
struct Scheduled {
    store: MemoryStore,
    scheduler: Arc<Scheduler<Server>>,
    readers: Arc<Readers>,
}

impl Store for Scheduled {
    fn profile(&self) -> Profile {
        self.store.profile()
    }

    fn guarantees(&self) -> &Guarantees {
        self.store.guarantees()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { Ok(self.scheduler.execute(call).await?.into()) })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        self.store.inspect(lock)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        Some(Arc::<Readers>::clone(&self.readers))
    }
}

/// The store that readers use. Their requests are not batched, so each one waits for `executing` in
/// its own future.
#[derive(Debug)]
struct Readers {
    store: Arc<dyn Store>,
    row_time: Duration,
    executing: tokio::sync::Mutex<()>,
}

impl Store for Readers {
    fn profile(&self) -> Profile {
        self.store.profile()
    }

    fn guarantees(&self) -> &Guarantees {
        self.store.guarantees()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move {
            call.notices.admission().hold_back();
            let _executing = self.executing.lock().await;
            call.notices.admission().admit();
            sleep(self.row_time).await;
            self.store.execute(call).await
        })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        self.store.inspect(lock)
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Caller {
    /// Its local queue runs the attempt.
    Queued,
    /// It runs its own attempt.
    Direct,
    /// It is cancelled, and then asks for the cause, as Go does.
    Cancelled,
    Permit,
}

struct Process {
    world: World,
    server: Server,
    store: Arc<dyn Store>,
    caller: Caller,
}

impl Process {
    async fn start(caller: Caller, row_time: Duration) -> Self {
        let world = World::new(Waiting::Poll);
        let server = Server {
            store: world.store.clone(),
            row_time: Arc::new(Mutex::new(row_time)),
            executing: Arc::default(),
            received: Arc::default(),
            runtime: Handle::current(),
        };
        let scheduler = Arc::new(Scheduler::new(server.clone()));
        let readers =
            Readers { store: world.store.shared().unwrap(), row_time, executing: ().into() };
        let store = Scheduled { store: world.store.clone(), scheduler, readers: readers.into() };
        let store: Arc<dyn Store> = if caller == Caller::Direct {
            Arc::new(store)
        } else {
            Arc::new(tenure::connect_with(move || ready(Ok(store.clone()))).await.unwrap())
        };

        let process = Self { world, server, store, caller };
        // The library knows a store by its address, so no other test may reuse this one.
        mem::forget(process.lock(0));
        process
    }

    fn lock(&self, number: usize) -> Lock {
        let builder = Lock::builder(Arc::clone(&self.store), format!("order:{number}"));
        builder.clock(self.world.clock.clone()).build().unwrap()
    }

    async fn acquire(&self, lock: &Lock, limit: Duration) -> Result<(), ErrorKind> {
        match self.caller {
            Caller::Queued | Caller::Direct => {
                lock.acquire_timeout(limit).await.map(drop).map_err(|error| error.kind())
            }
            Caller::Permit => {
                let semaphore = Semaphore::slots_only(lock.clone(), 2).unwrap();
                semaphore.acquire_timeout(limit).await.map(drop).map_err(|error| error.kind())
            }
            Caller::Cancelled => {
                let obstacle = lock.track_obstacle();
                if let Ok(result) = timeout(limit, lock.acquire()).await {
                    return result.map(drop).map_err(|error| error.kind());
                }
                Err(match obstacle() {
                    Some(Ok(_)) => ErrorKind::Busy,
                    Some(Err(error)) => error.kind(),
                    None => ErrorKind::Unreachable,
                })
            }
        }
    }

    /// Returns the error of each caller that is not served, and whether its request was sent. That
    /// is `None` if it was sent just as the wait ended.
    async fn burst(&self, limit: Duration) -> Vec<(ErrorKind, Option<bool>)> {
        let calls = (0..CALLERS).map(async |number| {
            let lock = self.lock(number);
            let sent_by = async |time| {
                sleep(time).await;
                self.server.has_received(&lock)
            };
            let (result, before, after) = tokio::join!(
                self.acquire(&lock, limit),
                sent_by(limit - 3 * MS),
                sent_by(limit + 3 * MS)
            );
            Some((result.err()?, (before == after).then_some(after)))
        });
        join_all(calls).await.into_iter().flatten().collect()
    }
}

async fn only_unsent_requests_are_overloaded(caller: Caller) {
    tenure::simulate_thread();
    let mut seen = HashSet::new();
    for seed in 0..SEEDS {
        let mut random = fastrand::Rng::with_seed(seed);
        let process = Process::start(caller, random.u32(30..400) * MS).await;
        for (kind, was_sent) in process.burst(random.u32(50..3500) * MS).await {
            let Some(was_sent) = was_sent else { continue };
            let expected = if was_sent { ErrorKind::Unreachable } else { ErrorKind::Overloaded };
            assert_eq!(kind, expected, "seed {seed}");
            seen.insert(was_sent);
        }
    }
    assert_eq!(seen.len(), 2, "the seeds must reach both cases");
}

#[tokio::test(start_paused = true)]
async fn a_timeout_in_a_local_queue_is_overloaded_only_if_unsent() {
    only_unsent_requests_are_overloaded(Caller::Queued).await;
}

#[tokio::test(start_paused = true)]
async fn a_direct_timeout_is_overloaded_only_if_unsent() {
    only_unsent_requests_are_overloaded(Caller::Direct).await;
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_wait_is_overloaded_only_if_unsent() {
    only_unsent_requests_are_overloaded(Caller::Cancelled).await;
}

#[tokio::test(start_paused = true)]
async fn a_permits_timeout_is_overloaded_only_if_unsent() {
    only_unsent_requests_are_overloaded(Caller::Permit).await;
}

#[tokio::test(start_paused = true)]
async fn a_past_overload_does_not_explain_a_silent_server() {
    tenure::simulate_thread();
    for caller in [Caller::Queued, Caller::Direct, Caller::Cancelled, Caller::Permit] {
        let process = Process::start(caller, 100 * MS).await;
        let lock = process.lock(CALLERS - 1);
        let _keeps_the_outcomes = lock.track_obstacle();
        process.burst(SECOND).await;
        sleep(60 * SECOND).await;
        process.acquire(&lock, SECOND).await.unwrap();
        sleep(SECOND).await;

        *process.server.row_time.lock().unwrap() = 60 * SECOND;
        assert_eq!(process.acquire(&lock, SECOND).await, Err(ErrorKind::Unreachable), "{caller:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_waiter_that_has_met_a_holder_stays_busy() {
    tenure::simulate_thread();
    for caller in [Caller::Queued, Caller::Cancelled] {
        let process = Process::start(caller, 100 * MS).await;
        let _holder = process.world.lock(&format!("order:{CALLERS}")).acquire().await.unwrap();
        let later_burst = async {
            sleep(200 * MS).await;
            process.burst(3 * SECOND).await
        };

        let lock = process.lock(CALLERS);
        let (result, _) = tokio::join!(process.acquire(&lock, 2 * SECOND), later_burst);
        assert_eq!(result, Err(ErrorKind::Busy), "{caller:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_sent_does_not_hide_later_ones_for_its_name() {
    tenure::simulate_thread();
    let process = Process::start(Caller::Cancelled, 300 * MS).await;
    let lock = RwLock::from_lock(process.lock(0)).unwrap();
    let obstacle = lock.lock().track_obstacle();

    let readers = join_all((0..20).map(|_| lock.read()));
    assert!(timeout(SECOND, readers).await.is_err());
    assert_eq!(obstacle().unwrap().unwrap_err().kind(), ErrorKind::Overloaded);
}

#[tokio::test(start_paused = true)]
async fn a_later_waiter_is_overloaded_by_the_request_of_the_first() {
    tenure::simulate_thread();
    let process = Process::start(Caller::Queued, 100 * MS).await;
    let later = async {
        sleep(SECOND).await;
        process.acquire(&process.lock(CALLERS - 1), SECOND).await
    };

    let (_, result) = tokio::join!(process.burst(3 * SECOND), later);
    assert_eq!(result, Err(ErrorKind::Overloaded));
}
