//! What the machine asks its host to do, and what the host answers.

use alloc::{
    string::{String, ToString as _},
    vec::Vec,
};
use core::time::Duration;

use tenure_dialects::fenced::{PortableAttempt, Stage, Statement};

use crate::ending::Ending;

/// What the host does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Wait for at most this long until the earlier calls of the queue have ended. Answer
    /// [`Failed`](Answer::Failed) if they have not, and keep the place.
    Wait(Duration),
    /// Sleep, without a connection.
    Pause(Duration),
    /// Take a connection, and begin a transaction. After a failure, give the connection back.
    Begin {
        /// What the transaction is for.
        stage: Stage,
        /// The text of the [`Send`](Self::Send) that follows.
        first_statement: String,
    },
    /// Send a statement, and answer with its first row.
    Send(Query),
    /// Run the application's block. Answer [`Failed`](Answer::Failed) for any error of it.
    RunBlock,
    /// Commit the transaction that installs the tokens, and give the connection back.
    CommitInstall,
    /// Commit the block's transaction. Nothing may cancel this.
    Commit,
    /// Roll back, and give the connection back. The answer is ignored.
    RollBack,
    /// The call has ended. A further step returns the same.
    End(Ending),
}

/// A statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// Each placeholder (`$1`, or `?1` in SQLite) occurs once, and in order.
    pub text: String,
    /// The values of the placeholders. Send them as text.
    pub values: Vec<String>,
    /// Whether the answer needs its first row.
    pub needs_row: bool,
    /// Whether it changes a setting that outlasts the transaction. Its values are numbers: write them
    /// into the text, so that a server that has run out of prepared statements still restores it.
    pub changes_session: bool,
    /// Whether the caller's cancellation may interrupt it.
    pub is_cancellable: bool,
}

impl Query {
    /// `statement` is the one that `attempt` has in flight.
    pub(crate) fn new(statement: &Statement<'_>, attempt: &PortableAttempt) -> Self {
        Self {
            text: statement.to_string(),
            values: statement.values().map(|value| value.to_string()).collect(),
            needs_row: attempt.needs_row(),
            changes_session: attempt.changes_session(),
            is_cancellable: !attempt.changes_session(),
        }
    }
}

/// The result of an [`Action`].
#[derive(Clone, Copy, Debug)]
pub enum Answer<'a> {
    /// It has succeeded. A call also starts with this answer.
    Done {
        /// A statement's first row as text, if it has one. For a client that is not
        /// [generic](crate::Request::is_generic_client), MySQL's last insert ID stands in for a
        /// missing row.
        row: &'a [&'a str],
        /// Whether the client knows that a statement's connection is in no transaction.
        is_autocommit: bool,
    },
    /// It has failed. The text is PostgreSQL's SQLSTATE, MySQL's error number or SQLite's message,
    /// and empty if the server sent none.
    Failed(&'a str),
    /// It was interrupted or left out, because the caller has cancelled the call or the lease is lost.
    Cancelled,
    /// The client did not send the statement or the commit, because the block has ended the transaction.
    Ended,
    /// No transaction has begun, because the application has one open.
    AlreadyOpen,
}

impl Answer<'_> {
    /// A success without a row.
    pub const DONE: Self = Self::Done { row: &[], is_autocommit: false };
}
