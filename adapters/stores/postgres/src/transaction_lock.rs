//! Waits for a lock that ends with the caller's own transaction, and needs no store.

use std::time::Duration;

use futures_util::future::join_all;
use tenure_dialects::postgres::transaction_lock::{
    BUSY, Evidence, InvalidKey, Key, LONG_WAIT, Refusal, Reply, Request, Round, Step,
};
use tenure_store::{ErrorKind, LockName, StoreError};
use tenure_support::transaction_log::{Outcome, TransactionLog};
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
/// The call ends with an event of the target `tenure::request`. After 30 s of waiting, a warning of
/// the target `tenure::long_wait` names the backend that holds the lock.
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
    lock(transaction, key.into(), Mode::Exclusive, None).await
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
    lock(transaction, key.into(), Mode::Exclusive, Some(Duration::ZERO)).await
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
    lock(transaction, key.into(), Mode::Exclusive, Some(timeout)).await
}

/// Like [`lock_transaction`], but other shared holders may have the lock at the same time.
///
/// It excludes an exclusive holder, and a fenced transaction of the same name. Two shared holders
/// that both go on to ask for the exclusive lock deadlock.
///
/// # Errors
///
/// Those of [`lock_transaction`].
pub async fn lock_transaction_shared(
    transaction: &Transaction<'_>,
    key: impl Into<TransactionKey>,
) -> Result<(), StoreError> {
    lock(transaction, key.into(), Mode::Shared, None).await
}

/// Like [`lock_transaction_shared`], but does not wait.
///
/// # Errors
///
/// Also [`ErrorKind::Busy`] if another session holds the exclusive lock, or waits for it. The
/// transaction is still usable.
pub async fn try_lock_transaction_shared(
    transaction: &Transaction<'_>,
    key: impl Into<TransactionKey>,
) -> Result<(), StoreError> {
    lock(transaction, key.into(), Mode::Shared, Some(Duration::ZERO)).await
}

/// Like [`lock_transaction_shared`], but waits for at most `timeout`.
///
/// # Errors
///
/// Also [`ErrorKind::Busy`] if another session still holds the exclusive lock, or waits for it. The
/// transaction is still usable.
pub async fn lock_transaction_shared_timeout(
    transaction: &Transaction<'_>,
    key: impl Into<TransactionKey>,
    timeout: Duration,
) -> Result<(), StoreError> {
    lock(transaction, key.into(), Mode::Shared, Some(timeout)).await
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
    name: Option<LockName>,
}

impl From<&LockName> for TransactionKey {
    fn from(name: &LockName) -> Self {
        let label = format!("lock \"{}\"", name.excerpt());
        Self { key: Key::of_name(name.as_bytes()), label, name: Some(name.clone()) }
    }
}

impl From<&str> for TransactionKey {
    fn from(name: &str) -> Self {
        match LockName::new(name) {
            Ok(name) => Self::from(&name),
            Err(_) => Self { key: Err(InvalidKey::Name), label: String::new(), name: None },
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
        Self { key: Ok(Key::Number(number)), label: format!("lock {number}"), name: None }
    }
}

impl From<i32> for TransactionKey {
    fn from(number: i32) -> Self {
        i64::from(number).into()
    }
}

impl From<(i32, i32)> for TransactionKey {
    fn from((first, second): (i32, i32)) -> Self {
        let label = format!("lock ({first}, {second})");
        Self { key: Ok(Key::Pair(first, second)), label, name: None }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Exclusive,
    Shared,
}

async fn lock(
    transaction: &Transaction<'_>,
    TransactionKey { key, label, name }: TransactionKey,
    mode: Mode,
    timeout: Option<Duration>,
) -> Result<(), StoreError> {
    let key = key.map_err(|invalid| {
        StoreError::refused(invalid.to_string()).with_kind(ErrorKind::InvalidArgument)
    })?;
    let request = Request {
        key,
        is_shared: mode == Mode::Shared,
        timeout,
        is_cancellable: true,
        // The client does not tell whether a statement has ended the transaction.
        evidence: Evidence::StartTime,
        warn_after: TransactionLog::wants_warning().then_some(LONG_WAIT),
    };

    let lock = name.map_or_else(|| key.to_string(), |name| name.to_string());
    let mut log = TransactionLog::begin(lock);
    let result = run(transaction, request, &label, &mut log).await;
    log.end(match &result {
        Ok(()) => Outcome::Granted,
        Err(error) if error.kind() == ErrorKind::Busy => Outcome::Busy,
        Err(_) => Outcome::Failed,
    });
    result
}

async fn run(
    transaction: &Transaction<'_>,
    mut request: Request,
    label: &str,
    log: &mut TransactionLog,
) -> Result<(), StoreError> {
    let failed = |error: tokio_postgres::Error| statement_failed(&label, &error);
    let started = Instant::now();

    let mut step = Step::Send(request.first());
    loop {
        step = match step {
            Step::Send(round) => {
                let cell = &send(transaction, round).await.map_err(failed)?;
                let elapsed = started.elapsed();
                request.next(Reply { cell, is_first: false, is_in_transaction: None, elapsed })
            }
            Step::Warn(round) => {
                if log.become_overdue() {
                    let holder = send(transaction, round).await.map_err(failed)?;
                    log.warn(&holder, started.elapsed());
                }
                request.after_warning(started.elapsed())
            }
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
