/// Creates the tables in the connection's database, and adds what those of an earlier release lack.
/// Send its statements on one connection. It is idempotent.
pub const SCHEMA: &str = include_str!("schema.sql");

/// The statements to send first on each connection.
///
/// They turn on autocommit and strict mode, limit lock waits to 1 s, remove statement timeouts,
/// and make writes fail on a demoted server. The server closes the connection after [`SILENCE`], so
/// the driver must ping it.
///
/// They choose `READ COMMITTED`, unless statement-based binary logging forbids it. `REPEATABLE
/// READ` is as safe. But in a table that has no [floor](super::prune) row, an acquire then locks
/// the gap where that row would be, which can delay the first acquire of other names.
pub const SESSION: &str = include_str!("session.sql");

/// The idle time after which the server closes a connection that ran [`SESSION`].
pub const SILENCE: core::time::Duration = core::time::Duration::from_secs(30);
