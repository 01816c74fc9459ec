//! Tests that a long waiter reserves the next grant.
//!
//! A reservation is an extra row of the lease table, named `tenure:next`. Its `nonce` column holds
//! three values of 8 bytes: the waiter's ID, the start of its wait, and the reservation's expiry.

use tenure_core::{Reply, RequestKind, Seniority};
use tenure_dialects::{postgres::batches, sql::Step};
use tenure_postgres::PostgresStore;
use tenure_store::{Notices, Store as _};

use crate::{
    asking::{reservations::follows_the_rules, *},
    database::Database,
    prune,
};

/// Selects the last byte of the ID of the waiter that has the reservation.
const RESERVED_BY: &str =
    "SELECT get_byte(nonce, 7)::bigint FROM tenure_v1_lease WHERE name = 'tenure:next'";

/// A waiter that has waited for a minute.
const LONG_WAITER: Seniority = Seniority { id: 2, age_ms: 60_000, reserves: true };

/// Returns a store on which [`LONG_WAITER`] waits for `a`.
async fn long_waiter(database: &Database) -> (PostgresStore, Notices) {
    let store = database.store().await;
    let notices = Notices::new(drop).with_seniority(Some(LONG_WAITER));
    let watch = RequestKind::Watch { nonce: nonce(2) };
    execute_with_notices(&store, &name("a"), watch, Some(TTL), &notices).await.unwrap();
    (store, notices)
}

/// Sends the long waiter's acquire while another transaction that has run `statement` is open.
/// Commits that transaction, and checks that the acquire is refused.
async fn refuse_during(database: &Database, statement: &str) {
    let (store, notices) = long_waiter(database).await;
    let lock = name("a");
    let other = database.client().await;
    other.batch_execute(&format!("BEGIN; {statement}")).await.unwrap();

    let commit = async {
        database.waits_for_row().await;
        other.batch_execute("COMMIT").await.unwrap();
    };
    // On a slow machine, the wait for the row can time out.
    let retry = async {
        loop {
            if let Ok(reply) =
                execute_with_notices(&store, &lock, acquire(2), Some(TTL), &notices).await
            {
                return reply;
            }
        }
    };
    let (reply, ()) = tokio::join!(in_time(retry), commit);
    assert!(matches!(reply, Reply::Busy { .. }), "{reply:?}");
}

#[tokio::test]
async fn reservations_need_only_the_rights_on_the_lease_table() {
    let database = Database::new().await;
    let grants = "GRANT SELECT, INSERT, UPDATE ON tenure_v1_lease TO ROLE";
    let url = database.url_of_role("waiter", grants).await;
    follows_the_rules(async || PostgresStore::connect(&url).await.unwrap()).await;
}

#[tokio::test]
async fn the_loser_of_a_race_reserves_the_grant_after_the_winners() {
    let database = Database::new().await;
    database
        .run("INSERT INTO tenure_v1_lease VALUES (sha256('a'), 'a', 7, NULL, '-infinity')")
        .await;

    let win =
        "UPDATE tenure_v1_lease SET token = 50, nonce = 'x', expires_at = now() + interval '1h'";
    refuse_during(&database, win).await;
    let follows = "SELECT token FROM tenure_v1_lease WHERE name = 'tenure:next'";
    assert_eq!(database.number(follows).await, 50);
}

#[tokio::test]
async fn the_loser_of_a_race_within_a_batch_reserves_the_grant_after_the_winners() {
    let database = Database::new().await;
    let rows = [1, 2].map(|number| batches::acquire(b"a", nonce(number), TTL, 0).unwrap());
    let waiters = [None, Some(LONG_WAITER)].map(batches::waiter);
    let (_, Step::Send(batch)) = batches::acquire_many(&rows, &waiters, b"a", TTL, drop) else {
        panic!("nothing to send")
    };
    prune::send(&database.client().await, &batch).await.unwrap();

    let token_of = async |name| {
        database.number(&format!("SELECT token FROM tenure_v1_lease WHERE name = '{name}'")).await
    };
    assert_eq!(token_of("tenure:next").await, token_of("a").await);
}

#[tokio::test]
async fn of_two_simultaneous_reservations_the_older_one_stays_unless_it_has_expired() {
    // Each case is the age and TTL of waiter 1's reservation, and the ID of the waiter that wins.
    // Waiter 2 has waited for a minute.
    for (age, ttl, winner) in [("1h", "1h", 1), ("1s", "1h", 2), ("1h", "-1s", 2)] {
        let database = Database::new().await;
        let reserve = format!(
            "INSERT INTO tenure_v1_lease SELECT set_byte(key, 31, get_byte(key, 31) # 1), \
             'tenure:next', token, int8send(1) || timestamptz_send(now() - interval '{age}') \
             || timestamptz_send(now() + interval '{ttl}'), '-infinity' \
             FROM tenure_v1_lease WHERE name = 'a'"
        );
        execute(&database.store().await, &name("a"), acquire(1)).await.unwrap();

        refuse_during(&database, &reserve).await;
        assert_eq!(database.number(RESERVED_BY).await, winner, "{age}, {ttl}");
    }
}

#[tokio::test]
async fn a_waiter_renews_its_reservation_and_pruning_removes_it() {
    const EXPIRY: &str = "SELECT ('x' || encode(substr(nonce, 17), 'hex'))::bit(64)::bigint \
                          FROM tenure_v1_lease WHERE name = 'tenure:next'";
    let database = Database::new().await;
    let (store, notices) = long_waiter(&database).await;
    let lock = name("a");
    execute(&store, &lock, acquire(1)).await.unwrap();

    // Each refused acquire of the waiter moves the reservation's expiry.
    execute_with_notices(&store, &lock, acquire(2), Some(TTL), &notices).await.unwrap();
    let first = database.number(EXPIRY).await;
    execute_with_notices(&store, &lock, acquire(3), Some(TTL), &notices).await.unwrap();
    assert!(database.number(EXPIRY).await > first);

    // Pruning removes the reservation, and leaves the holder's lease.
    store.pruner().unwrap().prune().await.unwrap();
    let rows = "SELECT count(*) FROM tenure_v1_lease WHERE name = 'tenure:next'";
    assert_eq!(database.number(rows).await, 0);
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
}
