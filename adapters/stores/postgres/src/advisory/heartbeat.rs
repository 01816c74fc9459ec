//! Pings each session that holds locks, so that a broken connection is detected within
//! [`MAX_DETECTION`], however rarely the holders renew.

use std::{
    pin::pin,
    sync::{Arc, Weak},
    time::Duration,
};

use tenure_support::sql::silence::MAX_DETECTION;
use tokio::time::{Instant, sleep, timeout};

/// The time from one ping to the next.
const INTERVAL: Duration = Duration::from_secs(5);

/// The last part of a ping's timeout. It has its own timer, so that a process that was suspended
/// reads the reply before it gives up.
const LAST_WAIT: Duration = Duration::from_secs(1);

/// The sessions that are watched.
pub(super) trait Sessions {
    type Session;

    /// Returns when the server has answered, or at once if the session holds no lock.
    fn ping(&self, session: &Self::Session) -> impl Future<Output = ()> + Send;

    /// Ends a session that does not answer.
    fn give_up(&self, session: &Arc<Self::Session>);
}

/// Pings `session` until it is dropped or does not answer.
pub(super) async fn run<S: Sessions>(sessions: Weak<S>, session: Weak<S::Session>) {
    let mut round_trip = Duration::ZERO;
    loop {
        sleep(INTERVAL.saturating_sub(round_trip)).await;
        let Some((sessions, session)) = sessions.upgrade().zip(session.upgrade()) else { return };

        // The server may have been cut off ever since the previous ping was sent. So the time since
        // then and both waits together must not exceed `MAX_DETECTION`.
        let wait = MAX_DETECTION.saturating_sub(INTERVAL.max(round_trip) + LAST_WAIT);
        let sent = Instant::now();
        let mut ping = pin!(sessions.ping(&session));
        if timeout(wait, &mut ping).await.is_err() && timeout(LAST_WAIT, ping).await.is_err() {
            return sessions.give_up(&session);
        }
        round_trip = sent.elapsed().min(wait + LAST_WAIT);
    }
}
