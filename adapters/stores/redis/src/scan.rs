//! Finds the keys of locks on one server, a page at a time.

use redis::{Pipeline, Value, cmd};
use tenure_dialects::redis::{
    admin::{HEAD_LEN, is_lock},
    is_reserved,
};
use tenure_store::{LockName, StoreError};
use tenure_support::timeouts;

use crate::{
    conversation::Route as _,
    failure::{dialect_error, error_in, server_error, timed_out},
    key_options::KeyOptions,
    server::Server,
    settings::text,
};

/// About how many keys the server visits for one page.
const COUNT: usize = 1000;

/// Returns the names that start with `prefix` and may be held, and the cursor of the next page. The
/// first cursor is 0, and so is the one after the last page.
pub(crate) async fn page(
    server: &Server,
    keys: &KeyOptions,
    prefix: &[u8],
    cursor: u64,
) -> Result<(Vec<LockName>, u64), StoreError> {
    let page = tokio::time::timeout(timeouts::DEFAULT, read(server, keys, prefix, cursor)).await;
    page.unwrap_or_else(|_| Err(timed_out(server.address(), timeouts::DEFAULT)))
}

/// The error for a cursor that no page returned.
pub(crate) fn invalid_cursor() -> StoreError {
    StoreError::refused("the cursor does not belong to this store: list again from the start")
}

async fn read(
    server: &Server,
    keys: &KeyOptions,
    prefix: &[u8],
    cursor: u64,
) -> Result<(Vec<LockName>, u64), StoreError> {
    let address = server.address();
    let namespace = keys.namespace().map_err(|error| dialect_error(address, error, None))?;
    let connection = server.get(None).await?;
    let mut scan = cmd("SCAN");
    scan.arg(cursor).arg("MATCH").arg(pattern(keys.prefix().as_bytes(), prefix));
    let reply = connection.session.send(scan.arg("COUNT").arg(COUNT), None).await?;
    if let Some(line) = error_in(&reply) {
        return Err(server_error(address, &line));
    }

    let garbled = || connection.session.close_as_garbled();
    let Some([next, Value::Array(found)]) = reply.as_sequence() else { return Err(garbled()) };
    let next = text(next).and_then(|next| next.parse().ok()).ok_or_else(garbled)?;

    // Only the start of each value is read, because the keys may be an application's large ones.
    let mut names = Vec::new();
    let mut heads = Pipeline::new();
    for key in found {
        let Value::BulkString(key) = key else { return Err(garbled()) };
        let name = namespace.lock_name(key);
        let name = name.filter(|name| name.starts_with(prefix) && !is_reserved(name));
        if let Some(name) = name.and_then(|name| LockName::new(name).ok()) {
            names.push(name);
            heads.cmd("GETRANGE").arg(key.as_slice()).arg(0).arg(HEAD_LEN - 1);
        }
    }
    if names.is_empty() {
        return Ok((names, next));
    }

    let mut locks = Vec::new();
    for (name, head) in names.into_iter().zip(connection.session.send_all(&heads, None).await?) {
        let may_be_held = match error_in(&head) {
            None => matches!(&head, Value::BulkString(head) if is_lock(head)),
            // The key has another type, or this user may not read it.
            Some(line) if line.starts_with("WRONGTYPE") => false,
            Some(line) if line.starts_with("NOPERM") && line.contains("access") => false,
            // The key is moving to another node, and only that node knows whether it is a lock.
            Some(line) if line.starts_with("ASK") || line.starts_with("MOVED") => true,
            Some(line) => return Err(server_error(address, &line)),
        };
        if may_be_held {
            locks.push(name);
        }
    }
    Ok((locks, next))
}

/// Returns a glob pattern for the keys of the locks that start with `prefix`.
fn pattern(namespace: &[u8], prefix: &[u8]) -> Vec<u8> {
    let escape = |text: &[u8]| -> Vec<u8> { text.iter().flat_map(|&byte| [b'\\', byte]).collect() };
    let infix: &[u8] = if namespace.is_empty() { b"" } else { b"__tenure:1:*lock:{????}:" };
    [escape(namespace).as_slice(), infix, escape(prefix).as_slice(), b"*"].concat()
}
