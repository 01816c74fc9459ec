//! What leases cost in memory, counted by an allocator. The tests have a process of their own, because all
//! leases of a process share tables, which count for whichever thread makes them grow.

#![allow(clippy::unwrap_used, clippy::wildcard_enum_match_arm, reason = "tests fail by panicking")]

use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
    future::ready,
    sync::Arc,
    time::Duration,
};

use tenure::{
    Guard, Lock,
    store::{
        Call, Executing, Failover, Fairness, Fencing, Guarantees, Inspecting, Inspection, LockName,
        Profile, Promise, Reply, RequestKind, Store, Tenancy, Token, Waiting,
    },
};

const LEASES: isize = 4_096;

#[tokio::test]
async fn a_held_lease_takes_about_1_160_bytes_and_a_released_one_none() {
    let guarantees =
        Guarantees::new(Fencing::None, Tenancy::Term, Failover::Impossible, Fairness::None);
    let store = Arc::new(GrantsEverything(guarantees));

    // The shared tables keep a small size once they have been used.
    release(hold_many(&store).await).await;

    let before = ALLOCATED.get();
    let guards = hold_many(&store).await;
    let each = (ALLOCATED.get() - before) / LEASES;
    println!("{each} bytes each");
    // The count is about 1,160, and varies by a few bytes between runs.
    assert!((500..1_190).contains(&each), "{each} bytes each");

    // After the releases, less than one byte for each lease remains.
    release(guards).await;
    let left = ALLOCATED.get() - before;
    assert!(left < LEASES, "{left} bytes are left");
}

#[tokio::test]
async fn a_wait_for_a_free_lock_creates_no_local_queue() {
    tenure::simulate_thread();
    let guarantees =
        Guarantees::new(Fencing::None, Tenancy::Term, Failover::Impossible, Fairness::None);
    let store = Arc::new(GrantsEverything(guarantees));
    let client = tenure::connect_with(move || ready(Ok(Arc::clone(&store)))).await.unwrap();
    let lock = Lock::builder(client, "a").ttl(Duration::from_secs(86_400)).build().unwrap();

    let of_try = allocations_of_pair(async || lock.try_acquire().await.unwrap()).await;
    let of_wait = allocations_of_pair(async || lock.acquire().await.unwrap()).await;
    // They are the waiter, its waker and its listener, and the lists of messages and of callers to wake.
    assert!(of_wait <= of_try + 5, "{of_wait} for a wait, and {of_try} for a try");
}

/// Returns how many allocations an acquire and its release make, on average.
async fn allocations_of_pair(acquire: impl AsyncFn() -> Guard) -> usize {
    const PAIRS: usize = 200;
    let before = ALLOCATIONS.get();
    for _ in 0..PAIRS {
        assert!(acquire().await.release().await.confirmed);
    }
    (ALLOCATIONS.get() - before) / PAIRS
}

/// Acquires the leases, with a TTL so long that none is renewed.
async fn hold_many(store: &Arc<GrantsEverything>) -> Vec<Guard> {
    let mut guards = Vec::new();
    for number in 0..LEASES {
        let lock = Lock::builder(Arc::clone(store), format!("orders:{number:08}"));
        let lock = lock.ttl(Duration::from_secs(86_400)).build().unwrap();
        guards.push(lock.acquire().await.unwrap());
    }
    guards
}

async fn release(guards: Vec<Guard>) {
    for guard in guards {
        assert!(guard.release().await.confirmed);
    }
}

thread_local! {
    /// How many bytes this thread has allocated and not yet freed.
    static ALLOCATED: Cell<isize> = const { Cell::new(0) };
    /// How often it has allocated.
    static ALLOCATIONS: Cell<usize> = const { Cell::new(0) };
}

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

/// An allocator that keeps `ALLOCATED` and `ALLOCATIONS` up to date.
struct CountingAllocator;

// SAFETY: every call is passed on to the system's allocator.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATED.set(ALLOCATED.get() + cost(layout));
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        // SAFETY: the caller's obligations are the same.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        ALLOCATED.set(ALLOCATED.get() - cost(layout));
        // SAFETY: the caller's obligations are the same.
        unsafe { System.dealloc(pointer, layout) }
    }
}

/// Returns the size of the block in glibc's allocator, which adds an 8-byte header, rounds up to 16
/// bytes, and uses at least 32.
fn cost(layout: Layout) -> isize {
    (layout.size() + 8).next_multiple_of(16).max(32).cast_signed()
}

/// A store that keeps nothing, so that only the driver's memory is counted.
#[derive(Debug)]
struct GrantsEverything(Guarantees);

impl Store for GrantsEverything {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Poll, Duration::from_millis(1))
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        let reply = match call.request {
            RequestKind::Acquire { nonce, term, .. } => {
                Reply::Granted { nonce, token: Token::MIN, promise: Promise::Term(term) }
            }
            _ => Reply::Released,
        };
        Box::pin(ready(Ok(reply.into())))
    }

    fn inspect<'a>(&'a self, _: &'a LockName) -> Inspecting<'a> {
        Box::pin(ready(Ok(Inspection::Free)))
    }
}
