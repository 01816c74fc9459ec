//! Tests `tenure::testing` and `MemoryStore::lose`.
//!
//! `explore_pauses` pauses a holder at each checkpoint of its work, takes its lease away, and lets
//! a rival do the same work. The work here is a bank deposit, written correctly or with a typical
//! fencing mistake, which the exploration must find.

use std::{
    cell::{Cell, RefCell},
    error::Error,
    future::pending,
    sync::{Arc, mpsc},
    time::Duration,
};

use tenure::{
    Fence, Guard, Lock, LossReason, MultiLock, RwLock, Semaphore, Store,
    memory::MemoryStore,
    testing::{
        ExplorationError, ExplorePauses, Outcome, checkpoint, explore_pauses,
        explorer::losses_delivered,
    },
};

use crate::time::VirtualClock;

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

/// A way to get the deposit's fencing wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mistake {
    None,
    /// The write relies on `Guard::check`, and skips the fence.
    LeaseCheckOnly,
    /// The token is not installed before the read.
    NoInstall,
    /// The token is installed only after the balance was read.
    InstallAfterRead,
    /// The fence check and the write are separate requests.
    FenceApartFromWrite,
    /// The deposit reports success although the fence rejected it.
    RejectionIgnored,
}

const MISTAKES: [Mistake; 5] = [
    Mistake::LeaseCheckOnly,
    Mistake::NoInstall,
    Mistake::InstallAfterRead,
    Mistake::FenceApartFromWrite,
    Mistake::RejectionIgnored,
];

/// More leases than a scheduler steps in one pass.
const MANY_LEASES: usize = 1_100;

/// The resource that the lock protects.
#[derive(Default)]
struct Bank {
    balance: Cell<u32>,
    fence: RefCell<Fence>,
    /// Whether each request is a sleep, and not a checkpoint.
    sleeps: bool,
}

impl Bank {
    /// Stands for one request to the bank, before which the holder may be paused.
    async fn request(&self, label: &str) {
        if self.sleeps {
            tokio::time::sleep(Duration::from_millis(1)).await;
        } else {
            checkpoint(label).await;
        }
    }

    /// Adds 1 to the balance by reading and then writing it, with `mistake`.
    async fn deposit(&self, guard: &Guard, mistake: Mistake) -> Result {
        let admit = || self.fence.borrow_mut().admit(guard.token());

        self.request("install").await;
        if ![Mistake::NoInstall, Mistake::InstallAfterRead].contains(&mistake) {
            admit()?;
        }
        self.request("read").await;
        let balance = self.balance.get();

        self.request("check").await;
        if mistake == Mistake::InstallAfterRead {
            admit()?;
        }
        guard.check()?;

        self.request("write").await;
        let admitted = if mistake == Mistake::LeaseCheckOnly { Ok(()) } else { admit() };
        if admitted.is_err() && mistake == Mistake::RejectionIgnored {
            return Ok(());
        }
        admitted?;
        if mistake == Mistake::FenceApartFromWrite {
            self.request("write later").await;
        }
        self.balance.set(balance + 1);
        Ok(())
    }

    /// Returns an exploration which checks that the balance counts exactly the successful deposits.
    fn explore(&self, mistake: Mistake) -> ExplorePauses<'_, ()> {
        let setup = async || {
            self.balance.set(0);
            self.fence.take();
        };
        let work = async move |store| {
            lock(store).with(async |guard| self.deposit(guard, mistake).await).await?
        };
        let check = async |paused: Outcome<()>, rival: Outcome<()>| {
            assert_eq!(self.balance.get(), u32::from(paused.is_ok()) + u32::from(rival.is_ok()));
        };

        let test = explore_pauses(setup, work, check);
        if self.sleeps { test.every_await() } else { test }
    }
}

fn lock(store: impl Store) -> Lock {
    Lock::new(store, "account").unwrap()
}

/// Returns a store whose leases run on Tenure's thread.
async fn client_of(store: Arc<dyn Store>) -> Result<Arc<dyn Store>> {
    Ok(Arc::new(tenure::connect_with(move || std::future::ready(Ok(store.clone()))).await?))
}

async fn hold(store: Arc<dyn Store>) -> Result {
    Ok(lock(store).with(async |_| checkpoint("held").await).await?)
}

/// Explores `work` with a check that always passes.
fn unchecked<'a>(work: impl AsyncFn(Arc<dyn Store>) -> Result + 'a) -> ExplorePauses<'a, ()> {
    explore_pauses(async || {}, work, async |_, _| {})
}

/// Asserts that `test` fails with a message that contains `text`, and returns the error.
async fn failure(test: ExplorePauses<'_, ()>, text: &str) -> ExplorationError {
    let error = test.await.unwrap_err();
    assert!(error.to_string().contains(text), "{error}");
    error
}

#[tokio::test(start_paused = true)]
async fn a_correct_deposit_passes_and_each_mistake_is_found() {
    for sleeps in [false, true] {
        let bank = Bank { sleeps, ..Bank::default() };
        let report = bank.explore(Mistake::None).await.unwrap();
        assert_eq!((report.schedules, report.blocked), (40, 0));

        // Each mistake is found, and replaying its schedule gives the same error.
        for mistake in MISTAKES {
            let found = failure(bank.explore(mistake), "the check failed after A").await;
            let replayed = bank.explore(mistake).replay(found.replay().unwrap()).await;
            assert_eq!(replayed, Err(found), "{mistake:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_holder_that_learns_of_its_loss_is_cancelled() {
    let outcomes = RefCell::new(Vec::new());
    let record = async |paused, _| outcomes.borrow_mut().push(paused);
    explore_pauses(async || {}, hold, record).await.unwrap();

    let returned = Outcome::Returned(());
    let lost = Outcome::LeaseLost;
    assert_eq!(outcomes.take()[1..], [returned.clone(), lost.clone(), returned, lost]);
}

async fn hold_many(store: Arc<dyn Store>, count: usize) -> Result<Vec<Guard>> {
    let mut guards = Vec::new();
    for index in 0..count {
        let lock = Lock::builder(Arc::clone(&store), format!("account/{index}"));
        guards.push(lock.ttl(Duration::from_secs(3_600)).build()?.acquire().await?);
    }
    Ok(guards)
}

/// Holds `count` leases, and returns how many of their cancellation tokens a pause has cancelled.
async fn count_cancelled(store: Arc<dyn Store>, count: usize) -> Result<usize> {
    let guards = hold_many(store, count).await?;
    let tokens: Vec<_> = guards.iter().map(Guard::cancellation_token).collect();

    checkpoint("held").await;
    Ok(tokens.iter().rev().filter(|token| token.is_cancelled()).count())
}

/// Returns the outcome of a holder that learns of its loss at its first checkpoint.
async fn outcome_after_loss(
    work: impl AsyncFn(Arc<dyn Store>) -> Result<usize>,
) -> Option<Outcome<usize>> {
    let outcome = RefCell::new(None);
    let record = async |paused, _| *outcome.borrow_mut() = Some(paused);
    let test = explore_pauses(async || {}, work, record).is_blocked(async || false);
    test.replay("1.2.aware").await.unwrap();
    outcome.take()
}

#[tokio::test]
async fn every_loss_is_passed_on_before_the_holder_resumes() {
    let work = async |store| count_cancelled(store, MANY_LEASES).await;
    assert_eq!(outcome_after_loss(work).await, Some(Outcome::Returned(MANY_LEASES)));
}

#[tokio::test]
async fn every_loss_on_tenures_thread_is_passed_on_before_the_holder_resumes() {
    /// More would delay the other tests that use the thread.
    const LEASES: usize = 100;

    let work = async |store| count_cancelled(client_of(store).await?, LEASES).await;
    assert_eq!(outcome_after_loss(work).await, Some(Outcome::Returned(LEASES)));
}

#[tokio::test]
async fn losses_are_delivered_behind_a_backlog() {
    /// The call itself gives the scheduler time for a few passes.
    const BACKLOG: usize = 5 * MANY_LEASES;

    tenure::simulate_thread();
    let memory = MemoryStore::new();
    let client = client_of(Arc::new(memory.clone())).await.unwrap();
    let guards = hold_many(client, BACKLOG).await.unwrap();
    let tokens: Vec<_> = guards.iter().map(Guard::cancellation_token).collect();

    for index in 0..BACKLOG {
        assert!(memory.lose(format!("account/{index}")));
    }
    losses_delivered().await.unwrap();
    assert!(tokens.iter().all(|token| token.is_cancelled()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_holder_resumes_although_it_blocks_the_runtimes_only_worker() {
    let work = async |store| {
        let _guard = lock(store).acquire().await?;
        let (_unblock, blocked) = mpsc::channel::<()>();
        let (report, has_started) = mpsc::channel();
        tokio::spawn(async move {
            report.send(()).unwrap();
            blocked.recv()
        });
        has_started.recv()?;

        checkpoint("held").await;
        Ok(())
    };

    let test = unchecked(work).rival(hold).is_blocked(async || false);
    assert_eq!(test.replay("1.2.aware").await.unwrap().schedules, 1);
}

#[tokio::test(start_paused = true)]
async fn an_unaware_holder_goes_on_renewing() {
    let work = async |store| {
        let lock = Lock::builder(store, "account").clock(VirtualClock::new());
        let slowly = async |_: &Guard| {
            checkpoint("held").await;
            tokio::time::sleep(Duration::from_secs(100)).await;
        };
        lock.build().unwrap().with(slowly).await
    };

    let test = explore_pauses(async || {}, work, async |paused, _| assert!(paused.is_ok()));
    test.blocked_after(Duration::MAX).replay("1.1.unaware").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_side_that_waits_for_the_lock_lets_its_holder_go_on() {
    let outcomes = RefCell::new(Vec::new());
    for waits in [true, false] {
        let work = async |store| -> Result {
            checkpoint("before the lock").await;
            let lock = lock(store);
            let _guard = if waits { lock.acquire().await? } else { lock.try_acquire().await? };
            checkpoint("held").await;
            Ok(())
        };

        let record = async |paused, _| outcomes.borrow_mut().push(paused);
        let test = explore_pauses(async || {}, work, record);
        test.is_blocked(async || false).await.unwrap();
        assert_eq!(outcomes.take().contains(&Outcome::Busy), !waits);
    }
}

#[tokio::test(start_paused = true)]
async fn a_side_that_waits_for_a_mutex_is_blocked() {
    let mutex = tokio::sync::Mutex::new(());
    let work = async |store| -> Result {
        let _guard = lock(store).acquire().await?;
        let _row = mutex.lock().await;
        checkpoint("in the transaction").await;
        Ok(())
    };

    let report = unchecked(work).await.unwrap();
    assert_eq!((report.schedules, report.blocked), (2, 2));
}

#[tokio::test(start_paused = true)]
async fn a_slow_step_does_not_count_as_blocked() {
    let slow = async |store| {
        tokio::time::sleep(Duration::from_secs(2)).await;
        hold(store).await
    };

    let report = unchecked(slow).await.unwrap();
    assert_eq!((report.schedules, report.blocked), (4, 0));
}

#[tokio::test]
async fn locks_in_opposite_orders_are_a_deadlock() {
    let nested = async |store: Arc<dyn Store>, outer, inner| -> Result {
        checkpoint("before").await;
        let _outer = Lock::new(Arc::clone(&store), outer)?.acquire().await?;
        checkpoint("between").await;
        let _inner = Lock::new(store, inner)?.acquire().await?;
        Ok(())
    };

    let test = unchecked(async |store| nested(store, "a", "b").await)
        .rival(async |store| nested(store, "b", "a").await)
        .is_blocked(async || false);
    failure(test, "each wait for a lock that the other holds").await;
}

#[tokio::test(start_paused = true)]
async fn data_that_setup_leaves_is_an_error_but_a_cache_is_not() {
    for (only_at_first, is_error) in [("UPDATE seats", true), ("SELECT a setting", false)] {
        let is_first = Cell::new(true);
        let work = async |store| {
            if is_first.replace(false) {
                checkpoint(only_at_first).await;
            }
            hold(store).await
        };

        let message = unchecked(work).await.err().map(|error| error.to_string());
        assert_eq!(message.is_some_and(|text| text.contains("not repeatable")), is_error);
    }
}

#[tokio::test(start_paused = true)]
async fn every_kind_of_lock_is_taken_over() {
    let permit = async |store| -> Result {
        let _permit = Semaphore::new(store, "account", 1)?.acquire().await?;
        checkpoint("held").await;
        Ok(())
    };
    let reader = async |store| -> Result {
        let _reader = RwLock::new(store, "account")?.read().await?;
        checkpoint("held").await;
        Ok(())
    };
    let several = async |store: Arc<dyn Store>| -> Result {
        let locks = [Lock::new(Arc::clone(&store), "other")?, lock(store)];
        let _guard = MultiLock::new(locks)?.acquire().await?;
        checkpoint("held").await;
        Ok(())
    };

    for test in [unchecked(permit), unchecked(reader).rival(hold), unchecked(several)] {
        let report = test.await.unwrap();
        assert_eq!((report.schedules, report.blocked), (4, 0));
    }
}

#[tokio::test]
async fn the_work_can_use_a_client() {
    let work = async |store| hold(client_of(store).await?).await;
    let test = unchecked(work).is_blocked(async || false);
    assert_eq!(test.await.unwrap().schedules, 4);
}

#[tokio::test(start_paused = true)]
async fn any_other_error_or_panic_fails() {
    let lost = async |store| hold(store).await.map_err(|_| "the connection is lost".into());
    let error = failure(unchecked(lost), "A failed with: the connection is lost").await;
    assert_eq!(error.replay(), Some("1.1.aware"));

    let panics = async |_| -> Result { panic!("a bug") };
    failure(unchecked(hold).rival(panics), "B failed with: a panic: a bug").await;
}

#[tokio::test(start_paused = true)]
async fn a_test_of_nothing_fails() {
    failure(unchecked(async |_| hold(Arc::new(MemoryStore::new())).await), "took no lock").await;
    let no_points = async |store| Ok(lock(store).with(async |_| {}).await?);
    failure(unchecked(no_points), "no checkpoint").await;
    failure(unchecked(hold).rival(async |_| Result::Ok(())), "no rival").await;
    failure(unchecked(hold).is_blocked(async || true), "before the work had started").await;
    failure(unchecked(hold).max_schedules(3), "more than 3").await;
    failure(unchecked(hold).timeout(Duration::ZERO), "timeout").await;
    failure(unchecked(hold).replay("soon"), "replay must be").await;

    let endless = async |store| -> Result {
        let _guard = lock(store).acquire().await?;
        loop {
            checkpoint("again").await;
        }
    };
    failure(unchecked(endless), "passed 10000 points").await;
}

#[tokio::test(start_paused = true)]
async fn a_fence_that_setup_leaves_is_named() {
    let bank = Bank::default();
    let deposit = async |store| bank.deposit(&lock(store).acquire().await?, Mistake::None).await;
    failure(unchecked(deposit), "setup must empty the fence's table").await;

    bank.fence.take();
    let swallowing = async |store| deposit(store).await.or(Ok(()));
    failure(unchecked(swallowing), "not repeatable").await;
}

#[tokio::test(start_paused = true)]
async fn a_lease_is_lost_at_once_and_can_be_acquired_again() {
    let store = MemoryStore::new();
    let lock = lock(store.clone());
    assert!(!store.lose("account"));

    let guard = lock.acquire().await.unwrap();
    assert!(store.lose("account"));
    assert_eq!(guard.check().unwrap_err().reason, LossReason::SessionLost);
    assert!(guard.run(pending::<()>()).await.is_err());
    assert!(lock.try_acquire().await.unwrap().token() > guard.token());

    let shared = RwLock::new(store.clone(), "shared").unwrap();
    let readers = [shared.read().await.unwrap(), shared.read().await.unwrap()];
    assert!(store.lose("shared"));
    assert!(readers.iter().all(|reader| reader.check().is_err()));
}
