//! Proves that a session is *pinned*: that it keeps one backend, a server process, to itself.
//!
//! Seeing the same backend twice proves nothing, because a pooler may reuse it by chance.

use std::{
    hash::{BuildHasher as _, RandomState},
    time::Duration,
};

use tenure_dialects::postgres::ON_PRIMARY;
use tenure_store::StoreError;
use tokio::time::timeout;
use tokio_postgres::{Error, SimpleQueryMessage};

use crate::{
    announced_pid::announced_pid, backend_info::BackendInfo, errors::not_connected, pgpool,
    session::Session,
};

/// Listens on a channel that is named after the backend, so a shared backend is left with at most
/// one such channel. The `DO` block hides the command from poolers that emulate `LISTEN`.
const LISTEN: &str =
    "DO $$ BEGIN EXECUTE format('LISTEN %I', 'tenure_v1_probe_' || pg_backend_pid()); END $$";

/// Returns whether `session`, which must be idle, is proven to be pinned to the backend that has
/// answered in it.
///
/// A direct connection announces its backend's process ID at login, and has no proxy. The ID alone
/// proves nothing, because Supavisor and PgDog announce a counter, which can equal it.
///
/// Otherwise the proof is a notification that arrives while the session is idle: a pooler that
/// shares backends detaches an idle client, and so cannot deliver one. Pgpool-II is asked for its
/// backends instead, unless there is a second pooler and the proof is required.
pub(crate) async fn is_pinned(session: &Session, backend: BackendInfo) -> Result<bool, StoreError> {
    prove(session, backend, None).await
}

/// Like [`is_pinned`], for a caller that also works unpinned: it does not wait long for a pooler
/// to provide a second connection.
pub(crate) async fn is_soon_pinned(
    session: &Session,
    backend: BackendInfo,
) -> Result<bool, StoreError> {
    prove(session, backend, Some(Duration::from_millis(1500))).await
}

/// Returns whether the login announced another process ID than `pid`, as only a pooler does.
pub(crate) async fn shows_pooler(session: &Session, pid: Option<i32>) -> bool {
    pid != announced_pid(session.client()).await
}

/// Returns whether `session` is pinned. With a `limit`, it counts as unpinned if the probe fails, or
/// if a second backend takes longer than that.
async fn prove(
    session: &Session,
    BackendInfo { pid, is_proxied }: BackendInfo,
    limit: Option<Duration>,
) -> Result<bool, StoreError> {
    let failed = |error| not_connected(session.address(), &error);
    if pid.is_some() && !is_proxied && !shows_pooler(session, pid).await {
        return Ok(true);
    }
    if pgpool::is_pgpool(session).await.map_err(failed)? {
        let is_only = pgpool::is_only_pooler(session, pid).await.map_err(failed)?;
        if is_only || limit.is_some() {
            return Ok(is_only);
        }
    }
    let Some(pid) = pid else { return Ok(false) };

    let Some(limit) = limit else {
        let Some(sender) = open_sender(session, pid).await? else { return Ok(false) };
        return hears_while_idle(session, &sender, pid).await.map_err(failed);
    };
    let Ok(Ok(Some(sender))) = timeout(limit, open_sender(session, pid)).await else {
        return Ok(false);
    };
    // A slow notification does not show a pooler: it waits for the commit of each earlier one, which
    // may be waiting for a standby.
    Ok(hears_while_idle(session, &sender, pid).await.unwrap_or(false))
}

/// Opens a second session. Returns `None` if it reaches the backend `pid` too, which is then shared.
async fn open_sender(session: &Session, pid: i32) -> Result<Option<Session>, StoreError> {
    let sender = Session::open(session.address(), ()).await?;
    let reached =
        backend(&sender).await.map_err(|error| not_connected(session.address(), &error))?;
    Ok((reached != Some(pid)).then_some(sender))
}

/// Returns whether the idle `session` receives a notification that `sender` sends to its backend.
async fn hears_while_idle(session: &Session, sender: &Session, pid: i32) -> Result<bool, Error> {
    // Send a random payload up to three times, and wait longer each time.
    session.client().batch_execute(LISTEN).await?;
    let mut pinned = false;
    for wait in [20, 200, 2000].map(Duration::from_millis) {
        let payload = RandomState::new().hash_one(()).to_string();
        let mut heard = session.notifications();
        let notify = format!("{ON_PRIMARY}SELECT pg_notify('tenure_v1_probe_{pid}', '{payload}')");
        sender.client().batch_execute(&notify).await?;
        let arrived = timeout(wait, heard.wait_for(|heard| *heard == payload));
        pinned = arrived.await.is_ok_and(|heard| heard.is_ok());
        // Try again only if the session may be pinned and was merely slow: it still has its backend
        // in two more statements, and the notification has arrived by then.
        if pinned
            || backend(session).await? != Some(pid)
            || backend(session).await? != Some(pid)
            || *heard.borrow() != payload
        {
            break;
        }
    }
    session.client().batch_execute(&LISTEN.replace("LISTEN", "UNLISTEN")).await?;
    Ok(pinned)
}

/// Returns the process ID of the backend that runs the next statement. It is a simple query, which
/// Pgpool-II can handle beside a notification.
async fn backend(session: &Session) -> Result<Option<i32>, Error> {
    let query = format!("{ON_PRIMARY}SELECT pg_backend_pid()");
    Ok(session.client().simple_query(&query).await?.iter().find_map(|message| {
        let SimpleQueryMessage::Row(row) = message else { return None };
        row.try_get(0).ok()??.parse().ok()
    }))
}
