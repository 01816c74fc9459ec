use crate::sql::{ErrorCode, ErrorReply, Meaning, Rule, rule};

/// Classifies an error that the server returned.
pub(super) fn read(code: ErrorCode) -> ErrorReply {
    ErrorReply::read(RULES, code)
}

/// A lock wait exceeded `lock_timeout`.
pub(super) const LOCK_NOT_AVAILABLE: ErrorCode = ErrorCode::state(b"55P03");

/// The [warning](super::replication) of a commit that stopped waiting for the standby.
#[rustfmt::skip]
pub(super) const UNREPLICATED: Rule =
    rule("01000", Meaning::Unknown, "the wait for the synchronous standby was cancelled, so a failover may undo this request: check the standby in pg_stat_replication");

/// A statement outside a transaction is rolled back by an error, so most errors mean "not
/// executed". That does not hold if the session itself ends (57P01 and similar), because the server
/// may have committed first. See <https://www.postgresql.org/docs/current/errcodes-appendix.html>.
#[rustfmt::skip]
const RULES: &[Rule] = &[
    rule("55P03", Meaning::Later, "another session is blocking the request with a lock on a row or on a whole table, such as tenure_v1_lease: find it in pg_stat_activity, and check whether it runs VACUUM FULL or a migration, or waits for a synchronous standby"),
    rule("57014", Meaning::Later, "the server cancelled the statement: check statement_timeout"),
    rule("25006", Meaning::Later, "the server is a standby or read-only: connect to the primary, or wait for the failover to end"),
    rule("40001", Meaning::Later, "the transaction conflicted with another: try again"),
    rule("40P01", Meaning::Later, "the transaction was in a deadlock: try again"),
    rule("0A000", Meaning::Later, "one of Tenure's tables changed while statements were prepared for it: try again"),
    rule("53100", Meaning::Later, "the server's disk is full: free some space"),
    rule("53200", Meaning::Later, "the server is out of memory: if many advisory locks are held, raise max_locks_per_transaction"),
    rule("53300", Meaning::Later, "no connection is available: close idle connections, or raise max_connections or the CONNECTION LIMIT of the role or database"),
    rule("53", Meaning::Later, "the server lacks a resource: see its log"),
    rule("57P03", Meaning::Later, "the server is starting up, recovering or shutting down: try again later"),

    rule("28P01", Meaning::Never, "the server does not accept this user and password: check both, and write % as %25 in a URL"),
    rule("28", Meaning::Never, "the server does not accept this login: check the user name and pg_hba.conf"),
    rule("3D000", Meaning::Never, "the database does not exist: correct its name, or create it"),
    rule("42501", Meaning::Never, "this user lacks a privilege: it needs SELECT, INSERT and UPDATE on the tables tenure_v1_lease, tenure_v1_reserve, tenure_v1_intact, tenure_v1_fence and tenure_v1_leader, SELECT and UPDATE on the sequence tenure_v1_token, and USAGE on their schema; pruning also needs DELETE on tenure_v1_lease and tenure_v1_leader, and recording holders needs all four on tenure_v1_holder; for fences alone, GRANT SELECT, INSERT, UPDATE ON tenure_v1_fence is enough"),
    rule("42P01", Meaning::Never, "Tenure's tables were not found: create them once with `tenure store init URL`, or check the search path and the USAGE privilege on their schema"),
    rule("3F000", Meaning::Never, "the search path has no schema to create the tables in: create the schema, or grant USAGE on it"),
    rule("42883", Meaning::Never, "a function is missing: run `tenure store init URL`; PostgreSQL 12 or later is required"),
    rule("42703", Meaning::Never, "a column is missing: add it with `tenure store init URL`"),
    rule("42", Meaning::Never, "the server rejected a statement: PostgreSQL 12 or later is required, with the tables that `tenure store init URL` creates"),
    rule("26000", Meaning::Never, "a pooler uses another session for each transaction: connect to the server directly"),
    rule("22003", Meaning::Never, "a token has reached 9223372036854775807: find out what changed it"),
    rule("23514", Meaning::Never, "a token is outside 1 to 9223372036854775807: find out what changed it, and set it above every token ever granted"),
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
        for (state, failure) in [
            ("55P03", LATER),            // lock_not_available
            ("57014", LATER),            // query_canceled
            ("25006", LATER),            // read_only_sql_transaction
            ("40001", LATER),            // serialization_failure
            ("40P01", LATER),            // deadlock_detected
            ("53100", LATER),            // disk_full
            ("53300", LATER),            // too_many_connections
            ("53400", LATER),            // configuration_limit_exceeded
            ("57P03", LATER),            // cannot_connect_now
            ("28P01", NEVER),            // invalid_password
            ("28000", NEVER),            // invalid_authorization_specification
            ("3D000", NEVER),            // invalid_catalog_name
            ("42501", NEVER),            // insufficient_privilege
            ("42P01", NEVER),            // undefined_table
            ("42601", NEVER),            // syntax_error
            ("26000", NEVER),            // invalid_sql_statement_name
            ("23514", NEVER),            // check_violation
            ("40003", Failure::Unknown), // statement_completion_unknown
            ("57P01", Failure::Unknown), // admin_shutdown
            ("57P02", Failure::Unknown), // crash_shutdown
            ("08006", Failure::Unknown), // connection_failure
            ("XX000", Failure::Unknown), // internal_error
            ("58030", Failure::Unknown), // io_error
            ("", Failure::Unknown),
            ("5", Failure::Unknown),
        ] {
            assert_eq!(read(ErrorCode::state(state.as_bytes())).failure(), failure, "{state}");
        }
    }

    #[test]
    fn missing_table_error_names_the_init_command() {
        let text = read(ErrorCode::state(b"42P01")).to_string();
        assert!(text.contains("`tenure store init URL`"), "{text}");
    }
}
