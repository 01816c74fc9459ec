use crate::compact::compact;

/// Creates the tables and functions in the first schema of the search path. Send it as one simple
/// query, so that it runs in one transaction.
///
/// It adds any columns that the tables of an earlier release lack. It omits the sequence
/// `tenure_v1_token` if the one in another schema is in use. Supabase's roles `anon` and
/// `authenticated` get no privileges on the new tables and sequence, unless they own them.
/// `authenticated` also loses Supabase's default grant on existing ones.
pub const SCHEMA: &str = compact!(concat!(
    include_str!("schema.sql"),
    "\n",
    include_str!("schema_readers.sql"),
    "\n",
    include_str!("schema_columns.sql"),
));

/// The channel that is notified when a lease is released. The payload is the lock's
/// [`Key`](crate::sql::Key) in hexadecimal. Waiters also poll, so a lost notification only delays
/// them.
///
/// A release notifies only if another session has marked its lock. To mark the lock `nightly`, run
/// this on the session that listens, until it returns true, and then ask for the lock again:
///
/// ```sql
/// SELECT pg_try_advisory_lock_shared(1413828181,
///     ('x' || encode(sha256(convert_to(split_part('nightly', '~', 1), 'UTF8')), 'hex'))::bit(10)::integer)
/// ```
///
/// When the wait ends, call `pg_advisory_unlock_shared` with the same arguments.
pub const CHANNEL: &str = "tenure_v1";

/// The SQLSTATE that `tenure_admit` and the other fence functions raise for a stale token.
pub const STALE: &str = "TN001";
