//! The admin requests: the status of a lock, listings, holder records and breaking a lock.

use std::sync::Arc;

use futures_util::future::join_all;
use tenure_core::{Nonce, Token};
use tenure_dialects::redis::admin;
use tenure_store::{
    Admin, AdminFuture, BreakOutcome, DefaultRecords, HolderInfo, JobAttempts, LockName,
    LockStatus, Page, StoreError,
};

use crate::{client::Client, conversation::Route as _, queue, scan, server::Server};

impl Admin for Client {
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        nonce: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        Box::pin(self.holders.record(lock, nonce, token, info))
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        Box::pin(async move { Ok(self.holders.read(lock).await?.0) })
    }

    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        Box::pin(page(self, prefix, cursor))
    }

    fn break_lock<'a>(&'a self, lock: &'a LockName, token: Token) -> AdminFuture<'a, BreakOutcome> {
        Box::pin(async move {
            let Some(freed) = self.run_once(admin::break_lock(lock.as_bytes(), token)).await?
            else {
                return Ok(BreakOutcome::NotHeld);
            };
            queue::hand_off(self, lock.as_bytes()).await;
            Ok(BreakOutcome::Freed { remaining: freed.remaining })
        })
    }

    fn default_records(&self) -> Option<&dyn DefaultRecords> {
        Some(self)
    }

    fn job_attempts(&self) -> Option<&dyn JobAttempts> {
        Some(self)
    }
}

/// Scans the primaries in the order of their addresses. A cursor consists of the server's own
/// cursor, a space and the server's address.
async fn page(client: &Client, prefix: &[u8], cursor: Option<&[u8]>) -> Result<Page, StoreError> {
    let primaries = client.nodes.primaries(client.layout).await?;
    let (position, address) = match cursor {
        None => (0, None),
        Some(cursor) => {
            let parts = str::from_utf8(cursor).ok().and_then(|cursor| cursor.split_once(' '));
            let (position, address) = parts.ok_or_else(scan::invalid_cursor)?;
            (position.parse().map_err(|_| scan::invalid_cursor())?, Some(address))
        }
    };

    // Skip the primaries before the cursor's, and scan one page of that one.
    let is_done =
        |server: &&Arc<Server>| address.is_some_and(|it| server.address().to_string() != it);
    let mut rest = primaries.iter().skip_while(is_done);
    let server = rest.next().ok_or_else(|| {
        StoreError::refused("the cluster's primaries have changed: list again from the start")
    })?;
    let (names, position) = scan::page(server, &client.keys, prefix, position).await?;

    let mut locks = Vec::new();
    for read in join_all(names.iter().map(|name| client.holders.read(name))).await {
        let (status, nonce) = read?;
        // Every Tenure lock has a nonce and expires.
        if nonce.is_some() && status.grants.iter().all(|grant| grant.remaining.is_some()) {
            locks.push(status);
        }
    }

    // Position 0 means that this server's scan is complete.
    let next = if position == 0 { rest.next() } else { Some(server) };
    Ok(Page::new(locks, next.map(|next| format!("{position} {}", next.address()).into_bytes())))
}
