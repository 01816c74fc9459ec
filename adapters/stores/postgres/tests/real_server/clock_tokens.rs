//! Tests that a lease's token is at least the server's time in microseconds.

use tenure_core::{Reply, RequestKind, Token};
use tenure_postgres::{PostgresStore, init};
use tenure_store::Store as _;

use crate::{
    asking::*,
    batches::replies,
    database::Database,
    permits::{self, Search},
};

/// The ways to hold the lock `a`, each of which draws its token in another statement.
#[derive(Clone, Copy, Debug)]
enum Hold {
    Exclusive,
    Batched,
    Reader,
    Permit,
}

const HOLDS: [Hold; 4] = [Hold::Exclusive, Hold::Batched, Hold::Reader, Hold::Permit];

impl Hold {
    /// Acquires and releases the lock. Returns its token, followed by that of a permit's slot.
    async fn use_once(self, store: &PostgresStore) -> Vec<u64> {
        let (reply, slot) = self.send(store, acquire(1)).await;
        assert_eq!(self.send(store, release(1)).await.0, Reply::Released);
        [leased(1, reply)].into_iter().chain(slot).map(Token::get).collect()
    }

    async fn send(self, store: &PostgresStore, request: RequestKind) -> (Reply, Option<Token>) {
        let reply = match self {
            Self::Exclusive => execute(store, &name("a"), request).await.unwrap(),
            Self::Batched => replies(store, &[("a", request), ("b", request)]).await[0],
            Self::Reader => execute(&store.shared().unwrap(), &name("a"), request).await.unwrap(),
            Self::Permit => {
                let permit = permits::send(store, Search::new(1, 0), request).await.unwrap();
                return (permit.reply, permit.slot.map(|slot| slot.token));
            }
        };
        (reply, None)
    }
}

/// Returns the server's time in microseconds since 1970.
async fn clock(database: &Database) -> u64 {
    let now = "SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint";
    database.number(now).await.cast_unsigned()
}

#[tokio::test]
async fn a_token_is_the_time_of_its_grant_in_any_time_zone() {
    for hold in HOLDS {
        let database = Database::new().await;
        database
            .run(&format!("ALTER DATABASE {} SET timezone = 'Asia/Tokyo'", database.name()))
            .await;
        let store = database.store().await;

        // The first grant creates the row, and the second updates it.
        for _ in 0..2 {
            let before = clock(&database).await;
            let tokens = hold.use_once(&store).await;
            let during = before..=clock(&database).await;
            assert!(
                tokens.iter().all(|it| during.contains(it)),
                "{hold:?}: {tokens:?}, {during:?}"
            );
        }
    }
}

#[tokio::test]
async fn tokens_keep_rising_after_a_backup_is_restored() {
    for hold in HOLDS {
        let database = Database::new().await;
        let store = database.store().await;

        // The first backup lacks the lock's row, and the second has an old one.
        for _ in 0..2 {
            database.run("CREATE TABLE backup AS TABLE tenure_v1_lease").await;
            hold.use_once(&store).await;
            let lost = hold.use_once(&store).await;
            let restore = "DELETE FROM tenure_v1_lease;
                           INSERT INTO tenure_v1_lease TABLE backup; DROP TABLE backup";
            database.run(restore).await;

            let next = hold.use_once(&store).await;
            assert!(next.iter().min() > lost.iter().max(), "{hold:?}: {next:?} after {lost:?}");
        }
    }
}

#[tokio::test]
async fn tokens_count_on_while_the_clock_is_behind_them() {
    for hold in HOLDS {
        let database = Database::new().await;
        let store = database.store().await;
        hold.use_once(&store).await;
        database.run(&format!("UPDATE tenure_v1_lease SET token = {AHEAD}")).await;

        let tokens = hold.use_once(&store).await;
        assert!(tokens.iter().all(|it| *it == AHEAD + 1), "{hold:?}: {tokens:?}");
    }
}

#[tokio::test]
async fn readers_and_permits_count_until_init_replaces_the_function_of_an_earlier_release() {
    const DOWNGRADE: &str = "DO $$ BEGIN EXECUTE replace(pg_get_functiondef('tenure_v1_share'::regproc),
        'GREATEST(held.token + (NOT created)::integer, clock)', 'held.token + (NOT created)::integer');
        END $$";
    for hold in [Hold::Reader, Hold::Permit] {
        let database = Database::new().await;
        database.run(DOWNGRADE).await;
        let store = database.store().await;

        // They count from 1, and then on from a writer's token.
        assert_eq!(hold.use_once(&store).await[0], 1);
        let writer = Hold::Exclusive.use_once(&store).await[0];
        assert_eq!(hold.use_once(&store).await[0], writer + 1);

        init(&database.url()).await.unwrap();
        let before = clock(&database).await;
        assert!(hold.use_once(&store).await[0] >= before, "{hold:?}");
    }
}
