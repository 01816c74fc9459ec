//! Tests of acquiring a semaphore's permit in one statement.

use futures_util::future::join_all;
use tenure_core::{Input, PermitLease, PermitReply, Reply, RequestKind, SlotGrant};
use tenure_postgres::PostgresStore;
use tenure_store::{Call, Inspection, Store as _, StoreError};

use crate::{asking::*, database::Database};

/// How a request searches for a free slot.
#[derive(Clone, Copy)]
pub(crate) struct Search {
    limit: u32,
    first_slot: u32,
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

async fn is_busy(store: &PostgresStore, search: Search, number: u8) -> bool {
    matches!(reply(store, search, acquire(number)).await, Reply::Busy { .. })
}

/// Returns the token of the shared hold, the slot and its token.
async fn take(store: &PostgresStore, search: Search, number: u8) -> (u64, u32, u64) {
    let PermitReply { reply, slot } = send(store, search, acquire(number)).await.unwrap();
    let (Reply::Granted { token: shared, .. }, Some(SlotGrant { number, token })) = (reply, slot)
    else {
        panic!("{reply:?}")
    };
    (shared.get(), number, token.get())
}

async fn is_free(store: &PostgresStore, lock: &str) -> bool {
    store.inspect(&name(lock)).await.unwrap() == Inspection::Free
}

#[tokio::test]
async fn permits_share_the_slots_and_the_name_with_separate_leases() {
    let database = Database::new().await;
    let store = database.store().await;
    let search = Search::new(3, 1);
    assert_eq!(execute(&store, &name("a~slot~2"), acquire(9)).await.unwrap(), granted(9, 1));
    assert_eq!(take(&store, search, 1).await, (1, 1, 1));
    assert_eq!(take(&store, search, 2).await, (2, 0, 1));
    let full = reply(&store, search, acquire(3)).await;
    assert!(matches!(full, Reply::Busy { retry_after: Some(left), .. } if left <= TTL), "{full:?}");
    for lock in ["a", "a~slot~0", "a~slot~1"].map(name) {
        assert!(
            matches!(execute(&store, &lock, acquire(9)).await, Ok(Reply::Busy { .. })),
            "{lock}"
        );
    }

    // A repeat takes no second slot, even if an earlier one is free, and nothing holds it off.
    assert_eq!(reply(&store, search, release(1)).await, Reply::Released);
    assert_eq!(take(&store, search, 2).await, (2, 0, 1));
    execute(&store, &name("a~turnstile"), acquire(9)).await.unwrap();
    assert_eq!(take(&store, search, 2).await, (2, 0, 1));
    assert!(is_free(&store, "a~slot~1").await);
    assert!(is_busy(&store, Search { holds_queue: true, ..search }, 3).await);
    execute(&store, &name("a~turnstile"), release(9)).await.unwrap();
    assert_eq!(take(&store, search, 3).await, (3, 1, 2));

    for number in [2, 3] {
        assert_eq!(reply(&store, search, release(number)).await, Reply::Released);
        assert_eq!(reply(&store, search, release(number)).await, Reply::Gone);
    }
    assert!(!is_free(&store, "a~slot~2").await);
    assert_eq!(execute(&store, &name("a"), acquire(9)).await.unwrap(), granted(9, 4));
    assert!(is_busy(&store, search, 4).await);
    assert!(is_free(&store, "a~slot~0").await && is_free(&store, "a~slot~1").await);

    // Pruning must not make a slot's tokens start again.
    execute(&store, &name("a"), release(9)).await.unwrap();
    store.pruner().unwrap().prune().await.unwrap();
    assert_eq!(take(&store, search, 4).await, (5, 1, 5));
}

#[tokio::test]
async fn the_last_free_slot_is_for_the_holder_of_the_queue() {
    let database = Database::new().await;
    let store = database.store().await;
    execute(&store, &name("a~queue~2"), acquire(9)).await.unwrap();
    let search = Search::new(2, 0);
    assert_eq!(take(&store, search, 1).await, (1, 0, 1));
    assert!(is_busy(&store, search, 2).await);
    assert_eq!(take(&store, Search { holds_queue: true, ..search }, 2).await, (2, 1, 1));
}

#[tokio::test]
async fn a_renewal_extends_both_parts_and_is_gone_without_either() {
    let database = Database::new().await;
    let store = database.store().await;
    let search = Search::new(2, 1);
    let for_a_day = RequestKind::Renew { nonce: nonce(1), term: TTL * 2_880 };
    let extended = "SELECT count(*) FROM tenure_v1_lease WHERE expires_at > now() + '1 hour'";
    take(&store, search, 1).await;
    assert_eq!(reply(&store, Search::new(2, 0), renew(1)).await, Reply::Gone);
    for request in [for_a_day, renew(1)] {
        assert!(matches!(reply(&store, search, request).await, Reply::Renewed { .. }));
        assert_eq!(database.number(extended).await, 2);
    }
    for expired in ["a", "a~slot~1"] {
        let expire =
            format!("UPDATE tenure_v1_lease SET expires_at = now() WHERE name = '{expired}'");
        database.run(&expire).await;
        assert_eq!(reply(&store, search, for_a_day).await, Reply::Gone);
        assert_eq!(database.number(extended).await, 1);
        if expired != "a" {
            execute(&store, &name(expired), acquire(9)).await.unwrap();
            assert_eq!(reply(&store, search, for_a_day).await, Reply::Gone);
        }
        assert_eq!(reply(&store, search, release(1)).await, Reply::Gone);
        assert_eq!(database.number(extended).await, 0);
        take(&store, search, 1).await;
    }
    // An expired slot is free, with a new token.
    database.run("UPDATE tenure_v1_lease SET expires_at = now()").await;
    assert_eq!(take(&store, Search::new(2, 0), 1).await, (4, 0, 2));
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
    let database = Database::new().await;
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
    assert_eq!(reply, PermitReply { reply: granted(1, 1), slot });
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
    let (for_permit, mut permit_hints) = notices();
    let (for_slot, mut slot_hints) = notices();
    let call = Call { lock, request, time_left: Some(TIME_LEFT), notices: &for_permit };
    let watch = PermitLease::new(2, 0, false).request(request);
    store.permits().unwrap().execute_permit(call, watch).await.unwrap();
    execute_with_notices(&store, &name("a~slot~1"), request, None, &for_slot).await.unwrap();
    for held in ["a~slot~0", "a~queue~2", "a"].map(name) {
        execute(&store, &held, acquire(9)).await.unwrap();
        execute(&store, &held, release(9)).await.unwrap();
        assert_eq!(in_time(permit_hints.recv()).await, Some(Input::Hint));
    }
    take(&store, search, 1).await;
    reply(&store, search, release(1)).await;
    assert_eq!(in_time(slot_hints.recv()).await, Some(Input::Hint));
}
