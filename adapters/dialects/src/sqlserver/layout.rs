/// Creates the tables and creates or replaces the procedures, in the schema `dbo`. Send the batches
/// in order in one session, then close it. They are idempotent.
pub const SCHEMA: [&str; 3] =
    [include_str!("schema.sql"), include_str!("install.sql"), include_str!("admit.sql")];

/// The batch to send after [`SCHEMA`] if the session stays open. It releases the lock that keeps
/// other sessions from creating the schema at the same time.
pub const SCHEMA_END: &str = "\
IF APPLOCK_MODE(N'public', N'tenure:schema', N'Session') <> N'NoLock'
    EXEC sys.sp_releaseapplock @Resource = N'tenure:schema', @LockOwner = 'Session';
";

/// The batch to send first in each session. Do not use `sp_executesql`, which would undo it.
///
/// It turns on autocommit, makes an error end its batch, and limits lock waits to 1 s.
pub const SESSION: &str = include_str!("session.sql");

/// The error number that `dbo.tenure_admit` and `dbo.tenure_install` throw for a stale token.
pub const STALE: u32 = 50_017;

/// The resolution of the server's clock, which ticks every 15.6 ms on Windows.
pub const TICK: core::time::Duration = core::time::Duration::from_millis(16);
