//! An [`Attempt`] for a client that is known only through a generic interface, such as Go's
//! `database/sql` or ADO.NET.
//!
//! Such a client must know whether a statement returns rows. On MySQL it may lack the last insert ID,
//! and may take a user variable for a placeholder. On SQLite it may decorate the error messages.

use core::{mem, time::Duration};

use super::{
    Answer, Attempt, Call, Error, Progress, Server, Statement, Step, attempt::State, statements,
};

/// How the messages of SQLite begin that change the outcome of a call.
const SQLITE_MESSAGES: [&str; 5] = [
    "database is locked",
    "database table is locked",
    "no such savepoint",
    "no such table",
    "disk I/O error",
];

/// One transaction of a fenced call. For a generic client of MySQL, it sends one more statement than
/// an [`Attempt`], and one more for each claim.
#[derive(Clone, Copy, Debug)]
pub struct PortableAttempt {
    attempt: Attempt,
    server: Server,
    is_generic_mysql: bool,
    /// The statement in flight, if the attempt does not know of it.
    extra: Option<Extra>,
    own_waits: MysqlWaits,
}

#[derive(Clone, Copy, Debug)]
enum Extra {
    ReadWaits,
    ReadInsertId,
}

/// The application's own timeouts for locks, in seconds. They are restored after the check.
#[derive(Clone, Copy, Debug, Default)]
struct MysqlWaits {
    row: u64,
    table: u64,
}

impl PortableAttempt {
    /// Like [`Attempt::start`]. Unless the client `is_generic`, it gets the same statements.
    #[must_use]
    pub fn start<'a>(
        call: &Call<'a>,
        progress: Progress,
        remaining: Duration,
        is_generic: bool,
    ) -> (Self, Step<'a>) {
        let (attempt, step) = Attempt::start(call, progress, remaining);
        let server = call.dialect.server;
        let mut portable = Self {
            attempt,
            server,
            is_generic_mysql: is_generic && server == Server::Mysql,
            extra: None,
            own_waits: MysqlWaits::default(),
        };

        let step = portable.without_user_variables(step);
        (portable, step)
    }

    /// Like [`Attempt::next`]. Pass an error's text through [`code`](Self::code) first.
    #[must_use]
    pub fn next<'a>(&mut self, call: &Call<'a>, answer: Answer<'_>) -> Step<'a> {
        let has_raised = matches!(self.attempt.state, State::Raise(_));

        match (mem::take(&mut self.extra), answer) {
            (Some(Extra::ReadWaits), Answer::Done { row, .. }) => self.shorten_waits(row),
            (None, Answer::Done { .. }) if has_raised && self.is_generic_mysql => {
                self.extra = Some(Extra::ReadInsertId);
                Step::Send(statements::READ_MYSQL_INSERT_ID)
            }
            _ => {
                let step = self.attempt.next(call, answer);
                self.without_user_variables(step)
            }
        }
    }

    /// Returns the statement that follows the one in flight, if it may be sent without waiting for
    /// that one's response, and the attempt that has sent it.
    ///
    /// In PostgreSQL, the second statement has no effect if the first one fails.
    #[must_use]
    pub fn pipelined<'a>(mut self, call: &Call<'a>) -> Option<(Statement<'a>, Self)> {
        if self.server != Server::Postgres || !matches!(self.attempt.state, State::LimitWait) {
            return None;
        }
        let step = self.next(call, Answer::Done { row: &[], is_autocommit: false });
        if let Step::Send(statement) = step { Some((statement, self)) } else { None }
    }

    /// Like [`Attempt::after_block`].
    #[must_use]
    pub fn after_block<'a>(&mut self, call: &Call<'a>) -> Step<'a> {
        self.attempt.after_block(call)
    }

    /// Returns whether the answer to the statement in flight needs its first row.
    #[must_use]
    pub fn needs_row(&self) -> bool {
        match self.attempt.state {
            _ if self.extra.is_some() => true,
            State::FindTableBlocker
            | State::FindAdvisoryBlocker
            | State::FindBlocker
            | State::ReadWait => true,
            State::Raise(_) => self.server != Server::Mysql,
            State::Verify => self.server == Server::Postgres,
            State::SetIsolation
            | State::LimitWait
            | State::RestoreWait(_)
            | State::SetSavepoint => false,
        }
    }

    /// Returns whether the statement in flight changes a setting that outlasts the transaction. If
    /// it were cancelled, the application's connection could keep the wrong value.
    ///
    /// Such a statement's values are numbers. Write them into its text, so that a server that has run
    /// out of prepared statements still restores the setting.
    #[must_use]
    pub fn changes_session(&self) -> bool {
        let sets_wait = matches!(self.attempt.state, State::LimitWait | State::RestoreWait(_));
        sets_wait && self.extra.is_none() && self.server != Server::Postgres
    }

    /// Returns the code for [`Answer::Error`] in what a client has reported. SQLite's clients put
    /// their own words before its message, as in `SQLite Error 5: 'database is locked'.`
    #[must_use]
    pub fn code(server: Server, reported: &str) -> &str {
        if server != Server::Sqlite {
            return reported;
        }
        SQLITE_MESSAGES.into_iter().find(|message| reported.contains(message)).unwrap_or(reported)
    }

    fn without_user_variables<'a>(&mut self, step: Step<'a>) -> Step<'a> {
        if !self.is_generic_mysql || !matches!(step, Step::Send(_)) {
            return step;
        }

        if matches!(self.attempt.state, State::LimitWait) {
            self.extra = Some(Extra::ReadWaits);
            Step::Send(statements::READ_MYSQL_WAITS)
        } else if matches!(self.attempt.state, State::RestoreWait(_)) {
            Step::Send(statements::set_mysql_waits(self.own_waits.row, self.own_waits.table))
        } else {
            step
        }
    }

    fn shorten_waits<'a>(&mut self, cells: &[&str]) -> Step<'a> {
        let [row, table] = cells else { return Step::Fail(Error::Garbled) };
        let (Ok(row), Ok(table)) = (row.parse(), table.parse()) else {
            return Step::Fail(Error::Garbled);
        };

        self.own_waits = MysqlWaits { row, table };
        Step::Send(statements::SHORTEN_MYSQL_WAITS)
    }
}
