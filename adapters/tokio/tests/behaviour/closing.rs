//! Closing a store while requests are in flight. The behaviour suite has the cases for every store.

use std::{
    future::{pending, ready},
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use tenure::{
    Client, Election, ErrorKind, Guarantees, Lock, LockName, MultiLock, Period, RwLock, Semaphore,
    Store, Token,
};
use tenure_core::{Assurance, Waiting};
use tenure_memory::{Fault, Gate, Kind, MemoryStore};
use tenure_store::{Call, Executing, Inspecting, Profile, Renewal, Renewals, Renewing};
use tokio::{spawn, sync::watch, time::sleep};

/// A TTL that is longer than any test. If a lock is free, it was released and did not expire.
const TTL: Duration = Duration::from_secs(3_600);

#[tokio::test]
async fn no_form_of_lock_is_released_while_it_is_in_use() {
    let store = MemoryStore::new();
    let client = connect(&store).await;
    let shared = |name| RwLock::from_lock(lock(&client, name)).unwrap();
    let _guards = (
        shared("read").read().await.unwrap(),
        shared("write").write().await.unwrap(),
        Semaphore::from_lock(lock(&client, "permit"), 2).unwrap().acquire().await.unwrap(),
        MultiLock::new([lock(&client, "a"), lock(&client, "b")]).unwrap().acquire().await.unwrap(),
        Election::new(lock(&client, "leader")).unwrap().campaign("here").await.unwrap(),
        lock(&client, "job").once_per(Period::of(TTL)).await.unwrap().unwrap(),
    );

    client.close().await;
    assert_eq!(store.requests(Kind::Release), 0);
}

#[tokio::test]
async fn a_record_that_has_begun_is_written_and_its_lock_released() {
    let store = MemoryStore::new();
    let client = connect(&store).await;
    let period = Period::of(TTL).due(UNIX_EPOCH + TTL);
    let turn = lock(&client, "job").once_per(period).await.unwrap().unwrap();
    let (guard, due) = turn.into_parts();

    // The first request to record the run is lost, so the client closes while a retry is due.
    store.fail_next_of(Kind::Other, Fault::LoseRequest);
    let done = due.finish_and_release(guard.into());
    client.close().await;
    assert!(done.await.unwrap().confirmed && is_free(&store, "job"));

    // The run was recorded: another client finds that the job is not due.
    assert!(lock(&connect(&store).await, "job").once_per(period).await.unwrap().is_none());
}

#[tokio::test]
async fn a_lock_whose_period_is_still_being_checked_is_released() {
    let store = MemoryStore::new();
    let client = connect(&store).await;

    // The check whether the job is due never gets a reply.
    for _ in 0..1_000 {
        store.fail_next_of(Kind::Other, Fault::LoseRequest);
    }
    let job = lock(&client, "job");
    let turn = spawn(async move { job.once_per(Period::of(TTL)).await.map(drop) });
    wait_until(|| store.requests(Kind::Other) > 0).await;

    // The client closes while it holds the lock for that check.
    client.close().await;
    assert_eq!(turn.await.unwrap().unwrap_err().kind(), ErrorKind::Closed);
    assert!(is_free(&store, "job"));
}

#[tokio::test]
async fn a_waiting_multi_lock_releases_its_members_also_while_it_blocks_in_the_store() {
    let blocking = MemoryStore::builder().waiting(Waiting::Block).assurance(Assurance::Session);
    for store in [MemoryStore::new(), blocking.build()] {
        let client = connect(&store).await;
        let _held = lock(&connect(&store).await, "b").acquire().await.unwrap();

        // The multi-lock gets `a` and waits for `b`. With the rival's acquire, that is three
        // requests.
        let both = MultiLock::new([lock(&client, "a"), lock(&client, "b")]).unwrap();
        let waiting = spawn(async move { both.acquire().await.map(drop) });
        wait_until(|| store.requests(Kind::Acquire) >= 3).await;

        client.close().await;
        assert_eq!(waiting.await.unwrap().unwrap_err().kind(), ErrorKind::Closed);
        assert!(is_free(&store, "a") && !is_free(&store, "b"));
    }
}

#[tokio::test]
async fn a_closing_store_takes_no_new_request_and_ends_its_renewals() {
    let store = Stalling { store: MemoryStore::new(), renewing: Arc::new(watch::channel(()).0) };
    let client = connect(&store).await;

    // Start a renewal that never ends.
    let brief = Lock::builder(client.clone(), "brief").ttl(Duration::from_secs(12));
    let _renewed = brief.build().unwrap().acquire().await.unwrap();
    wait_until(|| store.renewing.receiver_count() > 0).await;

    // Start a release whose reply is held back, so that the close cannot finish yet.
    let release = Gate::new();
    store.store.fail_next_of(Kind::Release, Fault::HoldAnswer(release.clone()));
    drop(lock(&client, "job").acquire().await.unwrap());
    release.arrived(1).await;

    // A new request is rejected, and does not reach the store.
    let closing = client.close();
    let admitted = client.fences().unwrap().admit(b"job", Token::MIN).await;
    assert_eq!(admitted.unwrap_err().kind(), ErrorKind::Closed);
    assert_eq!(store.store.requests(Kind::Other), 0);

    // Connecting runs a task on Tenure's thread, after the tasks that the close has woken. By then,
    // the renewal must have been dropped.
    for _ in 0..2 {
        connect(&store).await;
    }
    assert_eq!(store.renewing.receiver_count(), 0);

    release.open();
    closing.await;
}

async fn connect(store: &(impl Store + Clone)) -> Client {
    let store = store.clone();
    tenure::connect_with(move || ready(Ok(store.clone()))).await.unwrap()
}

fn lock(client: &Client, name: &str) -> Lock {
    Lock::builder(client.clone(), name).ttl(TTL).build().unwrap()
}

fn is_free(store: &MemoryStore, name: &str) -> bool {
    store.holder(&LockName::new(name).unwrap()).is_none()
}

async fn wait_until(condition: impl Fn() -> bool) {
    for _ in 0..12_000 {
        if condition() {
            return;
        }
        sleep(Duration::from_millis(5)).await;
    }
    panic!("the condition was not met within a minute");
}

/// A store whose batches of renewals never end. Each has a receiver of `renewing` until it is
/// dropped.
#[derive(Clone, Debug)]
struct Stalling {
    store: MemoryStore,
    renewing: Arc<watch::Sender<()>>,
}

impl Store for Stalling {
    fn profile(&self) -> Profile {
        self.store.profile()
    }

    fn guarantees(&self) -> &Guarantees {
        self.store.guarantees()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        self.store.execute(call)
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        self.store.inspect(lock)
    }

    fn fences(&self) -> Option<&dyn tenure::Fences> {
        self.store.fences()
    }

    fn renewals(&self) -> Option<Arc<dyn Renewals>> {
        Some(Arc::new(self.clone()))
    }
}

impl Renewals for Stalling {
    fn renew<'a>(&'a self, _: &'a [Renewal<'a>], _: Duration) -> Renewing<'a> {
        Box::pin(async {
            let _in_progress = self.renewing.subscribe();
            pending().await
        })
    }
}
