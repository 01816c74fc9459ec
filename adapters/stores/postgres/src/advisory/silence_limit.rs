//! Sets a session's *silence limit*: the time after which the server ends the session of a client
//! whose machine does not answer. It must outlast the grace period of each of the session's locks.

use std::time::Duration;

use tenure_dialects::postgres::ON_PRIMARY;
use tenure_store::StoreError;
use tenure_support::sql::silence::{self, DEFAULT_LIMIT, MAX_DETECTION};
use tokio::sync::Mutex;

use crate::{errors::statement_failed, session::Session};

/// The highest `tcp_keepalives_idle` that Linux accepts. The cap does not shorten the limit there,
/// because `tcp_user_timeout` takes precedence.
const MAX_IDLE_SECONDS: u64 = 32_767;

/// One session's limit. It is `None` while the server has not confirmed a change.
pub(super) struct SilenceLimit(Mutex<Option<Duration>>);

impl SilenceLimit {
    /// Returns the default limit, and the statement that sets it in a new session.
    pub(super) fn initial() -> (Self, String) {
        (Self(Mutex::new(Some(DEFAULT_LIMIT))), statement(DEFAULT_LIMIT))
    }

    /// Returns whether the default limit is set, and is enough for `grace`.
    pub(super) fn is_default_for(&self, grace: Duration) -> bool {
        silence::limit(MAX_DETECTION, grace) == DEFAULT_LIMIT
            && self.0.try_lock().is_ok_and(|limit| *limit == Some(DEFAULT_LIMIT))
    }

    /// Raises or lowers the limit to fit the session's longest grace period.
    pub(super) async fn fit(
        &self,
        session: &Session,
        longest_grace: impl FnOnce() -> Duration,
    ) -> Result<(), StoreError> {
        let mut current = self.0.lock().await;
        let limit = silence::limit(MAX_DETECTION, longest_grace());

        // The limit stays `None` if this is cancelled or fails before the server confirms the
        // change.
        if current.take() != Some(limit) {
            // Give the client's socket the same timeout. If it gave up first, it would answer the
            // server with a reset once the network is back, and so free the locks during the grace
            // period.
            session.user_timeout.set(limit);
            let set = session.client().batch_execute(&statement(limit)).await;
            set.map_err(|error| statement_failed(session.address(), &error))?;
        }
        *current = Some(limit);
        Ok(())
    }
}

/// Returns the statement that sets `limit`, overriding the address, the role and the server.
/// Keepalives are not sent while data is unacknowledged, so that case has its own timeout.
fn statement(limit: Duration) -> String {
    let seconds = limit.as_secs();

    // After `idle` seconds, the server sends `count` keepalives, `interval` seconds apart.
    let interval = 5;
    let count = 3;
    let idle = seconds.saturating_sub(interval * count).min(MAX_IDLE_SECONDS);
    format!(
        "{ON_PRIMARY}SELECT set_config(name, value, false) FROM (VALUES \
         ('tcp_keepalives_idle', '{idle}'), ('tcp_keepalives_interval', '{interval}'), \
         ('tcp_keepalives_count', '{count}'), ('tcp_user_timeout', '{seconds}s')\
         ) AS wanted (name, value) JOIN pg_settings USING (name)"
    )
}
