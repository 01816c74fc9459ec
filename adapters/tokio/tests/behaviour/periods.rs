//! Jobs that run once per period.
//!
//! A job's *record* is the time until which it counts as done, in seconds since the Unix epoch. The
//! store keeps it as the token of the fence `job~done`. Most tests use the hourly period from
//! 7,200 s (02:00) to 10,800 s (03:00).

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use tenure::{
    Access, ErrorKind, Fence, Lock, Outcome, Period, Request, Skip, TurnError, blocking,
    store::{
        Admitting, Call, Executing, Fences, Guarantees, Inspecting, LockName, Profile, Store,
        StoreError, Token,
    },
};

use crate::{
    store::TestStore,
    time::{VirtualClock, eventually},
};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3_600);

/// A store with fences, whose next replies can be lost or refused.
#[derive(Clone, Debug)]
struct Fenced {
    locks: TestStore,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    fences: HashMap<Vec<u8>, Fence>,
    /// How many of the next fence requests get no reply.
    lost_requests: u32,
    refusing: bool,
    delay: Duration,
}

impl Fenced {
    fn new() -> Self {
        Self { locks: TestStore::new(), state: Arc::default() }
    }

    fn lock(&self) -> Lock {
        Lock::builder(self.clone(), "job").clock(VirtualClock::new()).build().unwrap()
    }

    /// Returns the job's record.
    fn record(&self) -> u64 {
        self.state.lock().unwrap().fences[&b"job~done"[..]].highest().unwrap().get()
    }
}

impl Store for Fenced {
    fn profile(&self) -> Profile {
        self.locks.profile()
    }

    fn guarantees(&self) -> &Guarantees {
        self.locks.guarantees()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        self.locks.execute(call)
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        self.locks.inspect(lock)
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }
}

impl Fences for Fenced {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        Box::pin(async move {
            let delay = self.state.lock().unwrap().delay;
            tokio::time::sleep(delay).await;
            let mut state = self.state.lock().unwrap();
            if state.refusing {
                return Err(StoreError::refused("read-only").into());
            }
            if state.lost_requests > 0 {
                state.lost_requests -= 1;
                return Err(StoreError::unknown("no reply").into());
            }
            Ok(state.fences.entry(resource.to_vec()).or_default().install(token)?)
        })
    }
}

/// Returns the time `seconds` after the Unix epoch.
fn at(seconds: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_secs(seconds)
}

/// Runs the job successfully if it is due, and returns whether it ran.
async fn run_if_due(lock: &Lock, period: Period) -> bool {
    let Some(turn) = lock.once_per(period).await.unwrap() else { return false };
    turn.done().await.unwrap();
    true
}

#[test]
fn periods_count_from_the_epoch_and_the_offset() {
    // Returns the start and end of the hourly period that contains `time`. Both arguments are
    // seconds.
    let bounds = |offset, time| {
        let period = Period::of(HOUR).offset(Duration::from_secs(offset)).due(at(time));
        let due = period.current(Fenced::new(), "job").unwrap();
        (due.start(), due.end())
    };

    assert_eq!(bounds(0, 7_200), (at(7_200), at(10_800)));
    assert_eq!(bounds(0, 10_799), (at(7_200), at(10_800)));
    assert_eq!(bounds(600, 7_799), (at(4_200), at(7_800)));
    assert_eq!(bounds(4_200, 7_800), (at(7_800), at(11_400)));
    assert_eq!(bounds(600, 5), (at(0), at(600)));
}

#[tokio::test(start_paused = true)]
async fn a_period_that_is_done_stays_done() {
    let store = Fenced::new();
    let lock = store.lock();
    let hourly = |time| Period::of(HOUR).due(at(time));

    // A successful run records the end of its period.
    assert!(run_if_due(&lock, hourly(7_300)).await);
    assert_eq!(store.record(), 10_800);

    // The job is then skipped from the first second of that period to the last.
    assert!(!run_if_due(&lock, hourly(7_200)).await && !run_if_due(&lock, hourly(10_799)).await);
    assert!(store.locks.is_free());

    // It runs in the next period, and the earlier period stays done.
    assert!(run_if_due(&lock, hourly(10_800)).await);
    assert!(!run_if_due(&lock, hourly(7_300)).await);
}

#[tokio::test(start_paused = true)]
async fn a_waiter_takes_over_only_after_a_failure() {
    for succeeds in [false, true] {
        let lock = Fenced::new().lock();
        let period = Period::of(HOUR).due(at(7_200));
        let turn = lock.once_per(period).await.unwrap().unwrap();
        assert_eq!(lock.try_once_per(period).await.unwrap_err().kind(), ErrorKind::Busy);

        // A standby waits for the lock while the first run ends.
        let (standby_ran, _) = tokio::join!(run_if_due(&lock, period), async {
            if succeeds { turn.done().await.unwrap() } else { turn.release().await }
        });
        assert_eq!(standby_ran, !succeeds);
    }
}

#[tokio::test(start_paused = true)]
async fn without_retries_a_failed_run_counts() {
    let lock = Fenced::new().lock();
    let period = Period::of(HOUR).due(at(7_200));
    lock.once_per(period.no_retry()).await.unwrap().unwrap().release().await;
    assert!(!run_if_due(&lock, period).await);
}

#[tokio::test(start_paused = true)]
async fn a_minimum_interval_counts_from_the_start_of_any_run() {
    let lock = Fenced::new().lock();
    let hourly = Period::at_least(HOUR);
    let start = at(7_300) + Duration::from_millis(500);
    lock.once_per(hourly.due(start)).await.unwrap().unwrap().release().await;
    assert!(!run_if_due(&lock, hourly.due(start + HOUR - Duration::from_millis(1))).await);
    assert!(run_if_due(&lock, hourly.due(start + HOUR + Duration::from_secs(1))).await);
    assert!(run_if_due(&lock, hourly).await && !run_if_due(&lock, hourly).await);
}

#[tokio::test(start_paused = true)]
#[expect(clippy::disallowed_methods, reason = "the record is compared with the time of day")]
async fn a_record_far_ahead_is_an_error() {
    let store = Fenced::new();
    let hourly = Period::of(HOUR);
    let lock = store.lock();
    assert!(run_if_due(&lock, hourly.due(SystemTime::now() + HOUR / 2)).await);
    assert!(!run_if_due(&lock, hourly).await);
    assert!(run_if_due(&lock, hourly.due(SystemTime::now() + HOUR * 5)).await);
    let error = lock.once_per(hourly).await.unwrap_err();
    assert!(matches!(error, TurnError::RecordAhead { .. }), "{error}");
    assert!(
        error.to_string().contains("`tenure period reset`") && store.locks.is_free(),
        "{error}"
    );
}

#[tokio::test(start_paused = true)]
async fn recording_is_retried_for_a_bounded_time() {
    for (lost_requests, refusing, recorded) in
        [(5, false, true), (u32::MAX, false, false), (0, true, false)]
    {
        let store = Fenced::new();
        let turn = store.lock().once_per(Period::of(HOUR).due(at(7_200))).await.unwrap().unwrap();
        store.state.lock().unwrap().lost_requests = lost_requests;
        store.state.lock().unwrap().refusing = refusing;
        assert_eq!(turn.done().await.is_ok(), recorded);
        assert_eq!(store.record(), if recorded { 10_800 } else { 1 });
        assert!(store.locks.is_free());
    }
}

#[tokio::test(start_paused = true)]
async fn no_run_starts_after_the_lease_is_lost() {
    let store = Fenced::new();
    store.state.lock().unwrap().delay = 4 * SECOND;
    let builder = Lock::builder(store, "job").clock(VirtualClock::new());
    let lock = builder.at_most(2 * SECOND).build().unwrap();
    assert_eq!(lock.once_per(Period::of(HOUR)).await.unwrap_err().kind(), ErrorKind::LeaseLost);
}

#[tokio::test(start_paused = true)]
async fn bad_periods_and_stores_without_fences_are_refused() {
    let lock = Fenced::new().lock();
    let fraction = Duration::from_millis(1_500);
    for period in
        [Period::of(Duration::ZERO), Period::of(fraction), Period::of(HOUR).offset(fraction)]
    {
        assert_eq!(lock.once_per(period).await.unwrap_err().kind(), ErrorKind::InvalidArgument);
    }
    assert!(run_if_due(&lock, Period::of(Duration::from_secs(u64::MAX))).await);
    let unfenced = Lock::new(TestStore::new(), "job").unwrap();
    assert_eq!(
        unfenced.once_per(Period::of(HOUR)).await.unwrap_err().kind(),
        ErrorKind::Unsupported
    );
}

async fn skipped(lock: &Lock, period: Period) -> Skip {
    let request = Request::new([(lock.clone(), Access::Exclusive)]).unwrap().period(period);
    match request.unwrap().acquire(None).await.unwrap() {
        Outcome::Skipped(skip) => skip,
        granted => panic!("{granted:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_period_on_several_locks_is_recorded_for_the_first() {
    let job = Fenced::new().lock();
    let period = Period::of(HOUR).due(at(7_300));
    // It sorts first, and its store has no fences.
    let data = Lock::new(TestStore::new(), "data").unwrap();
    let request = Request::new([job.clone(), data].map(|lock| (lock, Access::Exclusive))).unwrap();
    let outcome = request.period(period).unwrap().acquire(None).await.unwrap();
    let Outcome::Granted(guard, Some(due)) = outcome else { panic!("{outcome:?}") };
    due.finish_and_release(guard).await.unwrap();
    assert!(!skipped(&job, period).await.unexpected);
}

#[tokio::test(start_paused = true)]
async fn a_run_after_the_record_is_due_whatever_its_period() {
    let lock = Fenced::new().lock();
    assert!(run_if_due(&lock, Period::of(HOUR).due(at(7_300))).await);
    assert!(run_if_due(&lock, Period::of(HOUR).offset(600 * SECOND).due(at(10_900))).await);
    assert!(run_if_due(&lock, Period::of(24 * HOUR).due(at(11_400))).await);
}

#[tokio::test(start_paused = true)]
async fn a_failed_run_does_not_mark_earlier_periods_as_done() {
    let lock = Fenced::new().lock();
    let hourly = |time| Period::of(HOUR).due(at(time));
    lock.once_per(hourly(10_800)).await.unwrap().unwrap().release().await;
    assert!(run_if_due(&lock, hourly(7_200)).await);
}

#[tokio::test(start_paused = true)]
async fn a_skip_is_unexpected_unless_the_record_is_the_end_of_the_period() {
    let store = Fenced::new();
    let lock = store.lock();
    let hourly = |time| Period::of(HOUR).due(at(time));
    assert!(run_if_due(&lock, hourly(10_800)).await);
    let done = skipped(&lock, hourly(10_900)).await;
    assert_eq!((done.unexpected, done.until), (false, at(14_400)));
    assert!(done.to_string().contains("has already run") && store.locks.is_free());
    for (period, gap) in
        [(hourly(7_200), "60 minutes after"), (Period::of(6 * HOUR).due(at(0)), "2 hours before")]
    {
        let skip = skipped(&lock, period).await;
        let text = skip.to_string();
        assert!(skip.unexpected && text.contains(gap) && !text.contains("already"), "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn explicit_periods_run_once_each() {
    let lock = Fenced::new().lock();
    let between = |start, end| Period::between(at(start), at(end));
    assert!(
        run_if_due(&lock, between(100, 130)).await && !run_if_due(&lock, between(100, 130)).await
    );
    assert!(run_if_due(&lock, between(130, 900)).await);
    for invalid in [between(900, 900), between(901, 900), between(900, 950).due(at(950))] {
        assert!(matches!(lock.once_per(invalid).await, Err(TurnError::InvalidBounds)));
    }
}

#[tokio::test(start_paused = true)]
async fn the_check_before_the_job_obeys_the_timeout() {
    for (timeout, takes) in [(3 * SECOND, 3), (SECOND / 10, 1), (Duration::ZERO, 15), (HOUR, 30)] {
        let store = Fenced::new();
        store.state.lock().unwrap().delay = HOUR;
        let started = tokio::time::Instant::now();
        let error = store.lock().once_per_timeout(Period::of(HOUR), timeout).await.unwrap_err();
        assert!(matches!(error, TurnError::Store(_)) && store.locks.is_free(), "{error}");
        assert!(started.elapsed().abs_diff(takes * SECOND) <= takes * SECOND / 20, "{timeout:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_store_that_falls_silent_delays_neither_the_timeout_nor_a_recorded_success() {
    let store = Fenced::new();
    let period = Period::of(HOUR).due(at(7_200));
    let request =
        Request::new([(store.lock(), Access::Exclusive)]).unwrap().period(period).unwrap();
    let Ok(Outcome::Granted(guard, Some(due))) = request.acquire(None).await else { panic!() };
    store.locks.set_latency(HOUR);
    let started = tokio::time::Instant::now();
    assert!(!due.finish_and_release(guard).await.unwrap().confirmed);
    assert!(started.elapsed() < 10 * SECOND, "{:?}", started.elapsed());

    let store = Fenced::new();
    store.state.lock().unwrap().delay = HOUR;
    let lock = store.lock();
    let started = tokio::time::Instant::now();
    let (turn, ()) = tokio::join!(lock.once_per_timeout(period, 2 * SECOND), async {
        tokio::time::sleep(SECOND).await;
        store.locks.set_latency(HOUR);
    });
    assert!(matches!(turn, Err(TurnError::Store(_))), "{turn:?}");
    assert!(started.elapsed() < 3 * SECOND, "{:?}", started.elapsed());
}

#[tokio::test(start_paused = true)]
async fn recording_outlasts_a_cancellation_for_one_ttl_and_reports_its_failures() {
    let store = Fenced::new();
    let failures = Arc::new(AtomicU32::new(0));
    let count = Arc::clone(&failures);
    let builder = Lock::builder(store.clone(), "job").clock(VirtualClock::new()).ttl(90 * SECOND);
    let builder = builder.on_failure(move |_| _ = count.fetch_add(1, Ordering::Relaxed));
    let turn = builder.build().unwrap().once_per(Period::of(HOUR).due(at(7_200))).await;
    // They last for 80 s.
    store.state.lock().unwrap().lost_requests = 320;
    assert!(tokio::time::timeout(SECOND, turn.unwrap().unwrap().done()).await.is_err());
    tokio::time::sleep(70 * SECOND).await;
    assert!(!store.locks.is_free(), "a waiter would repeat the job");
    tokio::time::sleep(10 * SECOND).await;
    eventually("released", || store.locks.is_free()).await;
    assert_eq!((store.record(), failures.load(Ordering::Relaxed)), (10_800, 320));
}

#[tokio::test(start_paused = true)]
async fn a_job_that_was_told_to_stop_is_not_recorded() {
    let store = Fenced::new();
    let builder = Lock::builder(store.clone(), "job").clock(VirtualClock::new());
    let lock = builder.at_most(60 * SECOND).build().unwrap();
    let period = Period::of(HOUR).due(at(7_200));
    for overrun in [Duration::ZERO, 60 * SECOND] {
        let turn = lock.once_per(period).await.unwrap().unwrap();
        turn.run(turn.stopping()).await.unwrap();
        tokio::time::sleep(overrun).await;
        let error = turn.done().await.unwrap_err();
        assert!(matches!(error, TurnError::Stopped), "{error}");
        assert!(store.locks.is_free() && store.record() == 1);
    }
    let turn = lock.once_per(period.no_retry()).await.unwrap().unwrap();
    turn.stopping().await;
    assert!(turn.done().await.is_ok(), "it was recorded before it began");
}

#[tokio::test(start_paused = true)]
async fn a_job_that_a_loss_has_stopped_is_not_recorded() {
    for form in [
        "without run",
        "dropped by run",
        "second step",
        "inner step",
        "after run",
        "asks",
        "multi-lock",
    ] {
        let store = Fenced::new();
        let other = Fenced::new();
        let data = Lock::builder(other.clone(), "data").clock(VirtualClock::new()).build().unwrap();
        let request = Request::new([store.lock(), data].map(|lock| (lock, Access::Exclusive)));
        let request = request.unwrap().period(Period::of(HOUR)).unwrap();
        let Ok(Outcome::Granted(guard, Some(due))) = request.acquire(None).await else { panic!() };
        let job = guard.cancellation_token().cancelled_owned();

        let flushed = if form == "multi-lock" { &other } else { &store };
        flushed.locks.flush();
        match form {
            "dropped by run" => _ = guard.run(job).await,
            "second step" => {
                _ = guard.run(async {}).await;
                _ = guard.run(job).await;
            }
            "inner step" => {
                let outer_step = async {
                    _ = guard.run(async {}).await;
                    job.await;
                };
                _ = guard.run(outer_step).await;
            }
            "after run" => {
                _ = guard.run(async {}).await;
                let _token = guard.cancellation_token();
                job.await;
            }
            "asks" => {
                _ = guard.run(async {}).await;
                let watch = guard.watch();
                _ = watch.should_stop();
                job.await;
            }
            _ => job.await,
        }

        let result = due.finish_and_release(guard).await;
        assert!(matches!(result, Err(TurnError::Stopped)), "{form}: {result:?}");
        assert_eq!(store.record(), 1, "{form}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_blocks_past_the_deadline_is_not_recorded() {
    let store = Fenced::new();
    let clock = VirtualClock::new();
    let lock = Lock::builder(store.clone(), "job").clock(clock.clone()).build().unwrap();
    let turn = lock.once_per(Period::of(HOUR)).await.unwrap().unwrap();
    turn.run(async { clock.suspend(HOUR) }).await.unwrap();
    assert!(matches!(turn.done().await, Err(TurnError::Stopped)));
}

#[tokio::test(start_paused = true)]
async fn a_job_that_finished_before_the_signal_is_recorded() {
    for is_broken in [true, false] {
        let store = Fenced::new();
        let builder = Lock::builder(store.clone(), "job").clock(VirtualClock::new());
        let lock = builder.at_most(60 * SECOND).build().unwrap();
        let turn = lock.once_per(Period::of(HOUR).due(at(7_200))).await.unwrap().unwrap();
        tokio::time::timeout(SECOND, turn.run(std::future::pending::<()>())).await.unwrap_err();
        turn.run(async {}).await.unwrap();
        if is_broken {
            store.locks.flush();
        }
        turn.stopping().await;
        turn.done().await.unwrap();
        assert_eq!(store.record(), 10_800);
    }
}

#[test]
fn the_blocking_form_does_not_record_a_job_that_was_told_to_stop() {
    let lock = blocking::Lock::builder(Fenced::new(), "job").at_most(2 * SECOND).build().unwrap();
    let period = Period::of(HOUR).due(at(7_200));
    let turn = lock.once_per(period).unwrap().unwrap();
    blocking::Pending::new(turn.as_async().stopping()).wait();
    assert!(matches!(turn.done(), Err(TurnError::Stopped)));
}

#[test]
fn the_blocking_form_needs_no_runtime() {
    let lock = blocking::Lock::new(Fenced::new(), "job").unwrap();
    let period = Period::of(HOUR).due(at(7_200));
    lock.once_per(period).unwrap().unwrap().release();
    lock.once_per(period).unwrap().unwrap().done().unwrap();
    assert!(lock.once_per(period).unwrap().is_none());
}
