//! The text of the warning, with what the store knows of the holder.

use std::sync::Arc;

use tenure_core::{Nonce, Role};
use tenure_store::{Admin, Grant, LockStatus, StoreError};
use tenure_support::long_waits::TARGET;
use tokio::time::timeout;

use crate::{
    context::LockContext,
    host,
    lock_status::{derived_name, status},
    store_call,
};

/// What a request waits for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wanted {
    Exclusive,
    Shared,
    Permit,
}

/// Reads who holds `lock`, and logs the warning.
pub(super) async fn log(lock: Arc<LockContext>, wanted: Wanted) {
    let read = timeout(lock.config.attempt_timeout(), read_status(&lock, wanted)).await;
    let holder = match read.unwrap_or_else(|_| Err(store_call::timed_out())) {
        Ok(status) => describe(&status),
        Err(error) => format!("unknown: {error}"),
    };
    tracing::warn!(
        target: TARGET,
        lock = %lock.name,
        holder = %on_one_line(&holder),
        "still waiting for the lock after one TTL"
    );
}

async fn read_status(lock: &LockContext, wanted: Wanted) -> Result<LockStatus, StoreError> {
    let records = lock.store.admin().and_then(Admin::default_records);
    if let Some(records) = records
        && records.check_readable().await.is_err()
    {
        return Ok(LockStatus::new(lock.name.clone(), lock.store.inspect(&lock.name).await?));
    }

    let mut of_name = status(&*lock.store, &lock.name).await?;
    if wanted == Wanted::Exclusive {
        // That writer may be this waiter.
        of_name.waiting_writer = None;
    }
    if wanted == Wanted::Permit && !of_name.is_held() {
        // Permits that are only slots do not hold the name.
        return status(&*lock.store, &derived_name(&lock.name, Role::Slot(0))).await;
    }
    Ok(of_name)
}

/// Describes the first holder and counts the others, so that the line stays short.
fn describe(status: &LockStatus) -> String {
    let holders = match &status.grants[..] {
        [] => None,
        [only] => Some(describe_grant(only)),
        [first, others @ ..] => {
            Some(format!("{} and {} more", describe_grant(first), others.len()))
        }
    };
    let writer = status.waiting_writer.as_ref().map(|writer| match writer.info {
        Some(_) => format!("a writer is waiting: {}", describe_grant(writer)),
        None => "a writer is waiting".to_owned(),
    });

    let parts: Vec<_> = holders.into_iter().chain(writer).collect();
    if parts.is_empty() { "none at the moment".to_owned() } else { parts.join("; ") }
}

fn describe_grant(grant: &Grant) -> String {
    let mut parts = Vec::new();
    if let Some(info) = &grant.info {
        parts.push(if info.detached {
            format!("a ticket issued on {}", info.host)
        } else {
            format!("pid {} on {}", info.pid, info.host)
        });
        parts.extend(info.label.as_ref().map(|label| format!("label \"{label}\"")));

        let age = host::wall_clock().duration_since(info.since).unwrap_or_default();
        parts.push(format!("for {} s", age.as_secs()));
    }
    // Some stores name the nonce, with which a reader of the log could release the lease.
    parts.extend(grant.holder.clone().filter(|text| Nonce::from_hex(text.as_bytes()).is_none()));
    parts.extend(grant.token.map(|token| format!("token {token}")));

    if parts.is_empty() { "a client that shows no token".to_owned() } else { parts.join(", ") }
}

/// Escapes what is not printable, which includes line separators and bidirectional controls.
fn on_one_line(text: &str) -> String {
    let mut line = String::new();
    for character in text.chars() {
        if matches!(character, '"' | '\'') {
            line.push(character);
        } else {
            line.extend(character.escape_debug());
        }
    }
    line
}
