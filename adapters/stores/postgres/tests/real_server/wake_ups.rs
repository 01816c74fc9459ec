//! Tests that a release notifies only if somebody may wait for it, and that no wake-up is missed.
//!
//! The waiters here never poll, so a missed wake-up fails a test by its timeout.

use std::{future::poll_fn, time::Duration};

use futures_util::future::join_all;
use tenure_core::{Input, Reply, RequestKind};
use tenure_dialects::postgres::marks::{CLASS, MAX_MARKS};
use tenure_postgres::{
    PostgresStore,
    tokio_postgres::{AsyncMessage, Client, NoTls, connect},
};
use tenure_store::{LockName, Store as _};
use tokio::{sync::mpsc, time::sleep};

use crate::{
    asking::*,
    batches::replies,
    database::Database,
    permits::{self, Search},
};

type Hints = mpsc::UnboundedReceiver<Input>;

/// The bucket of the lock `a`, as the manual computes it.
const BUCKET_OF_A: &str = "('x' || encode(sha256(convert_to(split_part('a', '~', 1), 'UTF8')), 'hex'))\
    ::bit(10)::integer";

/// The ways to hold the lock `a`, each of which has its own statement for the release.
#[derive(Clone, Copy, Debug)]
enum Hold {
    Exclusive,
    Batched,
    Reader,
    Permit,
}

const HOLDS: [Hold; 4] = [Hold::Exclusive, Hold::Batched, Hold::Reader, Hold::Permit];

impl Hold {
    async fn acquire_and_release(self, store: &PostgresStore) {
        for request in [acquire(1), release(1)] {
            let reply = match self {
                Self::Exclusive => execute(store, &name("a"), request).await.unwrap(),
                Self::Batched => replies(store, &[("a", request), ("b", request)]).await[0],
                Self::Reader => {
                    execute(&store.shared().unwrap(), &name("a"), request).await.unwrap()
                }
                Self::Permit => {
                    permits::send(store, Search::new(1, 0), request).await.unwrap().reply
                }
            };
            assert!(matches!(reply, Reply::Granted { .. } | Reply::Released), "{reply:?}");
        }
    }

    /// Returns how many locks a release frees. A permit has a slot beside the name.
    const fn freed(self) -> usize {
        if matches!(self, Self::Permit) { 2 } else { 1 }
    }
}

/// A session that listens without a mark, as those of earlier releases do.
struct Bystander {
    client: Client,
    payloads: mpsc::UnboundedReceiver<String>,
}

impl Bystander {
    async fn new(database: &Database) -> Self {
        let (client, mut connection) = connect(&database.url(), NoTls).await.unwrap();
        let (sender, payloads) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            while let Some(Ok(message)) = poll_fn(|cx| connection.poll_message(cx)).await {
                if let AsyncMessage::Notification(notification) = message {
                    drop(sender.send(notification.payload().to_owned()));
                }
            }
        });
        client.batch_execute("LISTEN tenure_v1").await.unwrap();
        Self { client, payloads }
    }

    /// Returns the number of notifications since the last call.
    async fn count(&mut self) -> usize {
        self.client.batch_execute("NOTIFY tenure_v1, 'end'").await.unwrap();
        let mut count = 0;
        while in_time(self.payloads.recv()).await.unwrap() != "end" {
            count += 1;
        }
        count
    }
}

async fn watch(store: &PostgresStore, lock: &LockName) -> Hints {
    let (notices, hints) = notices();
    let request = RequestKind::Watch { nonce: nonce(9) };
    let reply =
        in_time(execute_with_notices(store, lock, request, Some(TIME_LEFT), &notices)).await;
    assert_eq!(reply.unwrap(), Reply::Watching);
    hints
}

async fn unwatch(store: &PostgresStore, lock: &LockName) {
    execute(store, lock, RequestKind::Unwatch { nonce: nonce(9) }).await.unwrap();
}

async fn woken(hints: &mut Hints) {
    assert_eq!(in_time(hints.recv()).await, Some(Input::Hint));
}

/// Waits until `query` selects `expected`.
async fn until(database: &Database, query: &str, expected: usize) {
    in_time(async {
        while usize::try_from(database.number(query).await) != Ok(expected) {
            sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

async fn until_marks(database: &Database, expected: usize) {
    let marks = format!(
        "SELECT count(*) FROM pg_locks JOIN pg_database ON oid = database \
         WHERE datname = current_database() AND classid = {CLASS} AND mode = 'ShareLock'"
    );
    until(database, &marks, expected).await;
}

#[tokio::test]
async fn a_release_notifies_only_while_its_lock_has_a_waiter() {
    let database = Database::new().await;
    let holder = database.store().await;
    let waiter = database.store().await;
    let mut bystander = Bystander::new(&database).await;
    watch(&waiter, &name("unrelated")).await;

    for hold in HOLDS {
        hold.acquire_and_release(&holder).await;
        assert_eq!(bystander.count().await, 0, "{hold:?}");

        let mut hints = watch(&waiter, &name("a")).await;
        hold.acquire_and_release(&holder).await;
        assert_eq!(bystander.count().await, hold.freed(), "{hold:?}");
        woken(&mut hints).await;

        unwatch(&waiter, &name("a")).await;
        until_marks(&database, 1).await;
    }
}

#[tokio::test]
async fn a_release_wakes_the_waiters_of_its_own_store() {
    let database = Database::new().await;
    let store = database.store().await;
    for hold in HOLDS {
        let mut hints = watch(&store, &name("a")).await;
        hold.acquire_and_release(&store).await;
        woken(&mut hints).await;
    }
}

#[tokio::test]
async fn the_server_computes_the_same_bucket_for_any_name() {
    let database = Database::new().await;
    let holder = database.store().await;
    let waiter = database.store().await;
    for lock in ["größe", r"a\b\134", "~", "~a", "a~b~c", "a~slot~3", "it's"].map(name) {
        let mut hints = watch(&waiter, &lock).await;
        execute(&holder, &lock, acquire(1)).await.unwrap();
        execute(&holder, &lock, release(1)).await.unwrap();
        woken(&mut hints).await;

        unwatch(&waiter, &lock).await;
        until_marks(&database, 0).await;
    }
}

#[tokio::test]
async fn a_release_notifies_a_waiter_that_has_reserved_without_a_mark() {
    let database = Database::new().await;
    let store = database.store().await;
    let mut bystander = Bystander::new(&database).await;
    Hold::Exclusive.acquire_and_release(&store).await;

    // The next grant ends the reservation, which still counts until it expires. Each case is its
    // TTL, and the number of notifications.
    let cases = [("1h", 1), ("-1s", 0)];
    for hold in [Hold::Exclusive, Hold::Batched, Hold::Reader] {
        for (ttl, expected) in cases {
            let reserve = format!(
                "DELETE FROM tenure_v1_lease WHERE name = 'tenure:next';
                 INSERT INTO tenure_v1_lease SELECT set_byte(key, 31, get_byte(key, 31) # 1), \
                 'tenure:next', token, int8send(1) || timestamptz_send(now()) \
                 || timestamptz_send(now() + interval '{ttl}'), '-infinity' \
                 FROM tenure_v1_lease WHERE name = 'a'"
            );
            database.run(&reserve).await;

            hold.acquire_and_release(&store).await;
            assert_eq!(bystander.count().await, expected, "{hold:?}, {ttl}");
        }
    }
}

#[tokio::test]
async fn no_wake_up_is_missed_in_races_of_a_release_and_a_new_waiter() {
    const LOCKS: u32 = 8;
    const RACES: u32 = 100;

    // A slow commit widens the time in which a release has found no mark, and is not yet visible.
    let database = Database::new().await;
    let slow_commit = "
        CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS
            'BEGIN PERFORM pg_sleep(0.003); RETURN NULL; END';
        CREATE CONSTRAINT TRIGGER pause AFTER UPDATE ON tenure_v1_lease INITIALLY DEFERRED
            FOR EACH ROW WHEN (NEW.nonce IS NULL) EXECUTE FUNCTION pause()";
    database.run(slow_commit).await;

    let race = async |number: u32| {
        let holder = database.store().await;
        let waiter = database.store().await;
        let lock = name(&number.to_string());
        let is_busy = async || {
            matches!(execute(&waiter, &lock, acquire(2)).await.unwrap(), Reply::Busy { .. })
        };
        for round in 0..RACES {
            execute(&holder, &lock, acquire(1)).await.unwrap();
            assert!(is_busy().await);

            let released = async {
                sleep(Duration::from_millis((round % 3).into())).await;
                execute(&holder, &lock, release(1)).await.unwrap();
            };
            let acquired = async {
                sleep(Duration::from_millis((round % 5).into())).await;
                let mut hints = watch(&waiter, &lock).await;
                while is_busy().await {
                    woken(&mut hints).await;
                }
            };
            tokio::join!(released, acquired);

            unwatch(&waiter, &lock).await;
            execute(&waiter, &lock, release(2)).await.unwrap();
        }
    };
    join_all((0..LOCKS).map(race)).await;
}

#[tokio::test]
async fn a_refused_mark_delays_no_renewal_and_is_tried_again() {
    let database = Database::new().await;
    let store = database.store().await;
    execute(&store, &name("held"), acquire(1)).await.unwrap();
    let other = database.client().await;
    other.batch_execute(&format!("SELECT pg_advisory_lock({CLASS}, {BUCKET_OF_A})")).await.unwrap();

    let mut hints = watch(&store, &name("a")).await;
    let renewed = execute(&store, &name("held"), renew(1)).await.unwrap();
    assert_eq!(renewed, Reply::Renewed { term: TTL });
    woken(&mut hints).await;
    until_marks(&database, 0).await;

    drop(other);
    until_marks(&database, 1).await;
}

#[tokio::test]
async fn a_failed_statement_leaves_no_mark_behind() {
    let database = Database::new().await;
    let grants = "GRANT ALL ON tenure_v1_lease TO ROLE;
        REVOKE EXECUTE ON FUNCTION pg_try_advisory_lock_shared(integer, integer) FROM PUBLIC";
    let url = database.url_of_role("waiter", grants).await;
    let store = PostgresStore::connect(&url).await.unwrap();
    let mut hints = watch(&store, &name("a")).await;
    woken(&mut hints).await;

    database
        .run("GRANT EXECUTE ON FUNCTION pg_try_advisory_lock_shared(integer, integer) TO PUBLIC")
        .await;
    until_marks(&database, 1).await;
    unwatch(&store, &name("a")).await;
    until_marks(&database, 0).await;
}

#[tokio::test]
async fn a_session_has_a_bounded_number_of_marks_and_passes_them_on() {
    let database = Database::new().await;
    let store = database.store().await;
    let others: Vec<_> = (0..500).map(|number| name(&number.to_string())).collect();
    let mut hints = Vec::new();
    for lock in &others {
        hints.push(watch(&store, lock).await);
    }
    until_marks(&database, MAX_MARKS).await;

    // The last waiter has no mark. It is woken when it gets one, since it may have missed a release.
    for lock in &others[..499] {
        unwatch(&store, lock).await;
    }
    until_marks(&database, 1).await;
    woken(&mut hints[499]).await;
}

#[tokio::test]
async fn a_new_connection_takes_the_marks_again() {
    let database = Database::new().await;
    let store = database.store().await;
    let mut hints = watch(&store, &name("a")).await;
    database.end_holders().await;
    until_marks(&database, 0).await;

    in_time(async { while store.inspect(&name("a")).await.is_err() {} }).await;
    woken(&mut hints).await;
    Hold::Exclusive.acquire_and_release(&database.store().await).await;
    woken(&mut hints).await;
}

#[tokio::test]
async fn a_store_stops_listening_after_its_last_waiter_and_starts_again() {
    const IDLE: &str = "SELECT count(*) FROM pg_stat_activity \
        WHERE datname = current_database() AND query = 'UNLISTEN tenure_v1'";
    let database = Database::new().await;
    let holder = database.store().await;
    let waiter = database.store().await;
    for _ in 0..2 {
        let mut hints = watch(&waiter, &name("a")).await;
        Hold::Exclusive.acquire_and_release(&holder).await;
        woken(&mut hints).await;

        unwatch(&waiter, &name("a")).await;
        until(&database, IDLE, 1).await;
    }
}
