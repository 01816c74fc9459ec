//! A session that can hold advisory locks, and its settings.

use std::time::Duration;

use futures_util::future::join5;
use tenure_dialects::postgres::advisory::{self, STATEMENTS};
use tokio_postgres::Error;

use super::silence_limit::SilenceLimit;
use crate::session::Session;

/// A session that can hold locks.
pub(crate) struct LockConnection {
    pub(super) id: u64,
    pub(crate) session: Session,
    /// The process ID of its backend.
    pub(crate) backend: i64,
    /// How long one statement may wait for a lock.
    pub(crate) longest_wait: Duration,
    pub(super) silence_limit: SilenceLimit,
}

impl AsRef<Session> for LockConnection {
    fn as_ref(&self) -> &Session {
        &self.session
    }
}

impl LockConnection {
    /// Makes a checked session ready for locks, in one round trip.
    pub(super) async fn set_up(id: u64, mut session: Session) -> Result<Self, Error> {
        session.prepare_on_first_use(&STATEMENTS);
        let (silence_limit, set_limit) = SilenceLimit::initial();
        let settings = format!("{SETTINGS}; {set_limit}");
        let client = session.client();
        // They are sent in this order. `LEARN_RESERVE` needs the settings, and may fail.
        let (prepared, set, _, _, row) = join5(
            session.prepare_now(),
            client.batch_execute(&settings),
            // Not every server platform supports this setting.
            client.batch_execute(CHECK_CLIENT),
            client.batch_execute(advisory::LEARN_RESERVE),
            client.query_typed_one(LONGEST_WAIT, &[]),
        )
        .await;

        let row = prepared.and(set).and(row)?;
        let longest_wait = Duration::from_millis(row.try_get::<_, i64>(0)?.unsigned_abs());
        let backend = row.try_get(1)?;
        Ok(Self { id, session, backend, longest_wait, silence_limit })
    }
}

/// No timeout ends a session, and reserved tokens are on disk. No plan depends on a parameter,
/// so each is made once. Settings that the server lacks are skipped.
const SETTINGS: &str = "\
SELECT set_config(name, value, false) FROM (VALUES
    ('default_transaction_isolation', 'read committed'), ('statement_timeout', '0'),
    ('lock_timeout', '0'), ('transaction_timeout', '0'), ('idle_session_timeout', '0'),
    ('plan_cache_mode', 'force_generic_plan')
) AS wanted (name, value) JOIN pg_settings USING (name);
SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'";

/// A waiting statement has a snapshot, and a holder's `CREATE INDEX CONCURRENTLY` waits until that
/// is gone. So a wait ends after 500 ms, and before the server would report a deadlock. The
/// second column is the session's process ID.
const LONGEST_WAIT: &str = "\
SELECT least(500, greatest(10, setting::bigint / 2)), pg_backend_pid()::bigint \
FROM pg_settings WHERE name = 'deadlock_timeout'";

/// Makes a backend that waits for a lock notice a closed connection. Needs PostgreSQL 14.
const CHECK_CLIENT: &str = "SET client_connection_check_interval = '2s'";
