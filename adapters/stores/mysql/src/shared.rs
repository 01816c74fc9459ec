//! Runs operations on the list of readers in a lock's row.
//!
//! Each round reads the row, decides on the client, and writes on condition that the decision still
//! holds. If another client's write came first, the round is repeated.

use std::time::Duration;

use tenure_core::{Reply, Token};
use tenure_dialects::mysql::shared::{Buffer, Operation};
use tenure_store::{ErrorKind, StoreError};
use tenure_support::sql::{Datum, SessionPool, from_dialect_error};

use crate::database::Target;

/// How often an operation starts again because another client's write came first.
const MAX_ROUNDS: u32 = 200;

/// Returns the operation's reply, and the remaining TTL of the reader that it removed.
pub(crate) async fn execute(
    pool: &SessionPool<Target>,
    operation: Operation<'_>,
    time_left: Option<Duration>,
) -> Result<(Reply, Option<Duration>), StoreError> {
    let database = pool.connector();
    let mut buffer = Box::<Buffer>::default();
    for _ in 0..MAX_ROUNDS {
        let rows = pool.rows(&operation.read(), time_left).await?;
        let row: Vec<_> = rows.iter().flatten().map(Datum::cell).collect();
        let decision = operation.decide(&row, &mut buffer);
        let decision = decision.map_err(|error| from_dialect_error(database, error))?;
        let written = match &decision.write {
            Some(write) => pool.rows(write, time_left).await?.concat().pop(),
            None => None,
        };

        // The write reports the reader's token, or nothing if its condition failed.
        let token = written.and_then(|id| Token::new(id.cell().integer()?.cast_unsigned()));
        if let Some(reply) = decision.reply(token) {
            return Ok((reply, decision.removed));
        }
    }
    let text = "overloaded: other readers keep changing this lock; try again";
    Err(StoreError::refused_for_now(format!("{database}: {text}")).with_kind(ErrorKind::Overloaded))
}
