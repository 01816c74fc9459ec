//! The background tasks that connect a session to the attempts that live in it.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use tenure_core::RequestKind;
use tenure_dialects::zookeeper::Layout;
use tokio::time::{MissedTickBehavior, interval};
use zookeeper_client::SessionState;

use crate::{
    address::Address, attempts::Attempts, clock::now, connection::Connection, resume::resume,
    session::Session,
};

/// Starts the tasks, which end with `session`. `heartbeat` is the interval of heartbeats, if
/// needed.
pub(crate) fn start(
    session: &Arc<Session>,
    attempts: &Arc<Attempts>,
    address: &Address,
    heartbeat: Option<Duration>,
) {
    let connection = Arc::clone(session.connection());
    let layout = address.layout;
    session.spawn(report_end(connection, address.clone(), Arc::downgrade(attempts)));
    session.spawn(maintain(Arc::downgrade(session), Arc::downgrade(attempts), layout, heartbeat));
}

/// Resumes the session after each refused login, and notifies its attempts once it has ended.
async fn report_end(connection: Arc<Connection>, address: Address, attempts: Weak<Attempts>) {
    while connection.terminated().await == SessionState::AuthFailed
        && let Some(client) = resume(connection.client(), &address).await
    {
        connection.replace_client(client);
    }
    connection.abandon();
    if let Some(attempts) = attempts.upgrade() {
        attempts.session_ended(connection.session().id);
    }
}

/// Sends heartbeats, and removes the nodes that their machines have abandoned or could not remove.
/// Those would otherwise last as long as the session.
async fn maintain(
    session: Weak<Session>,
    attempts: Weak<Attempts>,
    layout: Layout,
    heartbeat: Option<Duration>,
) {
    let Some(id) = session.upgrade().map(|session| session.connection().session()) else { return };
    let mut ticks = interval(heartbeat.unwrap_or(id.term).max(Duration::from_millis(1)));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let (Some(session), Some(attempts)) = (session.upgrade(), attempts.upgrade()) else {
            return;
        };
        if heartbeat.is_some() {
            session.connection().heartbeat().await;
        }

        let id = session.connection().session();
        for (nonce, lock, mode, attempt) in attempts.mark_abandoned(id, now()) {
            let release = mode.start(layout, &lock, id, attempt, RequestKind::Release { nonce });
            // After a failure, the next tick tries again.
            let _ = attempts.run(&session, release).await;
        }
    }
}
