//! Tests of the statements and sessions that a wait for an advisory lock uses (L25).

use std::{
    fs,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::{join_all, try_join_all};
use tenure::{Access, AcquireError, Client, Election, ErrorKind, Guard, Lock, Semaphore, Token};
use tenure_postgres::{PostgresAdvisoryStore, init};
use tenure_servers::{Proxy, Server, postgres};
use tokio::{
    sync::mpsc::unbounded_channel,
    task::JoinHandle,
    time::{Instant, sleep},
};

use self::Sent::{Block, Read, Try};
use crate::{
    asking::in_time,
    database::{self, Database},
};

/// The ways to acquire. `None` uses a plain `Lock`. The others use a `Request` with that access, as
/// the bindings and the command do.
const PATHS: [Option<Access>; 3] = [None, Some(Access::Exclusive), Some(Access::Writer)];

const LONG: Duration = Duration::from_secs(600);
const SHORT: Duration = Duration::from_secs(1);

/// The kinds of statement that a waiter sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sent {
    Try,
    Block,
    /// A read of the holder from `pg_locks`.
    Read,
}

/// A server that logs its statements, and a rival that holds the lock "a".
struct Contest {
    rival: Option<Guard>,
    rivals_token: Token,
    proxy: Proxy,
    /// How much of the log has been seen.
    seen: usize,
    server: Server,
}

impl Contest {
    async fn new() -> Self {
        let server = postgres::start(&[("log_statement", "all")]).unwrap();
        let url = database::url(server.port(), "postgres");
        init(&url).await.unwrap();

        let store = PostgresAdvisoryStore::connect(&url).await.unwrap();
        let rival = Lock::new(store, "a").unwrap().acquire().await.unwrap();
        let proxy = Proxy::start_as_nat(server.port()).await.unwrap();

        let rivals_token = rival.token();
        let mut contest = Self { rival: Some(rival), rivals_token, proxy, seen: 0, server };
        contest.forget_statements();
        contest
    }

    /// Connects through the proxy, like `tenure::connect`.
    async fn client(&self) -> Client {
        connect(database::url(self.proxy.port(), "postgres")).await
    }

    /// Delays every reply, and lets the store measure that at a release of the `free` lock.
    async fn slow_down(&self, free: &Lock, round_trip: Duration) {
        self.proxy.pause_before_answers(round_trip);
        free.acquire().await.unwrap().release().await;
    }

    fn log(&self) -> String {
        fs::read_to_string(self.server.folder().join("test.log")).unwrap()
    }

    fn forget_statements(&mut self) {
        self.seen = self.log().len();
    }

    fn statements(&self) -> Vec<Sent> {
        let log = self.log();
        let executed = log[self.seen..].split("LOG:  ").filter(|it| it.starts_with("execute"));
        executed.filter_map(kind_of).collect()
    }

    /// Waits until the server has had a statement of this `kind`, and returns those before it.
    async fn statements_before(&self, kind: Sent) -> Vec<Sent> {
        in_time(async {
            loop {
                let mut statements = self.statements();
                if let Some(position) = statements.iter().position(|sent| *sent == kind) {
                    statements.truncate(position);
                    return statements;
                }
                sleep(Duration::from_millis(1)).await;
            }
        })
        .await
    }

    /// Lets the rival release, and checks that `waiter` then gets the lock.
    async fn hand_off(&mut self, waiter: Waiter) {
        self.rival = None;
        assert!(in_time(waiter).await.unwrap().unwrap() > self.rivals_token);
    }
}

impl Drop for Contest {
    fn drop(&mut self) {
        // A shutdown can wait a minute for a connection that a client is just opening.
        self.server.kill();
    }
}

type Waiter = JoinHandle<Result<Token, AcquireError>>;

fn kind_of(entry: &str) -> Option<Sent> {
    let kinds = [
        ("FROM pg_locks AS held", Read),
        ("pg_try_advisory_lock(", Try),
        ("pg_advisory_lock(", Block),
        // Last, because the statement that blocks contains it too.
        ("pg_try_advisory_lock_shared(", Try),
    ];
    kinds.into_iter().find(|(text, _)| entry.contains(text)).map(|(_, kind)| kind)
}

async fn connect(url: String) -> Client {
    let connect = move || {
        let url = url.clone();
        async move { PostgresAdvisoryStore::connect(&url).await }
    };
    tenure::connect_with(connect).await.unwrap()
}

fn start_waiter(lock: Lock, path: Option<Access>, timeout: Option<Duration>) -> Waiter {
    tokio::spawn(crate::advisory_waiters::acquire(lock, path, timeout))
}

#[track_caller]
fn holder_of(result: Result<Token, AcquireError>) -> Option<Token> {
    match result {
        Err(AcquireError::Busy(contended)) => contended.holder,
        other => panic!("not busy: {other:?}"),
    }
}

#[tokio::test]
async fn a_long_wait_blocks_at_once_on_an_idle_session() {
    for path in PATHS {
        for timeout in [None, Some(LONG)] {
            let mut contest = Contest::new().await;
            let lock = Lock::new(contest.client().await, "a").unwrap();
            let waiter = start_waiter(lock, path, timeout);

            assert_eq!(contest.statements_before(Block).await, [], "{path:?} {timeout:?}");
            contest.hand_off(waiter).await;

            // A writer that is slow to get the lock goes on to look for readers.
            if path.is_none() {
                assert_eq!(contest.statements(), [Block]);
            }
        }
    }
}

#[tokio::test]
async fn a_writer_without_a_local_queue_blocks_at_once_too() {
    let mut contest = Contest::new().await;
    let url = database::url(contest.server.port(), "postgres");
    let lock = Lock::new(PostgresAdvisoryStore::connect(&url).await.unwrap(), "a").unwrap();
    let waiter = start_waiter(lock, Some(Access::Exclusive), None);

    assert_eq!(contest.statements_before(Block).await, []);
    contest.hand_off(waiter).await;
}

#[tokio::test]
async fn without_an_idle_session_a_long_wait_tries_once_and_reads_no_holder() {
    let mut contest = Contest::new().await;
    let client = contest.client().await;
    let _occupies_the_session = Lock::new(client.clone(), "b").unwrap().acquire().await.unwrap();
    contest.forget_statements();

    let waiter = start_waiter(Lock::new(client, "a").unwrap(), None, None);
    contest.statements_before(Block).await;
    contest.hand_off(waiter).await;
    assert_eq!(contest.statements(), [Try, Block]);
}

#[tokio::test]
async fn three_hundred_free_locks_share_a_few_sessions() {
    let database = Database::new().await;
    let proxy = Proxy::start_as_nat(database.port()).await.unwrap();
    let client = connect(database.url_at(proxy.port())).await;
    let lock = |number: u32| Lock::new(client.clone(), format!("lock {number}")).unwrap();
    let at_first = proxy.connections();

    let mut guards = Vec::new();
    for number in 0..300 {
        guards.push(lock(number).acquire().await.unwrap());
    }
    assert_eq!(proxy.connections(), at_first);

    let simultaneous: Vec<_> = (300..600).map(lock).collect();
    guards.extend(try_join_all(simultaneous.iter().map(Lock::acquire)).await.unwrap());
    let opened = proxy.connections() - at_first;
    assert!(opened <= 3, "{opened} more sessions");
}

/// The first lock's request occupies the only session, but only until its grant.
#[tokio::test]
async fn a_free_lock_that_blocks_makes_no_other_wait_for_a_new_session() {
    let contest = Contest::new().await;
    let client = contest.client().await;
    contest.proxy.stall_new_connections(LONG);

    let locks = ["b", "c"].map(|name| Lock::new(client.clone(), name).unwrap());
    in_time(try_join_all(locks.iter().map(Lock::acquire))).await.unwrap();
}

/// Whenever the only session is idle, the next request blocks on it for one round trip.
#[tokio::test]
async fn loops_on_free_locks_open_no_session() {
    let contest = Contest::new().await;
    let client = contest.client().await;
    contest.slow_down(&Lock::new(client.clone(), "b").unwrap(), Duration::from_millis(300)).await;
    let at_first = contest.proxy.connections();

    let take_turns = async |name: &str| {
        let lock = Lock::new(client.clone(), name).unwrap();
        for _ in 0..3 {
            lock.acquire().await.unwrap().release().await;
        }
    };
    join_all(["b", "c", "d", "e"].map(take_turns)).await;
    assert_eq!(contest.proxy.connections(), at_first);
}

#[tokio::test]
async fn a_short_wait_notices_a_release_while_its_spare_session_opens() {
    let mut contest = Contest::new().await;
    let lock = Lock::new(contest.client().await, "a").unwrap();
    let _makes_the_wait_short = lock.track_obstacle();
    contest.proxy.stall_new_connections(LONG);
    let waiter = start_waiter(lock, None, None);

    contest.statements_before(Try).await;
    sleep(Duration::from_millis(100)).await;
    contest.hand_off(waiter).await;
    assert!(!contest.statements().contains(&Block));
}

/// The wait has time for three requests. One reads the holder, and a reader spends another on the
/// turnstile.
#[tokio::test]
async fn a_wait_that_has_met_a_holder_sends_no_try_too_late() {
    const ROUND_TRIP: Duration = Duration::from_millis(600);
    for (path, most_tries) in [(None, 2), (Some(Access::Shared), 1)] {
        let mut contest = Contest::new().await;
        let client = contest.client().await;
        contest.slow_down(&Lock::new(client.clone(), "b").unwrap(), ROUND_TRIP).await;
        contest.forget_statements();

        let lock = Lock::new(client, "a").unwrap();
        holder_of(start_waiter(lock, path, Some(ROUND_TRIP * 7 / 2)).await.unwrap());
        let statements = contest.statements();
        let tries = statements.iter().filter(|sent| **sent == Try).count();
        assert!(tries <= most_tries, "{path:?} {statements:?}");
    }
}

#[tokio::test]
async fn readers_and_candidates_tell_a_holder_from_a_silent_server() {
    let contest = Contest::new().await;
    for (name, is_silent) in [("a", false), ("free", true)] {
        let reader = Lock::new(contest.client().await, name).unwrap();
        let election = Election::new(Lock::new(contest.client().await, name).unwrap()).unwrap();
        contest.proxy.hold(is_silent);

        let read = start_waiter(reader, Some(Access::Shared), Some(SHORT)).await.unwrap();
        let campaigned = election.campaign_timeout("value", SHORT).await;
        let expected = if is_silent { ErrorKind::Unreachable } else { ErrorKind::Busy };
        assert_eq!([read.unwrap_err().kind(), campaigned.unwrap_err().kind()], [expected; 2]);
    }
}

/// The first wait's failure is still known when the second one ends.
#[tokio::test]
async fn a_reader_reports_a_known_outage_as_a_failure() {
    let contest = Contest::new().await;
    let lock = Lock::new(contest.client().await, "free").unwrap();
    let obstacle = lock.track_obstacle();
    contest.proxy.refuse(true);
    contest.proxy.cut();
    start_waiter(lock.clone(), Some(Access::Shared), Some(SHORT)).await.unwrap().unwrap_err();
    assert!(matches!(obstacle(), Some(Err(_))));

    contest.proxy.stall_new_connections(LONG);
    contest.proxy.refuse(false);
    let read = start_waiter(lock, Some(Access::Shared), Some(SHORT)).await.unwrap();
    assert_eq!(read.unwrap_err().kind(), ErrorKind::Unreachable);
}

#[tokio::test]
async fn a_short_wait_tries_first_and_reads_no_holder_before_it_blocks() {
    for path in [None, Some(Access::Exclusive)] {
        let contest = Contest::new().await;
        let lock = Lock::new(contest.client().await, "a").unwrap();
        let began = Instant::now();
        let waiter = start_waiter(lock, path, Some(SHORT));

        // The holder is read at half of the timeout, or when a writer looks for readers.
        assert_eq!(contest.statements_before(Read).await.first(), Some(&Try), "{path:?}");
        assert!(began.elapsed() >= Duration::from_millis(100), "{path:?}");
        assert_eq!(holder_of(waiter.await.unwrap()), Some(contest.rivals_token), "{path:?}");
    }
}

/// A wait lasts five round trips. No new connection is ready in time, so each wait needs the one
/// that the last has used.
#[tokio::test]
async fn short_waits_at_a_distant_server_end_as_busy() {
    const ROUND_TRIP: Duration = Duration::from_millis(600);
    let contest = Contest::new().await;
    let url = database::url(contest.proxy.port(), "postgres");
    let queued = Lock::new(contest.client().await, "a").unwrap();
    let alone = Lock::new(PostgresAdvisoryStore::connect(&url).await.unwrap(), "a").unwrap();
    contest.proxy.stall_new_connections(LONG);

    let wait_in_a_row = async |(lock, free_name): (Lock, &str)| {
        let free = Lock::new(Arc::clone(lock.store()), free_name).unwrap();
        contest.slow_down(&free, ROUND_TRIP).await;

        for path in [None, None, Some(Access::Exclusive)] {
            holder_of(start_waiter(lock.clone(), path, Some(5 * ROUND_TRIP)).await.unwrap());
        }
    };
    join_all([(queued, "b"), (alone, "c")].map(wait_in_a_row)).await;
}

/// The C client explains a cancelled wait in this way, and so do Go and .NET.
#[tokio::test]
async fn a_cancelled_wait_is_explained_and_leaves_a_session_for_the_next() {
    let contest = Contest::new().await;
    let lock = Lock::new(contest.client().await, "a").unwrap();
    let obstacle = lock.track_obstacle();
    let waiter = start_waiter(lock.clone(), None, None);

    assert_eq!(contest.statements_before(Block).await.first(), Some(&Try));
    assert!(matches!(obstacle(), Some(Ok(_))));

    contest.proxy.stall_new_connections(LONG);
    waiter.abort();
    assert!(waiter.await.unwrap_err().is_cancelled());
    let tried = lock.try_acquire().await.map(|guard| guard.token());
    assert_eq!(holder_of(tried), Some(contest.rivals_token));
}

#[tokio::test]
async fn a_long_wait_that_times_out_names_the_holder() {
    let contest = Contest::new().await;
    let mut waiters = Vec::new();
    for path in PATHS {
        let lock = Lock::new(contest.client().await, "a").unwrap();
        waiters.push(start_waiter(lock, path, Some(3 * SHORT)));
    }

    for waiter in waiters {
        assert_eq!(holder_of(waiter.await.unwrap()), Some(contest.rivals_token));
    }
}

#[tokio::test]
async fn a_long_wait_tells_its_callback_of_the_holder() {
    let mut contest = Contest::new().await;
    let (sender, mut holders) = unbounded_channel();
    let builder = Lock::builder(contest.client().await, "a");
    let builder = builder.on_contended(move |it| sender.send(it.holder).unwrap_or_default());
    let waiter = start_waiter(builder.build().unwrap(), None, None);

    let token = Some(contest.rivals_token);
    while in_time(holders.recv()).await.unwrap() != token {}
    contest.hand_off(waiter).await;
}

/// The database's first token is held up by a locked table, while the session has the lock.
#[tokio::test]
async fn a_slow_grant_is_not_reported_as_its_own_holder() {
    let database = Database::new().await;
    let client = connect(database.url()).await;
    let migration = database.client().await;
    migration.batch_execute("BEGIN; LOCK tenure_v1_reserve").await.unwrap();

    let holders = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&holders);
    let builder = Lock::builder(client, "a");
    let builder = builder.on_contended(move |it| seen.lock().unwrap().push(it.holder));
    let waiter = start_waiter(builder.build().unwrap(), None, None);

    database.waits_for("relation").await;
    sleep(Duration::from_millis(300)).await;
    migration.batch_execute("COMMIT").await.unwrap();
    in_time(waiter).await.unwrap().unwrap();
    assert!(holders.lock().unwrap().iter().all(Option::is_none), "{holders:?}");
}

#[tokio::test]
async fn a_refused_slot_of_a_semaphore_reads_no_holder() {
    let mut contest = Contest::new().await;
    let semaphore =
        async || Semaphore::slots_only(Lock::new(contest.client().await, "s").unwrap(), 2).unwrap();
    let full = semaphore().await;
    let other = semaphore().await;
    let _permits = [full.acquire().await.unwrap(), full.acquire().await.unwrap()];
    contest.forget_statements();

    assert!(matches!(other.try_acquire().await, Err(AcquireError::Busy(_))));
    assert_eq!(contest.statements(), [Try, Try]);
}
