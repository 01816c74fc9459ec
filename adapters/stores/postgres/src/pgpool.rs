//! Recognises Pgpool-II, whose process hangs if a notification arrives during an extended query.

use tokio_postgres::{Error, SimpleQueryMessage, error::SqlState};

use crate::{announced_pid::announced_pid, session::Session};

/// Returns whether the session leads to Pgpool-II. Each store sends the query only once. PostgreSQL
/// logs it as an error, so call this only behind a pooler or a proxy.
pub(crate) async fn is_pgpool(session: &Session) -> Result<bool, Error> {
    let ask = || async {
        match session.client().batch_execute("SHOW pool_version").await {
            Ok(()) => Ok(true),
            Err(error) if error.code().is_some_and(is_refusal) => Ok(false),
            Err(error) => Err(error),
        }
    };
    session.address().is_pgpool.get_or_try_init(ask).await.copied()
}

/// Returns whether Pgpool-II, which never shares a backend, is the only pooler between the client
/// and the backend `pid`. Pgpool-II announces the process ID of one of its backends at login, and
/// any other pooler would announce an unknown one.
pub(crate) async fn is_only_pooler(session: &Session, pid: Option<i32>) -> Result<bool, Error> {
    let rows = match session.client().simple_query("SHOW pool_pools").await {
        // The address leads to another pooler by now.
        Err(error) if error.code().is_some_and(is_refusal) => return Ok(false),
        rows => rows?,
    };
    let backends = rows.iter().filter_map(|message| {
        let SimpleQueryMessage::Row(row) = message else { return None };
        row.try_get("pool_backendpid").ok()??.parse::<i32>().ok().filter(|pid| *pid != 0)
    });
    let pids = [pid, announced_pid(session.client()).await];
    Ok(pids.into_iter().all(|pid| backends.clone().any(|backend| Some(backend) == pid)))
}

/// Returns whether the server refused the statement itself. Classes 08, 53 and 57 instead mean a
/// lost connection, a lack of resources and a shutdown.
fn is_refusal(state: &SqlState) -> bool {
    !matches!(state.code().get(..2), Some("08" | "53" | "57"))
}
