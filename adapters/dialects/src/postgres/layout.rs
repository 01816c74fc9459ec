use crate::compact::compact;

/// Creates the tables and functions in the first schema of the search path. Send it as one simple
/// query, so that it runs in one transaction. It omits the sequence `tenure_v1_token` if another
/// schema's is in use.
pub const SCHEMA: &str = compact!(include_str!("schema.sql"));

/// The channel that is notified when a lease is released. The payload is the lock's
/// [`Key`](crate::sql::Key) in hexadecimal. Waiters also poll, so a lost notification only delays
/// them.
pub const CHANNEL: &str = "tenure_v1";

/// The SQLSTATE that `tenure_admit` raises for a stale token.
pub const STALE: &str = "TN001";
