use crate::sql::{ErrorCode, ErrorReply, Meaning, Rule, rule};

/// Classifies an error that the server returned.
pub(super) fn read(code: ErrorCode) -> ErrorReply {
    ErrorReply::read(RULES, code)
}

/// The failures that `sp_getapplock` reports through its return value.
pub(super) const CANCELLED: ErrorReply = ErrorReply::of(&APPLOCK[0]);
pub(super) const DEADLOCK: ErrorReply = ErrorReply::of(&APPLOCK[1]);
pub(super) const NOT_TAKEN: ErrorReply = ErrorReply::of(&APPLOCK[2]);

#[rustfmt::skip]
static APPLOCK: [Rule; 3] = [
    rule("sp_getapplock: -2", Meaning::Later, "the request for the lock was cancelled"),
    rule("sp_getapplock: -3", Meaning::Later, "waiting for this lock would be a deadlock"),
    rule("sp_getapplock: -999", Meaning::Never, "the server rejected the lock request: a lock owned by a transaction needs an open one"),
];

/// Most errors mean "not executed", because of how the batches are written: the write that grants
/// something is the last step that can fail, and an error rolls back its statement and ends the
/// batch (`XACT_ABORT`). That does not hold if the session itself ends (596, or a severity of 20 or
/// more), because the server may have committed first. See
/// <https://learn.microsoft.com/sql/relational-databases/errors-events/database-engine-events-and-errors>.
#[rustfmt::skip]
const RULES: &[Rule] = &[
    rule("1222", Meaning::Later, "another transaction has locked the row: find it in sys.dm_tran_locks"),
    rule("1205", Meaning::Later, "the statement was in a deadlock"),
    rule("2627", Meaning::Later, "another client inserted the same row: try again"),
    rule("2601", Meaning::Later, "another client inserted the same row: try again"),
    rule("3960", Meaning::Later, "the snapshot transaction conflicted with another one: use READ COMMITTED with fences"),
    rule("3906", Meaning::Later, "this database is read-only: connect to the primary replica, or wait for the failover to end"),
    rule("3908", Meaning::Later, "this database is in emergency mode, or being recovered"),
    rule("976", Meaning::Later, "this replica accepts no queries: connect to the primary replica, or wait for the failover to end"),
    rule("978", Meaning::Later, "this replica is read-only: connect to the primary replica"),
    rule("979", Meaning::Later, "this replica is read-only: connect to the primary replica"),
    rule("983", Meaning::Later, "the availability group is changing its primary replica"),
    rule("4060", Meaning::Later, "the server cannot open this database: it does not exist, this login has no user in it, or a failover is in progress"),
    rule("922", Meaning::Later, "the database is being recovered"),
    rule("927", Meaning::Later, "the database is being restored"),
    rule("942", Meaning::Later, "the database is offline"),
    rule("1105", Meaning::Later, "the database is full"),
    rule("1101", Meaning::Later, "the database is full"),
    rule("9002", Meaning::Later, "the transaction log is full: see log_reuse_wait_desc in sys.databases"),
    rule("701", Meaning::Later, "the server is out of memory"),
    rule("8645", Meaning::Later, "the server is out of memory"),
    rule("1204", Meaning::Later, "the server has no memory left for another lock"),
    rule("17809", Meaning::Later, "the server has too many connections: close some, or raise the option `user connections`"),
    rule("10928", Meaning::Later, "the database has reached a resource limit: reduce the load, or scale it up"),
    rule("10929", Meaning::Later, "the database has reached a resource limit: reduce the load, or scale it up"),
    rule("40501", Meaning::Later, "the service is busy"),
    rule("40613", Meaning::Later, "the database is not available right now; a paused serverless database resumes after this attempt, so try again"),
    rule("49918", Meaning::Later, "the service is busy"),
    rule("49919", Meaning::Later, "the service is busy"),
    rule("49920", Meaning::Later, "the service is busy"),

    rule("18456", Meaning::Never, "the server does not accept this user and password, or not for this database: check all three (in a URL, write % as %25)"),
    rule("18452", Meaning::Never, "the server does not accept logins with a password: see its authentication mode"),
    rule("18470", Meaning::Never, "this login is disabled"),
    rule("18486", Meaning::Never, "this login is locked"),
    rule("18487", Meaning::Never, "this login's password has expired"),
    rule("18488", Meaning::Never, "this login must change its password first"),
    rule("40615", Meaning::Never, "the Azure SQL firewall refused this client's IP address: add a firewall rule for it"),
    rule("40914", Meaning::Never, "no virtual network rule of Azure SQL allows this client's subnet: add one"),
    rule("47073", Meaning::Never, "public network access to this Azure SQL server is disabled: connect through a private endpoint"),
    rule("50019", Meaning::Never, "a proxy shares or resets this session, which breaks application locks: connect to the server directly, or use the lease table (sqlserver://)"),
    rule("911", Meaning::Never, "the server has no database of this name: correct the address, or create the database"),
    rule("916", Meaning::Never, "this login has no user in the database: add one with CREATE USER"),
    rule("229", Meaning::Never, "this user lacks a permission: it needs SELECT, INSERT and UPDATE on dbo.tenure_v1_lease, dbo.tenure_v1_counter, dbo.tenure_v1_fence and dbo.tenure_v1_leader (and DELETE for `tenure store prune`); recording holders needs all four on dbo.tenure_v1_holder"),
    rule("230", Meaning::Never, "this user lacks a permission: it needs SELECT, INSERT and UPDATE on dbo.tenure_v1_lease, dbo.tenure_v1_counter, dbo.tenure_v1_fence and dbo.tenure_v1_leader"),
    rule("262", Meaning::Never, "this user lacks a permission: `tenure store init URL` needs CREATE TABLE, CREATE PROCEDURE, and ALTER on the schema"),
    rule("2760", Meaning::Never, "this user may not create tables in the schema dbo"),
    rule("208", Meaning::Never, "Tenure's tables are missing, or this user has no permission on them: create them with `tenure store init URL`, and grant SELECT, INSERT and UPDATE on them"),
    rule("207", Meaning::Never, "one of Tenure's tables lacks a column: add it with `tenure store init URL`"),
    rule("102", Meaning::Never, "the server does not understand a statement: SQL Server 2016 SP1 or later is needed"),
    rule("156", Meaning::Never, "the server does not understand a statement: SQL Server 2016 SP1 or later is needed"),
    rule("195", Meaning::Never, "the server lacks a function: SQL Server 2016 SP1 or later is needed"),
    rule("8115", Meaning::Never, "a token has reached 9223372036854775807: find out what changed it"),
    rule("547", Meaning::Never, "a token is not a number from 1 to 9223372036854775807: find out what changed it, and set it above every token ever granted"),
    rule("50018", Meaning::Later, "another client is creating Tenure's tables: try again"),
];

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use tenure_core::Failure;

    use super::*;

    const LATER: Failure = Failure::Refused { permanent: false, retry_after: None };
    const NEVER: Failure = Failure::Refused { permanent: true, retry_after: None };

    #[test]
    fn errors_are_classified() {
        for (number, failure) in [
            (1222, LATER),            // lock request time out period exceeded
            (1205, LATER),            // chosen as the deadlock victim
            (2627, LATER),            // violation of a primary key
            (3906, LATER),            // the database is read-only
            (4060, LATER),            // cannot open database
            (983, LATER),             // replica is neither primary nor secondary
            (9002, LATER),            // the transaction log is full
            (40613, LATER),           // Azure: database is not currently available
            (18456, NEVER),           // login failed
            (229, NEVER),             // permission denied
            (208, NEVER),             // invalid object name
            (102, NEVER),             // incorrect syntax
            (8115, NEVER),            // arithmetic overflow
            (547, NEVER),             // constraint
            (596, Failure::Unknown),  // session is in the kill state
            (6005, Failure::Unknown), // shutdown is in progress
            (40197, Failure::Unknown),
            (823, Failure::Unknown), // I/O error
            (0, Failure::Unknown),
            (12, Failure::Unknown),
        ] {
            assert_eq!(read(ErrorCode::number(number)).failure(), failure, "{number}");
        }
    }

    #[test]
    fn missing_table_error_names_the_init_command() {
        let text = read(ErrorCode::number(208)).to_string();
        assert!(text.contains("`tenure store init URL`"), "{text}");
    }
}
