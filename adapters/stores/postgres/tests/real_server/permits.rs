//! Tests of acquiring a semaphore's permit in one statement.
//!
//! A permit of the semaphore `a` has two parts, each with its own token: a shared hold on the lock
//! `a`, and an exclusive lease on one *slot*, the lock `a~slot~N`. In `acquire(n)`, `release(n)`
//! and `granted(n, token)`, `n` identifies an attempt and determines its nonce.

use futures_util::future::join_all;
use tenure_core::{Input, PermitLease, PermitReply, Reply, RequestKind, SlotGrant};
use tenure_postgres::PostgresStore;
use tenure_store::{Call, Inspection, Store as _, StoreError};

use crate::{asking::*, database::Database};

/// The attempt of a client that takes the semaphore's locks directly, as plain exclusive locks.
const RIVAL: u8 = 9;

/// The two parts of a granted permit.
#[derive(Debug, PartialEq, Eq)]
struct Permit {
    shared_token: u64,
    slot: u32,
    slot_token: u64,
}

/// How a request searches for a free slot.
#[derive(Clone, Copy)]
pub(crate) struct Search {
    /// The number of slots.
    limit: u32,
    /// The slot at which the search starts.
    first_slot: u32,
    /// Whether the caller holds the semaphore's queue lock, which entitles it to the last free
    /// slot.
    holds_queue: bool,
}

impl Search {
    pub(crate) const fn new(limit: u32, first_slot: u32) -> Self {
        Self { limit, first_slot, holds_queue: false }
    }
}

/// Sends `request` for the semaphore `a`. A renewal is for the search's first slot.
pub(crate) async fn send(
    store: &PostgresStore,
    Search { limit, first_slot, holds_queue }: Search,
    request: RequestKind,
) -> Result<PermitReply, StoreError> {
    let lock = &name("a");
    let notices = &notices().0;
    let call = Call { lock, request, time_left: Some(TIME_LEFT), notices };
    let permit = PermitLease::new(limit, first_slot, holds_queue).request(request);
    store.permits().unwrap().execute_permit(call, permit).await
}

async fn reply(store: &PostgresStore, search: Search, request: RequestKind) -> Reply {
    send(store, search, request).await.unwrap().reply
}

async fn is_busy(store: &PostgresStore, search: Search, attempt: u8) -> bool {
    matches!(reply(store, search, acquire(attempt)).await, Reply::Busy { .. })
}

/// Acquires a permit, and panics if none is granted.
async fn take(store: &PostgresStore, search: Search, attempt: u8) -> Permit {
    let PermitReply { reply, slot } = send(store, search, acquire(attempt)).await.unwrap();
    let (Reply::Granted { token: shared, .. }, Some(SlotGrant { number, token })) = (reply, slot)
    else {
        panic!("{reply:?}")
    };
    Permit { shared_token: shared.get(), slot: number, slot_token: token.get() }
}

async fn is_free(store: &PostgresStore, lock: &str) -> bool {
    store.inspect(&name(lock)).await.unwrap() == Inspection::Free
}

#[tokio::test]
async fn permits_share_the_slots_and_the_name_with_separate_leases() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let search = Search::new(3, 1);

    // The rival holds slot 2, so two permits get slots 1 and 0, and a third one is refused.
    let rivals_slot = execute(&store, &name("a~slot~2"), acquire(RIVAL)).await.unwrap();
    assert_eq!(rivals_slot, granted(RIVAL, AHEAD + 1));
    assert_eq!(
        take(&store, search, 1).await,
        Permit { shared_token: AHEAD + 1, slot: 1, slot_token: AHEAD + 1 }
    );
    let second = Permit { shared_token: AHEAD + 2, slot: 0, slot_token: AHEAD + 1 };
    assert_eq!(take(&store, search, 2).await, second);
    let full = reply(&store, search, acquire(3)).await;
    assert!(matches!(full, Reply::Busy { retry_after: Some(left), .. } if left <= TTL), "{full:?}");

    // The permits keep exclusive clients out of the name and of their slots.
    for lock in ["a", "a~slot~0", "a~slot~1"].map(name) {
        assert!(
            matches!(execute(&store, &lock, acquire(RIVAL)).await, Ok(Reply::Busy { .. })),
            "{lock}"
        );
    }

    // A repeated acquire returns the same permit, even if an earlier slot has become free.
    assert_eq!(reply(&store, search, release(1)).await, Reply::Released);
    assert_eq!(take(&store, search, 2).await, second);

    // A writer that holds the turnstile keeps out new permits, but not a repeated acquire.
    execute(&store, &name("a~turnstile"), acquire(RIVAL)).await.unwrap();
    assert_eq!(take(&store, search, 2).await, second);
    assert!(is_free(&store, "a~slot~1").await);
    assert!(is_busy(&store, Search { holds_queue: true, ..search }, 3).await);
    execute(&store, &name("a~turnstile"), release(RIVAL)).await.unwrap();
    assert_eq!(
        take(&store, search, 3).await,
        Permit { shared_token: AHEAD + 3, slot: 1, slot_token: AHEAD + 2 }
    );

    // A release frees its permit once, and leaves the rival's slot alone.
    for attempt in [2, 3] {
        assert_eq!(reply(&store, search, release(attempt)).await, Reply::Released);
        assert_eq!(reply(&store, search, release(attempt)).await, Reply::Gone);
    }
    assert!(!is_free(&store, "a~slot~2").await);

    // While the name is held exclusively, a permit is refused and takes no slot.
    assert_eq!(
        execute(&store, &name("a"), acquire(RIVAL)).await.unwrap(),
        granted(RIVAL, AHEAD + 4)
    );
    assert!(is_busy(&store, search, 4).await);
    assert!(is_free(&store, "a~slot~0").await && is_free(&store, "a~slot~1").await);

    // Pruning must not make a slot's tokens start again.
    execute(&store, &name("a"), release(RIVAL)).await.unwrap();
    store.pruner().unwrap().prune().await.unwrap();
    assert_eq!(
        take(&store, search, 4).await,
        Permit { shared_token: AHEAD + 5, slot: 1, slot_token: AHEAD + 5 }
    );
}

#[tokio::test]
async fn the_last_free_slot_is_for_the_holder_of_the_queue() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    execute(&store, &name("a~queue~2"), acquire(RIVAL)).await.unwrap();
    let search = Search::new(2, 0);
    assert_eq!(
        take(&store, search, 1).await,
        Permit { shared_token: AHEAD + 1, slot: 0, slot_token: AHEAD + 1 }
    );
    assert!(is_busy(&store, search, 2).await);
    let last = take(&store, Search { holds_queue: true, ..search }, 2).await;
    assert_eq!(last, Permit { shared_token: AHEAD + 2, slot: 1, slot_token: AHEAD + 1 });
}

/// A renewal is answered with `Gone` if either the shared hold or the slot has expired.
#[tokio::test]
async fn a_renewal_extends_both_parts_and_is_gone_without_either() {
    const TTLS_PER_DAY: u32 = 2_880;
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let search = Search::new(2, 1);
    let for_a_day = RequestKind::Renew { nonce: nonce(1), term: TTL * TTLS_PER_DAY };
    let extended = "SELECT count(*) FROM tenure_v1_lease WHERE expires_at > now() + '1 hour'";
    take(&store, search, 1).await;

    // The permit has slot 1, so a renewal of slot 0 fails.
    assert_eq!(reply(&store, Search::new(2, 0), renew(1)).await, Reply::Gone);

    // A renewal extends the rows of both parts, and a later, shorter one does not shorten them.
    for request in [for_a_day, renew(1)] {
        assert!(matches!(reply(&store, search, request).await, Reply::Renewed { .. }));
        assert_eq!(database.number(extended).await, 2);
    }

    // If either part has expired, the permit is gone. Its release still frees the other part.
    for expired in ["a", "a~slot~1"] {
        let expire =
            format!("UPDATE tenure_v1_lease SET expires_at = now() WHERE name = '{expired}'");
        database.run(&expire).await;
        assert_eq!(reply(&store, search, for_a_day).await, Reply::Gone);
        assert_eq!(database.number(extended).await, 1);
        if expired != "a" {
            execute(&store, &name(expired), acquire(RIVAL)).await.unwrap();
            assert_eq!(reply(&store, search, for_a_day).await, Reply::Gone);
        }
        assert_eq!(reply(&store, search, release(1)).await, Reply::Gone);
        assert_eq!(database.number(extended).await, 0);
        take(&store, search, 1).await;
    }

    // An expired slot is free, with a new token.
    database.run("UPDATE tenure_v1_lease SET expires_at = now()").await;
    let permit = take(&store, Search::new(2, 0), 1).await;
    assert_eq!(permit, Permit { shared_token: AHEAD + 4, slot: 0, slot_token: AHEAD + 2 });
}

#[tokio::test]
async fn an_acquire_whose_slot_is_taken_meanwhile_takes_another_or_nothing() {
    for (limit, expected) in [(2, Some(1)), (1, None)] {
        let database = Database::new().await;
        let store = database.store().await;
        let rival = database.client().await;
        let insert = "BEGIN; INSERT INTO tenure_v1_lease \
            VALUES (sha256('a~slot~0'), 'a~slot~0', 1, 'rival', now() + '1 hour')";
        rival.batch_execute(insert).await.unwrap();
        let commit = async {
            database.waits_for_row().await;
            rival.batch_execute("COMMIT").await.unwrap();
        };
        let (reply, ()) = tokio::join!(until_answered(&store, Search::new(limit, 0)), commit);
        assert_eq!(reply.slot.map(|slot| slot.number), expected, "{reply:?}");
        assert_eq!(is_free(&store, "a").await, expected.is_none());
    }
}

#[tokio::test]
async fn a_repeat_that_overtakes_its_own_commit_takes_no_second_slot() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let first = database.client().await;
    let reader = nonce(1);
    let slot = PermitLease::slot_nonce(nonce(1));
    let script = format!(
        "BEGIN; SELECT tenure_v1_share('acquire', sha256('a'), 'a', decode('{reader}', 'hex'), 3600000000, 1000);
         INSERT INTO tenure_v1_lease VALUES (sha256('a~slot~1'), 'a~slot~1', 7, decode('{slot}', 'hex'), now() + '1 hour')"
    );
    first.batch_execute(&script).await.unwrap();
    let commit = async {
        database.waits_for_row().await;
        first.batch_execute("COMMIT").await.unwrap();
    };
    let (reply, ()) = tokio::join!(until_answered(&store, Search::new(2, 0)), commit);
    let slot = Some(SlotGrant { number: 1, token: token(7) });
    assert_eq!(reply, PermitReply { reply: granted(1, AHEAD + 1), slot });
    assert!(is_free(&store, "a~slot~0").await);
}

/// Retries an acquire until it gets a reply. On a slow machine, the wait for a row can time out.
async fn until_answered(store: &PostgresStore, search: Search) -> PermitReply {
    in_time(async {
        loop {
            if let Ok(reply) = send(store, search, acquire(1)).await {
                return reply;
            }
        }
    })
    .await
}

#[tokio::test]
async fn concurrent_clients_fill_every_slot() {
    let database = Database::new().await;
    let stores = join_all((0..8).map(|_| database.store())).await;
    let slot = async |(number, store)| loop {
        if let Ok(reply) = send(store, Search::new(6, 0), acquire(number)).await {
            return reply.slot.map(|slot| slot.number);
        }
    };
    let mut slots = in_time(join_all((1..).zip(&stores).map(slot))).await;
    slots.sort_unstable();
    assert_eq!(slots, [None, None, Some(0), Some(1), Some(2), Some(3), Some(4), Some(5)]);
    let Inspection::Shared { readers } = stores[0].inspect(&name("a")).await.unwrap() else {
        panic!("no readers")
    };
    assert_eq!(readers.len(), 6);
}

#[tokio::test]
async fn a_release_wakes_the_waiters_for_a_permit_and_for_its_slot() {
    let database = Database::new().await;
    let store = database.store().await;
    let search = Search::new(2, 1);
    let lock = &name("a");
    let request = RequestKind::Watch { nonce: nonce(5) };
    let (for_permit, mut permit_wake_ups) = notices();
    let (for_slot, mut slot_wake_ups) = notices();
    let call = Call { lock, request, time_left: Some(TIME_LEFT), notices: &for_permit };
    let watch = PermitLease::new(2, 0, false).request(request);
    store.permits().unwrap().execute_permit(call, watch).await.unwrap();
    execute_with_notices(&store, &name("a~slot~1"), request, None, &for_slot).await.unwrap();
    for held in ["a~slot~0", "a~queue~2", "a"].map(name) {
        execute(&store, &held, acquire(RIVAL)).await.unwrap();
        execute(&store, &held, release(RIVAL)).await.unwrap();
        assert_eq!(in_time(permit_wake_ups.recv()).await, Some(Input::Hint));
    }
    take(&store, search, 1).await;
    reply(&store, search, release(1)).await;
    assert_eq!(in_time(slot_wake_ups.recv()).await, Some(Input::Hint));
}
