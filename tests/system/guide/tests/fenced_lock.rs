//! The kinds of lock and the options of a lock's own `fenced`. The tests of `tenure-lite` have the
//! table of its outcomes.

use std::{
    future::pending,
    sync::{Arc, Mutex},
    time::Duration,
};

use anyhow::Result;
use tenure::{
    Clock, ErrorKind, Guard, Instant, Lock, MultiLock, RwLock, Semaphore, memory::MemoryStore,
    postgres::FencedError,
};
use tokio::time::sleep;
use tokio_postgres::{IsolationLevel, Transaction};

use crate::servers::{Database, connect};

const DEPOSIT: &str = "UPDATE accounts SET balance = balance + 10";
const BALANCE: &str = "SELECT balance FROM accounts";
const LIMIT: Duration = Duration::from_secs(10);

/// A clock that moves only when the test says so.
#[derive(Clone, Default)]
struct TestClock(Arc<Mutex<Duration>>);

impl TestClock {
    fn reach_the_limit(&self) {
        *self.0.lock().expect("no panic") += LIMIT;
    }
}

impl Clock for TestClock {
    fn now(&self) -> Instant {
        Instant::ZERO.checked_add(*self.0.lock().expect("no panic")).expect("a short time")
    }
}

fn limited_lock(store: &MemoryStore, clock: &TestClock) -> Result<Lock> {
    Ok(Lock::builder(store.clone(), "account:7").at_most(LIMIT).clock(clock.clone()).build()?)
}

async fn deposit<G>(transaction: &mut Transaction<'_>, _: &G) -> Result<(), FencedError> {
    Ok(transaction.batch_execute(DEPOSIT).await?)
}

#[tokio::test]
async fn each_kind_of_lock_fences_its_names_and_is_released() -> Result<()> {
    let mut db = Database::start().await?;
    let store = MemoryStore::new();
    let lock = |name| Lock::new(store.clone(), name);

    let semaphore = Semaphore::new(store.clone(), "exports", 1)?;
    semaphore.fenced(&mut db.client, async |tx, permit| deposit(tx, permit).await).await?;
    let both = MultiLock::new([lock("b")?, lock("a")?])?;
    both.fenced(&mut db.client, async |tx, guard| deposit(tx, guard).await).await?;
    let writer = RwLock::new(store.clone(), "orders")?;
    writer.fenced(&mut db.client, async |tx, guard| deposit(tx, guard).await).await?;

    let names = "SELECT string_agg(name, ' ' ORDER BY name) FROM tenure_v1_fence";
    let names: String = db.client.query_one(names, &[]).await?.get(0);
    assert_eq!(names, "a b exports~slot~0 orders");
    assert_eq!(db.number(BALANCE).await?, 130);
    assert!(store.is_empty());
    Ok(())
}

#[tokio::test]
async fn the_options_reach_the_lock_and_the_transaction() -> Result<()> {
    const SETTINGS: &str = "SELECT current_setting('transaction_isolation') || ', ' ||
        current_setting('idle_in_transaction_session_timeout')";

    let mut db = Database::start().await?;
    let lock = Lock::new(MemoryStore::new(), "account:7")?;
    let call = lock.build_fenced().isolation_level(IsolationLevel::Serializable);
    let call = call.idle_timeout(Duration::from_secs(120)).wait_for_turn().await?;

    let busy = lock.build_fenced().acquire_timeout(Duration::from_millis(10)).wait_for_turn().await;
    assert_eq!(busy.unwrap_err().kind(), ErrorKind::Busy);

    let read = call.run(&mut db.client, async |tx, _| {
        Ok::<String, FencedError>(tx.query_one(SETTINGS, &[]).await?.get(0))
    });
    assert_eq!(read.await?, "serializable, 2min");

    let blocker = connect(&db.url).await?;
    blocker.batch_execute("BEGIN; SELECT FROM tenure_v1_fence FOR UPDATE").await?;
    let blocked = lock.build_fenced().timeout(Duration::ZERO).run(&mut db.client, deposit::<Guard>);
    assert!(matches!(blocked.await, Err(FencedError::Timeout(_))));
    Ok(())
}

#[tokio::test]
async fn the_time_limit_drops_the_block_even_after_a_loss() -> Result<()> {
    let mut db = Database::start().await?;

    for is_lost_first in [false, true] {
        let store = MemoryStore::new();
        let clock = TestClock::default();
        let lock = limited_lock(&store, &clock)?;

        let call = lock.fenced(&mut db.client, async |tx, guard| {
            deposit(tx, guard).await?;
            if is_lost_first {
                store.lose("account:7");
                guard.lost().await;
                sleep(Duration::from_millis(50)).await;
            }
            clock.reach_the_limit();
            pending::<Result<(), FencedError>>().await
        });

        assert!(matches!(call.await, Err(FencedError::TimeLimit)));
        assert_eq!(db.number(BALANCE).await?, 100);
    }
    Ok(())
}

#[tokio::test]
async fn the_time_limit_does_not_interrupt_a_commit() -> Result<()> {
    const SLOW_COMMIT: &str = "
        CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS
            $$ BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NEW; END $$;
        CREATE CONSTRAINT TRIGGER slow AFTER UPDATE ON accounts INITIALLY DEFERRED
            FOR EACH ROW EXECUTE FUNCTION slow();
        SELECT pg_advisory_lock(1)";

    let db = Database::start().await?;
    db.client.batch_execute(SLOW_COMMIT).await?;
    let mut client = connect(&db.url).await?;
    let clock = TestClock::default();
    let lock = limited_lock(&MemoryStore::new(), &clock)?;

    let pass_the_limit = async {
        while db.number("SELECT count(*) FROM pg_locks WHERE NOT granted").await? == 0 {}
        clock.reach_the_limit();
        // This is longer than a lease sleeps before it reads its clock again.
        sleep(Duration::from_millis(1_500)).await;
        anyhow::Ok(db.client.batch_execute("SELECT pg_advisory_unlock(1)").await?)
    };
    let call = async { Ok(lock.fenced(&mut client, deposit::<Guard>).await?) };

    tokio::try_join!(call, pass_the_limit)?;
    assert_eq!(db.number(BALANCE).await?, 110);
    Ok(())
}
