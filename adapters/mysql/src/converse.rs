use std::{borrow::Cow, fmt::Display};

use mysql_async::{Conn, Error, Params, Row, Transaction, Value, prelude::Queryable};
use tenure_dialects::sql::{self, Answer, Cell, Conversation, ErrorCode, Statement, Step};
use tenure_store::StoreError;

use crate::failure::{code, cut_off};

/// Where statements go.
pub(crate) trait Channel {
    /// Sends a statement, and waits for all that comes back.
    fn query(
        &mut self,
        text: Cow<'static, str>,
        values: Vec<Value>,
    ) -> impl Future<Output = Result<Said, StoreError>> + Send;
}

impl Channel for Transaction<'_> {
    async fn query(
        &mut self,
        text: Cow<'static, str>,
        values: Vec<Value>,
    ) -> Result<Said, StoreError> {
        let said = Said::hear(self, &text, values).await;
        said.map_err(|error| cut_off(&"the caller's transaction", &error))
    }
}

impl Channel for Conn {
    async fn query(
        &mut self,
        text: Cow<'static, str>,
        values: Vec<Value>,
    ) -> Result<Said, StoreError> {
        Said::hear(self, &text, values).await.map_err(|error| cut_off(&"the server", &error))
    }
}

/// Has a whole conversation. Errors name where by `at`.
pub(crate) async fn converse<'a, C: Conversation<'a, Reply = R>, R>(
    at: &(impl Display + Sync),
    channel: &mut impl Channel,
    (mut conversation, mut step): (C, Step<'a, R>),
) -> Result<R, StoreError> {
    loop {
        match step {
            Step::Send(statement) => {
                let said = channel.query(statement.text().into(), values(&statement)).await?;
                step = said.tell(|answer| conversation.next(answer));
            }
            Step::Done(result) => {
                return result.map_err(|trouble| {
                    StoreError::new(trouble.failure(), format!("{at}: {trouble}"))
                });
            }
        }
    }
}

/// What the server said.
#[derive(Debug)]
pub(crate) enum Said {
    /// At least one.
    Rows(Vec<Vec<Value>>),
    Done {
        changed: u64,
        last_id: u64,
    },
    Error(ErrorCode),
}

impl Said {
    /// # Errors
    ///
    /// The server said nothing.
    pub(crate) async fn hear(
        connection: &mut impl Queryable,
        text: &str,
        values: Vec<Value>,
    ) -> Result<Self, Error> {
        match Self::ask(connection, text, values).await {
            Err(Error::Server(error)) => Ok(Self::Error(code(&error))),
            said => said,
        }
    }

    async fn ask(
        connection: &mut impl Queryable,
        text: &str,
        values: Vec<Value>,
    ) -> Result<Self, Error> {
        let params = if values.is_empty() { Params::Empty } else { Params::Positional(values) };
        let result = connection.exec_iter(text, params).await?;
        let (changed, last_id) = (result.affected_rows(), result.last_insert_id());
        let rows: Vec<Row> = result.collect_and_drop().await?;
        if rows.is_empty() {
            return Ok(Self::Done { changed, last_id: last_id.unwrap_or(0) });
        }
        let values = |row: Row| row.unwrap_raw().into_iter().flatten().collect();
        Ok(Self::Rows(rows.into_iter().map(values).collect()))
    }

    fn tell<T>(&self, hear: impl FnOnce(Answer<'_>) -> T) -> T {
        match self {
            Self::Error(code) => hear(Answer::Error(*code)),
            Self::Rows(rows) => {
                let first: Vec<_> = rows.iter().take(1).flatten().map(cell).collect();
                hear(Answer::Row(&first))
            }
            Self::Done { changed, last_id } => hear(Answer::done(*changed, *last_id)),
        }
    }
}

/// The statement's values as the client library takes them.
fn values(statement: &Statement<'_>) -> Vec<Value> {
    statement
        .values()
        .map(|value| match value {
            sql::Value::Integer(number) => Value::Int(number),
            sql::Value::Bytes(bytes) => Value::Bytes(bytes.to_vec()),
            sql::Value::Text(text) => Value::Bytes(text.as_bytes().to_vec()),
            _ => Value::NULL,
        })
        .collect()
}

/// What is of a type that no statement of ours returns counts as null.
pub(crate) fn cell(value: &Value) -> Cell<'_> {
    match value {
        Value::Int(number) => Cell::Integer(*number),
        Value::UInt(number) => i64::try_from(*number).map_or(Cell::Null, Cell::Integer),
        Value::Bytes(text) => Cell::Text(text),
        Value::NULL | Value::Float(_) | Value::Double(_) | Value::Date(..) | Value::Time(..) => {
            Cell::Null
        }
    }
}
