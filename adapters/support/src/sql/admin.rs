//! The methods of [`Admin`](tenure_store::Admin), for every SQL store.
//!
//! Holder records are rows of a table of their own, keyed by lock and token. Only
//! [`record_holder`] needs that table.

use std::{collections::BTreeMap, time::Duration};

use tenure_core::Token;
use tenure_dialects::{
    readers::ReaderList,
    sql::{AdminStatements, DialectError, Key, Statement},
};
use tenure_store::{
    BreakOutcome, ErrorKind, Grant, HolderInfo, Inspection, JobAttempt, LockName, LockStatus, Page,
    Store, StoreError,
};

use super::{
    channel::{Datum, Rows},
    error::from_dialect_error,
    tables::{Tables, optional, retry},
};

/// Records the holder of a grant, and deletes the lock's records of grants that have ended.
///
/// # Errors
///
/// A statement failed, for example because the table is missing.
pub async fn record_holder(
    store: &impl Store,
    backend: &impl Tables,
    lock: &LockName,
    token: Token,
    info: &HolderInfo,
) -> Result<(), StoreError> {
    let statements = backend.admin_statements();
    let key = Key::of(lock.as_bytes());
    rows(backend, statements.record_holder(key, token, info.encode().as_bytes())).await?;

    // A record is written only after its grant. So if the records are read before the grants, a
    // record without a grant is obsolete.
    let records = rows(backend, statements.holders(key, key)).await?;
    let recorded = records.iter().filter_map(|row| token_of(row.get(1)?));
    let mut has_ended: BTreeMap<Token, bool> = recorded.map(|token| (token, true)).collect();
    // The only record is the one that was just written.
    if has_ended.len() < 2 {
        return Ok(());
    }
    let status = LockStatus::new(lock.clone(), store.inspect(lock).await?);
    for token in status.grants.iter().filter_map(|grant| grant.token) {
        has_ended.insert(token, false);
    }

    // Each run of ended tokens between the live ones is deleted with one statement.
    let tokens: Vec<_> = has_ended.into_iter().collect();
    let runs: Vec<_> = tokens
        .split(|(_, ended)| !ended)
        .filter_map(|run| Some((run.first()?.0, run.last()?.0)))
        .collect();
    for (first, last) in runs {
        rows(backend, statements.delete_holders(key, first, last)).await?;
    }
    Ok(())
}

/// Returns the holders of `lock`, with their records.
///
/// # Errors
///
/// A statement failed.
pub async fn status(
    store: &impl Store,
    backend: &impl Tables,
    lock: &LockName,
) -> Result<LockStatus, StoreError> {
    let mut status = LockStatus::new(lock.clone(), store.inspect(lock).await?);
    if status.is_held() {
        let key = Key::of(lock.as_bytes());
        for (_, token, info) in holders(backend, key, key).await? {
            status.attach(token, &info);
        }
    }
    Ok(status)
}

/// Returns the held locks among the next [`AdminStatements::PAGE`] rows. Rows are in the order of
/// their hashes, so the prefix is compared here and does not shorten the scan.
///
/// # Errors
///
/// These locks cannot be listed, the cursor is invalid, or a statement failed.
pub async fn list(
    backend: &impl Tables,
    prefix: &[u8],
    cursor: Option<&[u8]>,
) -> Result<Page, StoreError> {
    let from = cursor.map_or(Some(Key::FLOOR), Key::from_slice).ok_or_else(|| {
        StoreError::refused("the cursor is not from this store: start the listing again")
            .with_kind(ErrorKind::InvalidArgument)
    })?;
    let statement = backend.admin_statements().locks(from).map_err(StoreError::unsupported)?;
    let mut page = rows(backend, statement).await?;
    // The last row of a full page starts the next one.
    let last = if page.len() >= AdminStatements::PAGE { page.pop() } else { None };
    let next = last.map(|row| row.first().and_then(key_of).ok_or_else(|| malformed(backend)));
    let next = next.transpose()?.map(|key| key.as_bytes().to_vec());

    let mut locks = BTreeMap::new();
    let mut shared = BTreeMap::new();
    for row in &page {
        let [key, name, token, remaining, has_readers, holder] = row.as_slice() else {
            return Err(malformed(backend));
        };
        let name = name.cell().text().filter(|name| name.starts_with(prefix));
        let Some(Ok(name)) = name.map(LockName::new) else { continue };
        let key = key_of(key).ok_or_else(|| malformed(backend))?;
        if has_readers.cell().integer() == Some(1) {
            shared.insert(key, name);
            continue;
        }
        let holder = holder.cell().text().map(|text| String::from_utf8_lossy(text).into_owned());
        let token = token_of(token);
        let remaining = duration_of(remaining);
        locks.insert(key, LockStatus::new(name, Inspection::Held { token, remaining, holder }));
    }

    // One more statement reads the readers of all shared locks, and one the holders' records.
    if let Some((from, to)) = range(&shared) {
        for (key, readers) in readers(backend, from, to).await? {
            if let Some(name) = shared.remove(&key) {
                locks.insert(key, LockStatus::new(name, readers));
            }
        }
    }
    if let Some((from, to)) = range(&locks) {
        for (key, token, info) in holders(backend, from, to).await? {
            if let Some(status) = locks.get_mut(&key) {
                status.attach(token, &info);
            }
        }
    }
    Ok(Page::new(locks.into_values().collect(), next))
}

/// Frees `lock` if its exclusive holder has `token`.
///
/// # Errors
///
/// A statement failed, or these locks end only with their session. The error then names the session
/// if it can.
pub async fn break_lock(
    store: &impl Store,
    backend: &impl Tables,
    lock: &LockName,
    token: Token,
) -> Result<BreakOutcome, StoreError> {
    let advice = match backend.admin_statements().break_lock(Key::of(lock.as_bytes()), token) {
        Ok(statement) => {
            let freed = retry(backend, || backend.rows_with_wait(&statement)).await?;
            return Ok(break_outcome(&freed));
        }
        Err(advice) => advice,
    };
    let status = LockStatus::new(lock.clone(), store.inspect(lock).await?);
    let grant = status.grants.into_iter().find(|grant| grant.token == Some(token));
    Err(StoreError::unsupported(match grant.map(|grant| grant.holder) {
        Some(Some(session)) => format!("{advice}. Token {token} belongs to {session}"),
        Some(None) => advice.to_owned(),
        None => format!("{advice}. No holder has token {token}"),
    }))
}

/// Reads the reply of a statement that returns the remaining TTL of the grant that it has freed.
pub fn break_outcome(rows: &[Vec<Datum>]) -> BreakOutcome {
    rows.first().map_or(BreakOutcome::NotHeld, |row| BreakOutcome::Freed {
        remaining: row.first().and_then(duration_of),
    })
}

/// Returns the state of each lock in a range that has a reader list. A malformed list counts as a
/// holder without a token.
pub(super) async fn readers(
    backend: &impl Tables,
    from: Key,
    to: Key,
) -> Result<Vec<(Key, Inspection)>, StoreError> {
    let statement = backend.admin_statements().readers(from, to);
    let rows = rows(backend, statement.ok_or_else(|| malformed(backend))?).await?;
    let read = |row: &Vec<Datum>| {
        let [key, stored, now] = row.as_slice() else { return None };
        let stored = stored.cell().text();
        let now = now.cell().integer()?.try_into().ok()?;
        let Ok(list) = ReaderList::decode(stored.unwrap_or_default(), now) else {
            let unknown = Inspection::Held { token: None, remaining: None, holder: None };
            return Some((key_of(key)?, unknown));
        };
        let grants = list.readers().map(|it| Grant::new(Some(it.token), Some(list.remaining(it))));
        let readers: Vec<_> = grants.collect();
        let state =
            if readers.is_empty() { Inspection::Free } else { Inspection::Shared { readers } };
        Some((key_of(key)?, state))
    };
    let states: Option<Vec<_>> = rows.iter().map(read).collect();
    let mut states = states.ok_or_else(|| malformed(backend))?;
    states.retain(|(_, state)| *state != Inspection::Free);
    Ok(states)
}

async fn holders(
    backend: &impl Tables,
    from: Key,
    to: Key,
) -> Result<Vec<(Key, Token, Vec<u8>)>, StoreError> {
    let rows = optional(rows(backend, backend.admin_statements().holders(from, to)).await)?;
    let read = |row: Vec<Datum>| match <[Datum; 3]>::try_from(row) {
        Ok([key, token, Datum::Bytes(info)]) => Some((key_of(&key)?, token_of(&token)?, info)),
        Ok(_) | Err(_) => None,
    };
    Ok(rows.into_iter().filter_map(read).collect())
}

/// Returns the attempt that `statement` selects. Without the table there is none.
///
/// # Errors
///
/// The statement failed.
#[doc(hidden)]
pub async fn job_attempt(
    backend: &impl Tables,
    statement: Statement<'_>,
) -> Result<Option<JobAttempt>, StoreError> {
    let rows = match rows(backend, statement).await {
        Err(error) if error.kind() == ErrorKind::NotInitialised => return Ok(None),
        rows => rows?,
    };
    Ok(rows.first().and_then(|row| JobAttempt::decode_with_token(row.first()?.cell().text()?)))
}

async fn rows(backend: &impl Tables, statement: Statement<'_>) -> Result<Rows, StoreError> {
    retry(backend, || backend.rows(&statement)).await
}

fn range<T>(by_key: &BTreeMap<Key, T>) -> Option<(Key, Key)> {
    Some((*by_key.first_key_value()?.0, *by_key.last_key_value()?.0))
}

fn key_of(datum: &Datum) -> Option<Key> {
    Key::from_slice(datum.cell().text()?)
}

fn token_of(datum: &Datum) -> Option<Token> {
    Token::new(datum.cell().integer()?.try_into().ok()?)
}

fn duration_of(micros: &Datum) -> Option<Duration> {
    Some(Duration::from_micros(micros.cell().integer()?.try_into().unwrap_or(0)))
}

fn malformed(backend: &impl Tables) -> StoreError {
    from_dialect_error(backend, DialectError::Garbled)
}
