//! Lists locks, records their holders in the table `tenure_v1_holder`, and breaks leases.

use super::routing::on_primary;
use crate::sql::{AdminStatements, HolderTexts};

/// Builds the statements on `tenure_v1_holder` for the locks of one `$kind`. `$pruned` is an SQL
/// condition on the row `holder`: that its lock no longer exists, so the row can be deleted.
#[rustfmt::skip]
macro_rules! holders {
    ($kind:literal, $pruned:literal) => {
        HolderTexts {
            select: on_primary!(
                "SELECT key, token, info FROM tenure_v1_holder\n",
                "WHERE key BETWEEN $1::bytea AND $2::bytea AND kind = '", $kind, "'",
            ),
            insert: concat!(
                "INSERT INTO tenure_v1_holder (key, kind, token, info)\n",
                "SELECT $1::bytea, '", $kind, "', $2::bigint, $3::bytea\n",
                "WHERE set_config('lock_timeout', '500ms', true) IS NOT NULL\n",
                "ON CONFLICT (key, kind, token) DO UPDATE SET info = excluded.info",
            ),
            delete: holders!(delete $kind, "key = $1::bytea AND token BETWEEN $2::bigint AND $3::bigint"),
            prune: holders!(delete $kind, concat!("key BETWEEN $1::bytea AND $2::bytea AND ", $pruned)),
        }
    };
    (delete $kind:literal, $condition:expr) => {
        concat!(
            "DELETE FROM tenure_v1_holder WHERE ctid = ANY (ARRAY(\n",
            "SELECT ctid FROM tenure_v1_holder AS holder WHERE kind = '", $kind, "' AND ", $condition, "\n",
            "FOR UPDATE SKIP LOCKED))",
        )
    };
}

/// The statements for the [lease table](super::lease).
pub const LEASES: AdminStatements = AdminStatements {
    locks: Ok(on_primary!(include_str!("list.sql"))),
    readers: Some(on_primary!(include_str!("list_readers.sql"))),
    break_lock: Ok(include_str!("break.sql")),
    reset_fence: include_str!("fence_reset.sql"),
    holders: holders!("lease", "NOT EXISTS (SELECT FROM tenure_v1_lease WHERE key = holder.key)"),
};

/// The statements for [advisory locks](super::advisory).
pub const ADVISORY: AdminStatements = AdminStatements {
    locks: Err(
        "advisory locks cannot be listed, because the server knows only their numbers: ask \
                for one name with `tenure status`, or query pg_locks",
    ),
    readers: None,
    break_lock: Err(
        "an advisory lock cannot be broken by its token, because it ends only with its \
                     session: stop the holder, or end the session and all its locks with SELECT \
                     pg_terminate_backend(BACKEND)",
    ),
    reset_fence: include_str!("fence_reset.sql"),
    holders: holders!(
        "advisory",
        "('x' || encode(substr(key, 1, 8), 'hex'))::bit(64)::bigint NOT IN (
    SELECT (classid::bigint << 32) | objid::bigint FROM pg_locks WHERE locktype = 'advisory'
        AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))"
    ),
};
