//! Simulates fenced calls on a model of PostgreSQL, with pauses, failures and each isolation level.
//!
//! A fenced call runs the user's code (the *block*) in a transaction that has checked the fence.
//! Each holder's block increments a counter by reading and then writing it, so only the fence keeps
//! updates from being lost.

use alloc::collections::BTreeSet;
use core::{slice, time::Duration};

use tenure_core::Token;
use tenure_dialects::fenced::{
    Answer, Attempt, Call, Claim, Error, Opening, Progress, Server, Stage, Statement, Step,
    WAIT_SLICE,
};

const SEEDS: u64 = 2_000;
const HOLDERS: u64 = 4;
const TICK: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_secs(4);

const DIVISION_BY_ZERO: &str = "22012";
const IN_FAILED_TRANSACTION: &str = "25P02";
const LOCK_NOT_AVAILABLE: &str = "55P03";
const SERIALIZATION_FAILURE: &str = "40001";

// The positions of some parameters in the statement that raises the fence.
const WAIT_PARAMETER: usize = 0;
const TOKEN_PARAMETER: usize = 4;
const SLICE_PARAMETER: usize = 7;

/// How long after its timeout a call may still run, not counting its pauses.
const SLACK: Duration = Duration::from_secs(2);

/// A linear congruential generator.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33).checked_rem(bound).unwrap_or(0)
    }

    fn ticks(&mut self, bound: u64) -> Duration {
        TICK.saturating_mul(self.below(bound) as u32)
    }
}

/// The committed state of the database.
#[derive(Default)]
struct Database {
    now: Duration,
    fence: u64,
    /// How often the fence's row has been committed.
    version: u64,
    /// The holder whose transaction has locked the fence's row.
    locked_by: Option<Token>,
    counter: u64,
    transactions: u32,
}

/// An open transaction, with its uncommitted values of the fence and the counter.
#[derive(Default)]
struct Transaction {
    id: u32,
    is_read_committed: bool,
    /// The version of the fence's row that the transaction first saw.
    snapshot: Option<u64>,
    waits_until: Option<Duration>,
    fence: Option<u64>,
    counter: Option<u64>,
    has_failed: bool,
}

struct Holder<'a> {
    call: Call<'a>,
    token: Token,
    is_read_committed: bool,
    /// Whether its driver sends the first statements together with `BEGIN`.
    sends_openings: bool,
    /// The part of an opening that the server has yet to execute.
    opening: Option<Opening<'a>>,
    began: Duration,
    paused_until: Duration,
    paused_for: Duration,
    progress: Progress,
    current: Option<(Attempt, Step<'a>, Transaction)>,
    /// How often the block has run.
    blocks: u32,
    /// The result, once the call has ended. `Err(None)` means that the block itself failed.
    outcome: Option<Result<(), Option<Error>>>,
}

impl Database {
    /// Returns the row or the SQLSTATE, or `None` while the statement waits.
    fn execute(
        &mut self,
        holder: Token,
        transaction: &mut Transaction,
        statement: &Statement<'_>,
    ) -> Option<Result<Vec<String>, &'static str>> {
        let text = statement.to_string();
        assert!(!text.contains(['?', '%', ':']), "some clients take these for placeholders");
        let id = transaction.id.to_string();

        if transaction.has_failed {
            Some(Err(IN_FAILED_TRANSACTION))
        } else if text.ends_with("READ COMMITTED") {
            transaction.is_read_committed = true;
            Some(Ok(Vec::new()))
        } else if text.contains("pg_locks") && !text.contains("INSERT") {
            Some(Ok(Vec::new()))
        } else if text.contains("set_config('tenure.own_lock_timeout'") {
            transaction.snapshot = Some(self.version);
            Some(Ok(Vec::new()))
        } else if text.contains("Fails if a higher token is installed") {
            transaction.has_failed = transaction.fence > Some(holder.get());
            Some(if transaction.has_failed { Err(DIVISION_BY_ZERO) } else { Ok(Vec::new()) })
        } else if text.contains("INSERT") {
            let highest = self.raise(holder, transaction, statement)?;
            let row = |highest: u64| {
                [&highest.to_string(), &id, &id, "false", "0", "held"].map(String::from)
            };
            Some(highest.map(|highest| row(highest).to_vec()))
        } else {
            Some(Ok(vec![id]))
        }
    }

    /// Executes the statement that locks and raises the fence. Returns the fence's new token or the
    /// SQLSTATE, or `None` while it waits for the row.
    fn raise(
        &mut self,
        holder: Token,
        transaction: &mut Transaction,
        statement: &Statement<'_>,
    ) -> Option<Result<u64, &'static str>> {
        let number = |index| statement.values().nth(index)?.to_string().parse::<u64>().ok();
        let wait = Duration::from_millis(number(WAIT_PARAMETER)?);
        assert!(!wait.is_zero() && wait <= WAIT_SLICE);

        assert!(transaction.snapshot.is_some(), "the wait for the table is not limited");
        let from_now = self.now.saturating_add(wait);
        let deadline = *transaction.waits_until.get_or_insert(from_now);
        if self.locked_by.is_some_and(|other| other != holder) {
            return (self.now >= deadline).then_some(Err(LOCK_NOT_AVAILABLE));
        }
        if transaction.snapshot != Some(self.version) && !transaction.is_read_committed {
            return Some(Err(SERIALIZATION_FAILURE));
        }

        self.locked_by = Some(holder);
        Some(Ok(*transaction.fence.insert(self.fence.max(number(TOKEN_PARAMETER)?))))
    }

    fn begin(&mut self, is_read_committed: bool) -> Transaction {
        self.transactions = self.transactions.saturating_add(1);
        Transaction { id: self.transactions, is_read_committed, ..Transaction::default() }
    }

    fn commit(&mut self, holder: Token, transaction: &Transaction) {
        if !transaction.has_failed {
            self.fence = transaction.fence.unwrap_or(self.fence);
            self.counter = transaction.counter.unwrap_or(self.counter);
            self.version = self.version.saturating_add(1);
        }
        self.roll_back(holder);
    }

    fn roll_back(&mut self, holder: Token) {
        if self.locked_by == Some(holder) {
            self.locked_by = None;
        }
    }
}

impl<'a> Holder<'a> {
    fn advance(&mut self, database: &mut Database, random: &mut Random) {
        let elapsed = database.now.saturating_sub(self.began);
        assert!(elapsed.saturating_sub(self.paused_for) < TIMEOUT.saturating_add(SLACK));

        let Some((mut attempt, step, mut transaction)) = self.current.take() else {
            let remaining = TIMEOUT.saturating_sub(elapsed);
            let (mut attempt, step) = Attempt::start(&self.call, self.progress, remaining);
            if self.sends_openings {
                self.opening = attempt.opening(&self.call);
            }
            self.current = Some((attempt, step, database.begin(self.is_read_committed)));
            return;
        };

        let next = match step {
            _ if self.opening.is_some() => {
                let next = self.continue_opening(database, &mut attempt, &mut transaction);
                Some(next.unwrap_or(step))
            }
            Step::Send(statement) => {
                let answer = database.execute(self.token, &mut transaction, &statement);
                Some(answer.map_or(step, |answer| self.answer(&mut attempt, answer)))
            }
            Step::RunBlock(_) => {
                let returns = self.run_block(database, &mut transaction, random);
                returns.then(|| attempt.after_block(&self.call))
            }
            Step::Commit
            | Step::CommitAndContinue(_)
            | Step::RollBackAndContinue(_)
            | Step::Fail(_) => {
                self.end(database, &transaction, step);
                None
            }
        };
        self.current = next.map(|step| (attempt, step, transaction));
    }

    /// Returns the step after the opening, or `None` while one of its statements waits.
    fn continue_opening(
        &mut self,
        database: &mut Database,
        attempt: &mut Attempt,
        transaction: &mut Transaction,
    ) -> Option<Step<'a>> {
        let opening = self.opening.as_mut()?;
        let mut last_row = Vec::new();
        let mut error = None;
        for place in &mut opening.statements {
            let Some(statement) = place.filter(|_| error.is_none()) else { continue };
            match database.execute(self.token, transaction, &statement)? {
                Ok(row) if row.is_empty() => {}
                Ok(row) => last_row = row,
                Err(state) => error = Some(state),
            }
            *place = None;
        }

        if opening.commits && error.is_none() {
            assert_eq!(transaction.fence, Some(self.token.get()), "a stale install commits");
            database.commit(self.token, transaction);
            // Nothing is left that a later commit could keep.
            transaction.has_failed = true;
        }
        self.opening = None;

        let row: Vec<_> = last_row.iter().map(String::as_str).collect();
        Some(attempt.opened(&self.call, &row, error))
    }

    fn answer(&self, attempt: &mut Attempt, answer: Result<Vec<String>, &str>) -> Step<'a> {
        match answer {
            Ok(cells) => {
                let row: Vec<_> = cells.iter().map(String::as_str).collect();
                attempt.next(&self.call, Answer::Done { row: &row, is_autocommit: false })
            }
            Err(state) => attempt.next(&self.call, Answer::Error(state)),
        }
    }

    /// Returns whether the block ends without an error.
    fn run_block(
        &mut self,
        database: &mut Database,
        transaction: &mut Transaction,
        random: &mut Random,
    ) -> bool {
        assert_eq!(self.blocks, 0, "the block runs twice");
        assert_eq!(database.fence, self.token.get(), "the token is not committed");
        self.blocks = 1;
        transaction.counter = Some(database.counter.saturating_add(1));

        match random.below(8) {
            0 => {
                database.roll_back(self.token);
                self.outcome = Some(Err(None));
            }
            1 => transaction.has_failed = true,
            2 => {
                database.roll_back(self.token);
                *transaction = database.begin(true);
            }
            _ => {}
        }
        self.outcome.is_none()
    }

    fn end(&mut self, database: &mut Database, transaction: &Transaction, step: Step<'_>) {
        if matches!(step, Step::Commit | Step::CommitAndContinue(_)) {
            database.commit(self.token, transaction);
        } else {
            database.roll_back(self.token);
        }

        match step {
            Step::CommitAndContinue(next) | Step::RollBackAndContinue(next) => self.progress = next,
            Step::Fail(error) => {
                let is_early = database.now.saturating_sub(self.began) < TIMEOUT;
                assert!(!(is_early && matches!(error, Error::Blocked { .. })), "gives up early");
                self.outcome = Some(Err(Some(error)));
            }
            Step::Commit | Step::Send(_) | Step::RunBlock(_) => self.outcome = Some(Ok(())),
        }
    }
}

fn holder<'a>(claim: &'a Claim<'a>, random: &mut Random) -> Holder<'a> {
    let began = random.ticks(30);
    let call = Call {
        dialect: Server::Postgres.dialect(),
        claims: slice::from_ref(claim),
        isolation: None,
        idle_timeout: None,
        enclosing: &[],
        is_in_test_transaction: false,
    };
    // A lease that has used another database begins with the work.
    let stage = if random.below(2) == 0 { Stage::Install } else { Stage::Work };

    Holder {
        call,
        token: claim.token,
        is_read_committed: random.below(2) == 0,
        sends_openings: random.below(2) == 0,
        opening: None,
        began,
        paused_until: began,
        paused_for: Duration::ZERO,
        progress: stage.into(),
        current: None,
        blocks: 0,
        outcome: None,
    }
}

fn simulate(seed: u64) -> Vec<Result<(), Option<Error>>> {
    let mut random = Random(seed);
    let mut database = Database::default();
    let tokens = (0..HOLDERS).filter_map(|index| Token::new(index.saturating_add(2)));
    let claims: Vec<_> = tokens.map(|token| Claim { name: b"orders", token }).collect();
    let mut holders: Vec<_> = claims.iter().map(|claim| holder(claim, &mut random)).collect();

    while holders.iter().any(|holder| holder.outcome.is_none()) {
        database.now = database.now.saturating_add(TICK);
        for holder in &mut holders {
            if holder.outcome.is_some() || database.now < holder.paused_until {
                continue;
            }
            holder.advance(&mut database, &mut random);

            if random.below(12) == 0 {
                let pause = random.ticks(80);
                holder.paused_until = database.now.saturating_add(pause);
                holder.paused_for = holder.paused_for.saturating_add(pause);
            }
        }
    }

    let outcomes: Vec<_> = holders.iter().filter_map(|holder| holder.outcome).collect();
    let successes = outcomes.iter().filter(|outcome| outcome.is_ok()).count();
    assert_eq!(database.counter, successes as u64, "seed {seed}: an update is lost or unreported");
    outcomes
}

#[test]
fn calls_succeed_exactly_if_they_commit_and_end_in_time() {
    let kind = |outcome: Result<(), Option<Error>>| match outcome {
        Ok(()) => "committed".to_owned(),
        Err(None) => "block failed".to_owned(),
        Err(Some(error)) => format!("{error:?}").split(' ').take(1).collect(),
    };

    let seen: BTreeSet<String> = (0..SEEDS).flat_map(simulate).map(kind).collect();
    let expected = ["Aborted", "Blocked", "Ended", "Stale", "block failed", "committed"];
    assert_eq!(seen, expected.map(String::from).into());
}

#[test]
fn an_overlong_name_fails_before_any_statement() {
    let names = [&[b'a'; 4096][..], &[b'b'; 4097]];
    let claims = names.map(|name| Claim { name, token: Token::MIN });
    let call = Call { claims: &claims, ..holder(&claims[0], &mut Random(0)).call };

    for server in [Server::Postgres, Server::Mysql] {
        let call = Call { dialect: server.dialect(), ..call };
        let (mut attempt, step) = Attempt::start(&call, Stage::Install.into(), TIMEOUT);
        assert!(matches!(step, Step::Fail(Error::NameTooLong { claim: 1 })), "{server:?}");
        assert!(attempt.opening(&call).is_none());
    }

    let on_sqlite = Call { dialect: Server::Sqlite.dialect(), ..call };
    assert!(matches!(Attempt::start(&on_sqlite, Stage::Install.into(), TIMEOUT).1, Step::Send(_)));
}

#[test]
fn an_opening_commits_only_the_install_of_one_fence() {
    let claims = [b"a", b"b"].map(|name| Claim { name, token: Token::MIN });
    let one = holder(&claims[0], &mut Random(0)).call;
    let two = Call { claims: &claims, ..one };
    let on_mysql = Call { dialect: Server::Mysql.dialect(), ..one };
    let timed_out = Progress { blocked_at: Some(0), ..Stage::Install.into() };

    let commits = |call: Call<'_>, progress: Progress| {
        let (mut attempt, _) = Attempt::start(&call, progress, Duration::ZERO);
        attempt.opening(&call).map(|opening| opening.commits)
    };
    assert_eq!(commits(one, Stage::Install.into()), Some(true));
    assert_eq!(commits(two, Stage::Install.into()), Some(false));
    assert_eq!(commits(one, Stage::Work.into()), Some(false));
    assert_eq!(commits(one, Stage::WorkAfterInstall.into()), Some(false));

    assert_eq!(commits(one, Stage::Probe.into()), None);
    assert_eq!(commits(one, timed_out), None);
    assert_eq!(commits(on_mysql, Stage::Install.into()), None);
}

#[test]
fn waits_for_a_busy_advisory_lock_grow_and_alternate_with_tries() {
    let claim = Claim { name: b"orders", token: Token::MIN };
    let call = holder(&claim, &mut Random(0)).call;
    let busy = Answer::Done { row: &["1", "7", "7", "false", "0", "busy"], is_autocommit: false };

    let slices = |remaining: Duration| {
        let mut progress = Progress::from(Stage::Work);
        let mut slices = Vec::new();
        for _ in 0..12 {
            let (mut attempt, _) = Attempt::start(&call, progress, remaining);
            let check = attempt.next(&call, Answer::Done { row: &[], is_autocommit: false });
            let Step::Send(statement) = check else { panic!("{check:?}") };
            let slice = statement.values().nth(SLICE_PARAMETER).unwrap().to_string();

            let answer = if slice == "0" { busy } else { Answer::Error(LOCK_NOT_AVAILABLE) };
            let step = attempt.next(&call, answer);
            let Step::RollBackAndContinue(next) = step else { panic!("{step:?}") };
            progress = next;
            slices.push(slice);
        }
        slices.join(" ")
    };
    assert_eq!(slices(Duration::MAX), "0 1000 0 2000 0 4000 0 8000 0 16000 0 16000");
    assert_eq!(slices(Duration::from_secs(3)), "0 1000 0 2000 0 3000 0 3000 0 3000 0 3000");
}
