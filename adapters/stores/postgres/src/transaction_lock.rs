//! Waits for a lock that ends with the caller's own transaction, and needs no store.

use std::time::Duration;

use futures_util::future::join_all;
use tenure_dialects::postgres::transaction_lock::{
    BUSY, Evidence, InvalidKey, Key, Refusal, Reply, Request, Round, Step,
};
use tenure_store::{ErrorKind, LockName, StoreError};
use tokio::time::Instant;
use tokio_postgres::{SimpleQueryMessage, Transaction};

use crate::errors::statement_failed;

/// Waits for an advisory lock that `transaction` then holds until it commits or rolls back.
///
/// Read the data after this call. It needs no store and no tables, and works through PgBouncer. A
/// rollback to an earlier savepoint releases the lock.
///
/// ```no_run
/// # async fn deposit(client: &mut tokio_postgres::Client) -> Result<(), Box<dyn std::error::Error>> {
/// let transaction = client.transaction().await?;
/// tenure_postgres::lock_transaction(&transaction, "account:7").await?;
/// let row = transaction.query_one("SELECT balance FROM accounts WHERE id = 7", &[]).await?;
/// let balance = row.get::<_, i32>(0) + 10;
/// transaction.execute("UPDATE accounts SET balance = $1 WHERE id = 7", &[&balance]).await?;
/// transaction.commit().await?;
/// # Ok(()) }
/// ```
///
/// The session's `lock_timeout` and `statement_timeout` do not limit the wait, and are unchanged
/// after it.
///
/// # Errors
///
/// - [`ErrorKind::InvalidArgument`] for an invalid name, for a transaction that a statement has
///   ended, and at REPEATABLE READ or SERIALIZABLE, where the snapshot is older than the lock.
/// - [`ErrorKind::UnsafeSettings`] on a standby, and on YugabyteDB.
/// - The server's error with its [`code`](StoreError::code), such as `40P01` for a deadlock. Roll
///   the transaction back.
///
/// # Cancel safety
///
/// If the future is dropped, the transaction stays usable, and may still get the lock. Its next
/// statement is delayed by at most the server's `deadlock_timeout` and 3 s.
pub async fn lock_transaction(
    transaction: &Transaction<'_>,
    key: impl Into<TransactionKey>,
) -> Result<(), StoreError> {
    lock(transaction, key.into(), None).await
}

/// Like [`lock_transaction`], but does not wait.
///
/// # Errors
///
/// Also [`ErrorKind::Busy`] if another session holds the lock. The transaction is still usable.
pub async fn try_lock_transaction(
    transaction: &Transaction<'_>,
    key: impl Into<TransactionKey>,
) -> Result<(), StoreError> {
    lock(transaction, key.into(), Some(Duration::ZERO)).await
}

/// Like [`lock_transaction`], but waits for at most `timeout`.
///
/// # Errors
///
/// Also [`ErrorKind::Busy`] if another session still holds the lock. The transaction is still
/// usable.
pub async fn lock_transaction_timeout(
    transaction: &Transaction<'_>,
    key: impl Into<TransactionKey>,
    timeout: Duration,
) -> Result<(), StoreError> {
    lock(transaction, key.into(), Some(timeout)).await
}

/// What [`lock_transaction`] locks: a name, an `i64`, or a pair of `i32`.
///
/// A name is the same lock as on `postgres+advisory://`. Numbers are PostgreSQL's own keys, so they
/// exclude other code that passes them to `pg_advisory_lock` or `pg_advisory_xact_lock`.
#[derive(Clone, Debug)]
pub struct TransactionKey {
    key: Result<Key, InvalidKey>,
    /// How messages name the lock.
    label: String,
}

impl From<&LockName> for TransactionKey {
    fn from(name: &LockName) -> Self {
        Self { key: Key::of_name(name.as_bytes()), label: format!("lock \"{}\"", name.excerpt()) }
    }
}

impl From<&str> for TransactionKey {
    fn from(name: &str) -> Self {
        match LockName::new(name) {
            Ok(name) => Self::from(&name),
            Err(_) => Self { key: Err(InvalidKey::Name), label: String::new() },
        }
    }
}

impl From<&String> for TransactionKey {
    fn from(name: &String) -> Self {
        name.as_str().into()
    }
}

impl From<String> for TransactionKey {
    fn from(name: String) -> Self {
        name.as_str().into()
    }
}

impl From<i64> for TransactionKey {
    fn from(number: i64) -> Self {
        Self { key: Ok(Key::Number(number)), label: format!("lock {number}") }
    }
}

impl From<i32> for TransactionKey {
    fn from(number: i32) -> Self {
        i64::from(number).into()
    }
}

impl From<(i32, i32)> for TransactionKey {
    fn from((first, second): (i32, i32)) -> Self {
        Self { key: Ok(Key::Pair(first, second)), label: format!("lock ({first}, {second})") }
    }
}

async fn lock(
    transaction: &Transaction<'_>,
    TransactionKey { key, label }: TransactionKey,
    timeout: Option<Duration>,
) -> Result<(), StoreError> {
    let key = key.map_err(|invalid| {
        StoreError::refused(invalid.to_string()).with_kind(ErrorKind::InvalidArgument)
    })?;

    // The client does not tell whether a statement has ended the transaction.
    let request = Request { key, timeout, is_cancellable: true, evidence: Evidence::StartTime };
    let started = Instant::now();

    let mut round = request.first();
    loop {
        let cell = send(transaction, round).await;
        let cell = cell.map_err(|error| statement_failed(&label.as_str(), &error))?;
        let elapsed = started.elapsed();
        let reply = Reply { cell: &cell, is_first: false, is_in_transaction: None, elapsed };

        round = match request.next(reply) {
            Step::Send(next) => next,
            Step::Held => return Ok(()),
            Step::Busy => {
                let error = StoreError::refused_for_now(format!("{label}: {BUSY}"));
                return Err(error.with_kind(ErrorKind::Busy));
            }
            Step::Refuse(refusal) => {
                let error = StoreError::refused(format!("{label}: {refusal}"));
                return Err(error.with_kind(kind_of(refusal)));
            }
        };
    }
}

/// Returns the last cell. The first poll queues all statements, so dropping the future cannot part
/// them.
async fn send(
    transaction: &Transaction<'_>,
    round: Round,
) -> Result<String, tokio_postgres::Error> {
    let texts: Vec<_> = round.statements().map(|statement| statement.to_string()).collect();
    let mut cell = String::new();
    for reply in join_all(texts.iter().map(|text| transaction.simple_query(text))).await {
        for message in reply? {
            if let SimpleQueryMessage::Row(row) = message {
                cell = row.try_get(0)?.unwrap_or_default().to_owned();
            }
        }
    }
    Ok(cell)
}

const fn kind_of(refusal: Refusal) -> ErrorKind {
    match refusal {
        Refusal::Standby | Refusal::Yugabyte => ErrorKind::UnsafeSettings,
        Refusal::NoTransaction | Refusal::RepeatableRead | Refusal::Serializable => {
            ErrorKind::InvalidArgument
        }
        Refusal::Garbled | Refusal::Pool | Refusal::OtherDatabase | _ => ErrorKind::Other,
    }
}
