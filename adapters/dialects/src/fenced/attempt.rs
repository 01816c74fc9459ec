//! The steps of one transaction of a fenced call.
//!
//! A fenced call runs the user's code (the *block*) in a transaction that has locked and checked
//! the fences. A *claim* is the name of one fence with the holder's token for it. A *blocker* is
//! another session that keeps a fence's row, its table or its name's advisory lock locked.

use core::time::Duration;

use tenure_core::{Fence, Token};

use super::{
    Answer, Blocker, Call, Error, Isolation, Opening, Progress, Server, Stage, Statement, Step,
    TransactionId, WAIT_SLICE,
    advisory::Advisory,
    error::{Cause, Obstacle, cause},
    statements::{self, Raise},
};
use crate::sql::NAME_MAX;

/// One transaction of a fenced call.
#[derive(Clone, Copy, Debug)]
pub struct Attempt {
    progress: Progress,
    /// How long each statement may wait for a fence's row or for the table.
    wait: Duration,
    advisory: Advisory,
    /// Whether the call's time is up, so that this transaction only looks for the blocker.
    has_timed_out: bool,
    /// The statement that is in flight.
    pub(super) state: State,
    /// Whether the [`Opening`] includes the commit.
    commits_at_once: bool,
    transaction: TransactionId,
    /// The application's own value of SQLite's `busy_timeout`, in milliseconds. It is restored
    /// after the check.
    own_wait: u64,
}

/// The statement whose response is awaited.
#[derive(Clone, Copy, Debug)]
pub(super) enum State {
    FindTableBlocker,
    FindAdvisoryBlocker,
    FindBlocker,
    SetIsolation,
    /// Reads SQLite's timeout for locks, to restore it later.
    ReadWait,
    /// Shortens the timeout for locks.
    LimitWait,
    /// Locks and raises the fence of the claim with this index.
    Raise(usize),
    /// Restores the timeout. It carries the result of the fences' check.
    RestoreWait(Result<(), Setback>),
    SetSavepoint,
    /// Checks after the block that the transaction is still the same one.
    Verify,
}

/// Why a transaction ends before the block.
#[derive(Clone, Copy, Debug)]
pub(super) enum Setback {
    Retry(Progress),
    Fail(Error),
}

impl Attempt {
    /// Returns an attempt and its first step. Begin a transaction unless that is [`Step::Fail`].
    ///
    /// `remaining` is how much longer the call may wait. Its first attempt is made even if that is zero.
    #[must_use]
    pub fn start<'a>(call: &Call<'a>, progress: Progress, remaining: Duration) -> (Self, Step<'a>) {
        let wait = remaining.min(WAIT_SLICE);
        let has_timed_out = progress.blocked_at.is_some() && remaining.is_zero();
        let mut attempt = Self {
            progress,
            wait,
            advisory: Advisory::of(call, progress, remaining),
            has_timed_out,
            state: State::LimitWait,
            commits_at_once: false,
            transaction: 0,
            own_wait: 0,
        };

        let step = if let Some(claim) = first_overlong(call) {
            Step::Fail(Error::NameTooLong { claim })
        } else if !attempt.is_search() {
            attempt.set_isolation(call)
        } else if call.dialect.server == Server::Postgres {
            attempt.prepare_wait(call)
        } else {
            attempt.found_blocker(call, None)
        };
        (attempt, step)
    }

    /// Replaces the first step with the statements up to the check of the first fence, which the
    /// driver sends in one request with `BEGIN`. Their response goes to
    /// [`opened`](Self::opened). Returns `None` if the first step stands.
    ///
    /// The driver must have proved that its connection is in no transaction, or the opening could
    /// commit the application's. No statement may run after one that has failed.
    #[must_use]
    pub fn opening<'a>(&mut self, call: &Call<'a>) -> Option<Opening<'a>> {
        let is_refused = first_overlong(call).is_some();
        if call.dialect.server != Server::Postgres || self.is_search() || is_refused {
            return None;
        }

        let Step::Send(raise) = self.raise(call, 0) else { return None };

        // Only the install of one fence can be judged by the server, and so commit at once.
        let installed = match call.claims {
            [claim] if self.is_install() => Some(*claim),
            _ => None,
        };
        self.commits_at_once = installed.is_some();

        let statements = [
            self.isolation(call).map(statements::set_isolation),
            Some(statements::limit_postgres_wait(self.wait)),
            Some(raise),
            installed.map(statements::reject_stale),
        ];
        Some(Opening { statements, commits: self.commits_at_once })
    }

    /// Handles the response to an [`opening`](Self::opening): the last `row` that it has returned,
    /// and the SQLSTATE if it has failed.
    #[must_use]
    pub fn opened<'a>(&mut self, call: &Call<'a>, row: &[&str], error: Option<&str>) -> Step<'a> {
        // After a rejection, the fence's row says which token is installed.
        let is_rejected = self.commits_at_once && error == Some(statements::REJECTED);
        self.commits_at_once &= error.is_none();

        match error {
            Some(code) if !is_rejected => self.next(call, Answer::Error(code)),
            Some(_) | None => self.next(call, Answer::Done { row, is_autocommit: false }),
        }
    }

    /// Handles the response to the last statement.
    #[must_use]
    pub fn next<'a>(&mut self, call: &Call<'a>, answer: Answer<'_>) -> Step<'a> {
        let (row, is_autocommit) = match answer {
            Answer::Done { row, is_autocommit } => (row, is_autocommit),
            Answer::Error(code) => return self.failed(call, cause(call.dialect.server, code)),
        };

        match self.state {
            State::FindTableBlocker => match statements::read_lock_holder(row, Obstacle::Table) {
                Some(blocker) => self.found_blocker(call, Some(blocker)),
                None => self.find_blocker(call),
            },
            State::FindAdvisoryBlocker => {
                self.found_blocker(call, statements::read_lock_holder(row, Obstacle::AdvisoryLock))
            }
            State::FindBlocker => self.found_blocker(call, statements::read_blocker(row)),
            State::SetIsolation => self.prepare_wait(call),
            State::ReadWait => self.limit_sqlite_wait(row),
            State::LimitWait if self.has_timed_out => {
                self.send(State::FindTableBlocker, statements::FIND_TABLE_BLOCKER)
            }
            State::LimitWait if self.is_search() => self.find_blocker(call),
            State::LimitWait => self.raise(call, 0),
            State::Raise(_) if is_autocommit => {
                self.restore_wait(call, Err(Setback::Fail(Error::NoTransaction)))
            }
            State::Raise(index) => match self.judge(call, index, row) {
                Ok(()) => self.raise(call, index.saturating_add(1)),
                Err(setback) => self.restore_wait(call, Err(setback)),
            },
            State::RestoreWait(checked) => self.after_check(call, checked),
            State::SetSavepoint => self.admitted(call),
            State::Verify => self.verified(call, row),
        }
    }

    /// Returns the step after the block has ended without an error.
    #[must_use]
    pub fn after_block<'a>(&mut self, call: &Call<'a>) -> Step<'a> {
        self.send(State::Verify, statements::verify(call.dialect.server))
    }

    fn find_blocker<'a>(&mut self, call: &Call<'a>) -> Step<'a> {
        match call.claims.get(self.progress.blocked_at.unwrap_or(0)) {
            Some(claim) if self.progress.advisory_setbacks > 0 => {
                self.send(State::FindAdvisoryBlocker, statements::find_advisory_blocker(claim.name))
            }
            Some(claim) => self.send(State::FindBlocker, statements::find_blocker(claim.name)),
            None => self.found_blocker(call, None),
        }
    }

    fn found_blocker<'a>(&self, call: &Call<'a>, blocker: Option<Blocker>) -> Step<'a> {
        if self.has_timed_out {
            let claim = self.progress.blocked_at.unwrap_or(0);
            return Step::Fail(Error::Blocked { claim, server: call.dialect.server, blocker });
        }

        let holder = blocker.and_then(|blocker| blocker.transaction);
        if holder.is_some_and(|holder| call.enclosing.contains(&holder)) {
            Step::Fail(Error::Nested)
        } else {
            Step::RollBackAndContinue(Stage::Install.into())
        }
    }

    fn set_isolation<'a>(&mut self, call: &Call<'a>) -> Step<'a> {
        match self.isolation(call) {
            Some(level) => self.send(State::SetIsolation, statements::set_isolation(level)),
            None => self.prepare_wait(call),
        }
    }

    /// Returns the level that this transaction must set, if any.
    fn isolation(&self, call: &Call<'_>) -> Option<Isolation> {
        match (call.dialect.server, self.is_install()) {
            _ if call.is_in_test_transaction => None,
            // The install uses `READ COMMITTED`. At a higher level it would fail whenever it had to
            // wait for another transaction's commit.
            (Server::Postgres, true) => Some(Isolation::ReadCommitted),
            (Server::Postgres | Server::Mysql, false) => call.isolation,
            (Server::Mysql, true) | (Server::Sqlite, _) => None,
        }
    }

    /// PostgreSQL's check restores the timeout itself. The other servers need a statement for that.
    fn prepare_wait<'a>(&mut self, call: &Call<'a>) -> Step<'a> {
        match call.dialect.server {
            Server::Postgres => {
                self.send(State::LimitWait, statements::limit_postgres_wait(self.wait))
            }
            Server::Mysql => self.send(State::LimitWait, statements::LIMIT_MYSQL_WAIT),
            Server::Sqlite => self.send(State::ReadWait, statements::READ_SQLITE_WAIT),
        }
    }

    fn limit_sqlite_wait<'a>(&mut self, row: &[&str]) -> Step<'a> {
        let Some(own_wait) = statements::read_number(row) else {
            return Step::Fail(Error::Garbled);
        };
        self.own_wait = own_wait;
        self.send(State::LimitWait, statements::set_sqlite_wait(statements::millis(self.wait)))
    }

    /// Locks the row of the claim at `index`, or ends the check if there are no more.
    fn raise<'a>(&mut self, call: &Call<'a>, index: usize) -> Step<'a> {
        let Some(&claim) = call.claims.get(index) else {
            return self.restore_wait(call, Ok(()));
        };

        // With the lowest token, the statement returns what is installed, and installs nothing.
        let offered = if self.is_install() { claim.token } else { Token::MIN };
        let raise = Raise { claim, offered, wait: self.wait, advisory: self.advisory };
        self.send(State::Raise(index), (call.dialect.raise)(call, raise))
    }

    fn judge(&mut self, call: &Call<'_>, index: usize, row: &[&str]) -> Result<(), Setback> {
        let found = statements::read_raised(call.dialect.server, row).zip(call.claims.get(index));
        let (raised, claim) = found.ok_or(Setback::Fail(Error::Garbled))?;
        self.transaction = raised.transaction;

        if raised.is_autocommit {
            return Err(Setback::Fail(Error::NoTransaction));
        }

        let is_first_check = index == 0;
        let was_open = raised.is_in_savepoint || (is_first_check && raised.had_written);
        if was_open && !call.is_in_test_transaction {
            return Err(Setback::Fail(Error::AlreadyOpen));
        }

        // The advisory lock's holder may be waiting behind this call to install its own token.
        let queued = self.progress.newest_token.filter(|_| raised.is_advisory_lock_busy);
        let highest = queued.map_or(raised.highest, |queued| queued.max(raised.highest));
        if let Err(stale) = Fence::restored(highest).admit(claim.token) {
            return Err(Setback::Fail(Error::Stale { claim: index, stale }));
        }
        if raised.is_advisory_lock_busy {
            Err(self.blocked(index, Obstacle::AdvisoryLock))
        } else if raised.highest == claim.token {
            Ok(())
        } else if self.progress.stage == Stage::Work {
            Err(Setback::Retry(Stage::Install.into()))
        } else {
            Err(Setback::Fail(Error::InstallUndone))
        }
    }

    fn restore_wait<'a>(&mut self, call: &Call<'a>, checked: Result<(), Setback>) -> Step<'a> {
        let statement = match call.dialect.server {
            Server::Postgres => return self.after_check(call, checked),
            Server::Mysql => statements::RESTORE_MYSQL_WAIT,
            Server::Sqlite => statements::set_sqlite_wait(self.own_wait),
        };
        self.send(State::RestoreWait(checked), statement)
    }

    fn after_check<'a>(&mut self, call: &Call<'a>, checked: Result<(), Setback>) -> Step<'a> {
        match checked {
            Err(Setback::Retry(progress)) => Step::RollBackAndContinue(progress),
            Err(Setback::Fail(error)) => Step::Fail(error),
            Ok(()) if call.dialect.server == Server::Postgres => self.admitted(call),
            // These servers have no ID for a transaction, but a savepoint ends with it.
            Ok(()) => self.send(State::SetSavepoint, statements::SET_SAVEPOINT),
        }
    }

    /// An install that is still open is verified too, which exposes a client that opens no transaction.
    fn admitted<'a>(&mut self, call: &Call<'a>) -> Step<'a> {
        if self.commits_at_once {
            Step::CommitAndContinue(Stage::WorkAfterInstall.into())
        } else if self.is_install() {
            self.after_block(call)
        } else {
            Step::RunBlock(self.transaction)
        }
    }

    fn verified<'a>(&self, call: &Call<'a>, row: &[&str]) -> Step<'a> {
        let is_same = call.dialect.server != Server::Postgres
            || statements::read_number(row) == Some(self.transaction.into());

        if !is_same {
            Step::Fail(self.ended_early())
        } else if self.is_install() {
            Step::CommitAndContinue(Stage::WorkAfterInstall.into())
        } else {
            Step::Commit
        }
    }

    fn failed<'a>(&mut self, call: &Call<'a>, cause: Cause) -> Step<'a> {
        match (self.state, cause) {
            _ if self.has_timed_out => self.found_blocker(call, None),
            (State::Verify, Cause::Aborted) => Step::Fail(Error::Aborted),
            (State::Verify, Cause::NoSavepoint) => Step::Fail(self.ended_early()),
            (State::Verify | State::RestoreWait(_) | State::SetSavepoint, _)
            | (_, Cause::Disconnected) => Step::Fail(Error::Client),
            (State::Raise(index), _) => self.restore_wait(call, Err(self.setback(index, cause))),
            (
                State::FindTableBlocker
                | State::FindAdvisoryBlocker
                | State::FindBlocker
                | State::SetIsolation
                | State::ReadWait
                | State::LimitWait,
                _,
            ) => self.after_check(call, Err(self.setback(0, cause))),
        }
    }

    /// Interprets an error of a statement before the block.
    const fn setback(&self, index: usize, cause: Cause) -> Setback {
        match cause {
            Cause::Contention if matches!(self.advisory, Advisory::Wait(_)) => {
                self.blocked(index, Obstacle::AdvisoryLock)
            }
            Cause::Contention => self.blocked(index, Obstacle::Row),
            Cause::InTransaction | Cause::Aborted => Setback::Fail(Error::AlreadyOpen),
            Cause::NoTable => Setback::Fail(Error::NotInitialised),
            Cause::Denied => Setback::Fail(Error::Permission),
            Cause::NoSavepoint | Cause::Disconnected | Cause::Other => Setback::Fail(Error::Client),
        }
    }

    const fn blocked(&self, index: usize, obstacle: Obstacle) -> Setback {
        let advisory_setbacks = match obstacle {
            Obstacle::AdvisoryLock => self.progress.advisory_setbacks.saturating_add(1),
            Obstacle::Row | Obstacle::Table => 0,
        };
        Setback::Retry(Progress { blocked_at: Some(index), advisory_setbacks, ..self.progress })
    }

    fn ended_early(&self) -> Error {
        if self.is_install() { Error::NoTransaction } else { Error::Ended }
    }

    /// Returns whether this transaction only looks for the one that has locked a fence.
    fn is_search(&self) -> bool {
        self.has_timed_out || self.progress.stage == Stage::Probe
    }

    fn is_install(&self) -> bool {
        self.progress.stage == Stage::Install
    }

    const fn send<'a>(&mut self, state: State, statement: Statement<'a>) -> Step<'a> {
        self.state = state;
        Step::Send(statement)
    }
}

/// Returns the index of the first claim whose name is too long. SQLite's fences have no limit.
fn first_overlong(call: &Call<'_>) -> Option<usize> {
    if call.dialect.server == Server::Sqlite {
        return None;
    }
    call.claims.iter().position(|claim| claim.name.len() > NAME_MAX)
}
