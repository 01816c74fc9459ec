//! The last try of a wait that only a reservation keeps from the lock (L23), on a store without a
//! local queue. `tests/verification/sim-client` covers the queue.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use tenure::{AcquireError, Guarantees, Inspection, Lock, LockName, Store};
use tenure_core::{Refusal, Reply, RequestKind, Waiting};
use tenure_memory::MemoryStore;
use tenure_store::{Answer, Call, Executing, Inspecting, Profile};
use tokio::time::{Instant, sleep};

use crate::{
    time::{VirtualClock, on_time},
    world::{MS, SECOND, name},
};

/// A store in which a dead waiter has reserved every lock for ever.
#[derive(Debug)]
struct Reserved {
    inner: MemoryStore,
    /// How long the reply to a try takes.
    delay: Duration,
    tries: AtomicU32,
}

impl Store for Reserved {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::PollAndWatch, MS)
    }

    fn guarantees(&self) -> &Guarantees {
        self.inner.guarantees()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move {
            let RequestKind::Acquire { .. } = call.request else {
                return self.inner.execute(call).await;
            };
            if call.notices.seniority().is_none() {
                self.tries.fetch_add(1, Ordering::Relaxed);
                let answer = self.inner.execute(call).await;
                sleep(self.delay).await;
                return answer;
            }

            let is_free = self.inner.inspect(call.lock).await? == Inspection::Free;
            let refusal = if is_free { Refusal::Reserved } else { Refusal::Held };
            Ok(Answer::explained(Reply::Busy { retry_after: None, holder: None }, refusal))
        })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        self.inner.inspect(lock)
    }
}

/// Returns a store whose tries take `delay`, and its lock `job`.
fn reserved_lock(delay: Duration) -> (Arc<Reserved>, Lock) {
    let store = Arc::new(Reserved { inner: MemoryStore::new(), delay, tries: 0.into() });
    let lock = Lock::builder(Arc::clone(&store), "job").clock(VirtualClock::new()).build().unwrap();
    (store, lock)
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_a_free_lock_ends_with_one_try_and_awaits_its_reply() {
    let (store, lock) = reserved_lock(300 * MS);
    let started = Instant::now();

    let guard = lock.acquire_timeout(SECOND).await.unwrap();
    assert!(guard.check().is_ok() && on_time(started.elapsed(), SECOND + 300 * MS));
    assert_eq!(store.tries.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn a_wait_that_has_met_a_holder_makes_no_try() {
    let (store, lock) = reserved_lock(Duration::ZERO);
    let holder = lock.try_acquire().await.unwrap();
    let release = async {
        sleep(100 * MS).await;
        holder.release().await
    };

    let (waited, _) = tokio::join!(lock.acquire_timeout(SECOND), release);
    assert!(matches!(waited, Err(AcquireError::Busy(_))), "{waited:?}");
    assert_eq!(store.tries.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn a_try_without_a_reply_fails_after_a_second_and_its_grant_is_released() {
    let (store, lock) = reserved_lock(3 * SECOND);
    let started = Instant::now();

    let waited = lock.acquire_timeout(500 * MS).await;
    assert!(matches!(waited, Err(AcquireError::Failed(_))), "{waited:?}");
    assert!(on_time(started.elapsed(), 500 * MS + SECOND), "{:?}", started.elapsed());

    sleep(10 * MS).await;
    assert_eq!(store.tries.load(Ordering::Relaxed), 1);
    assert_eq!(store.inspect(&name("job")).await.unwrap(), Inspection::Free);
}
