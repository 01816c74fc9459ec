//! Sends a dialect's statements over any SQL connection, and passes the responses back to it.

use std::{borrow::Cow, fmt};

use tenure_dialects::sql::{Answer, Cell, Conversation, ErrorCode, Step, Value};
use tenure_store::StoreError;

use super::error::{ServerError, of_operation};

/// A parameter or a cell that owns its data.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "an adapter must convert every value")]
pub enum Datum {
    /// `NULL`, or a cell of a type that none of Tenure's statements returns.
    Null,
    /// An integer.
    Integer(i64),
    /// Binary data.
    Bytes(Vec<u8>),
    /// Text.
    Text(String),
}

impl Datum {
    /// Borrows the value as a dialect's cell.
    #[must_use]
    pub fn cell(&self) -> Cell<'_> {
        match self {
            Self::Null => Cell::Null,
            Self::Integer(number) => Cell::Integer(*number),
            Self::Bytes(bytes) => Cell::Text(bytes),
            Self::Text(text) => Cell::Text(text.as_bytes()),
        }
    }
}

impl From<Value<'_>> for Datum {
    fn from(value: Value<'_>) -> Self {
        match value {
            Value::Integer(number) => Self::Integer(number),
            Value::Bytes(bytes) => Self::Bytes(bytes.to_vec()),
            Value::Text(text) => Self::Text(text.to_owned()),
            _ => Self::Null,
        }
    }
}

/// The rows that a statement returned.
pub type Rows = Vec<Vec<Datum>>;

/// The server's response to a statement.
#[derive(Debug)]
#[expect(clippy::exhaustive_enums, reason = "a caller must handle every response")]
pub enum Response {
    /// At least one row.
    Rows(Rows),
    /// No row.
    Done {
        /// The number of changed rows, if the server reports it.
        changed: u64,
        /// MySQL's last insert ID; 0 for other servers.
        last_id: u64,
    },
    /// The statement failed.
    Error(ServerError),
}

/// A connection, transaction or session that executes statements. It displays as the start of an
/// error message.
pub trait Channel: fmt::Display + Send {
    /// Sends a statement once, and waits for the whole response.
    ///
    /// # Errors
    ///
    /// No response arrived.
    fn query(
        &mut self,
        text: Cow<'static, str>,
        values: Vec<Datum>,
    ) -> impl Future<Output = Result<Response, StoreError>> + Send;
}

/// Runs a dialect's operation on `channel` to its end.
///
/// # Errors
///
/// The channel's error, or the operation's, with the server's code and text.
pub async fn run<'a, C: Conversation<'a, Reply = R>, R>(
    channel: &mut impl Channel,
    (mut conversation, mut step): (C, Step<'a, R>),
) -> Result<R, StoreError> {
    let mut last_error = None;
    loop {
        let statement = match step {
            Step::Send(statement) => statement,
            Step::Done(result) => {
                return result.map_err(|error| of_operation(channel, error, last_error));
            }
        };
        let values = statement.values().map(Datum::from).collect();
        step = match channel.query(statement.text().into(), values).await? {
            Response::Rows(rows) => {
                let first: Vec<_> = rows.iter().take(1).flatten().map(Datum::cell).collect();
                conversation.next(Answer::Row(&first))
            }
            Response::Done { changed, last_id } => {
                conversation.next(Answer::done(changed, last_id))
            }
            Response::Error(error) => {
                let code = ErrorCode::number(error.number);
                last_error = Some(error);
                conversation.next(Answer::Error(code))
            }
        };
    }
}
