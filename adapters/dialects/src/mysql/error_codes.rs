use crate::sql::{ErrorCode, ErrorReply, Meaning, Rule, rule};

/// Classifies an error that the server returned.
pub(super) fn read(code: ErrorCode) -> ErrorReply {
    ErrorReply::read(RULES, code)
}

/// The two refusals that `get_lock_pinned.sql` reports in its result row instead of as an error. A
/// connection is *pinned* if no proxy shares its server session with other clients.
pub(super) const NOT_PINNED: ErrorReply = ErrorReply::of(&PINNED[0]);
pub(super) const OTHER_COUNTER: ErrorReply = ErrorReply::of(&PINNED[1]);

#[rustfmt::skip]
static PINNED: [Rule; 2] = [
    rule("", Meaning::Never, "a proxy shares this server connection between clients, which breaks GET_LOCK: connect to the server directly, or use the lease table (mysql://)"),
    rule("", Meaning::Never, "the holder of this lock counts its tokens in another database, but GET_LOCK names are server-wide: give all clients of the lock the same database, or use another lock name or the lease table (mysql://)"),
];

/// A statement outside a transaction is atomic, and an error rolls it back (1205 the statement,
/// 1213 the transaction), so most errors mean "not executed". That does not hold if the connection
/// itself ends (1053, 1927), because the server may have committed first. See
/// <https://mariadb.com/kb/en/mariadb-error-code-reference/> and
/// <https://dev.mysql.com/doc/mysql-errors/en/server-error-reference.html>.
#[rustfmt::skip]
const RULES: &[Rule] = &[
    rule("1205", Meaning::Later, "another transaction has locked the row or its table: find it with SHOW ENGINE INNODB STATUS or SHOW PROCESSLIST; if it is mysqldump, add --single-transaction, or give Tenure a database of its own"),
    rule("1213", Meaning::Later, "the statement was rolled back after a deadlock or a conflict in the cluster: try again"),
    rule("3058", Meaning::Later, "waiting for this lock would be a deadlock"),
    rule("1290", Meaning::Later, "this server is read-only (read_only): connect to the primary, or wait for the failover to end"),
    rule("1836", Meaning::Later, "this server is read-only (read_only): connect to the primary, or wait for the failover to end"),
    rule("1048", Meaning::Later, "this server is read-only (read_only): connect to the primary, or wait for the failover to end"),
    rule("1792", Meaning::Later, "this server is read-only (transaction_read_only): set it to OFF"),
    rule("1047", Meaning::Later, "this node is not part of the cluster's majority: see wsrep_cluster_status"),
    rule("3101", Meaning::Later, "the statement conflicted with one on another cluster member: try again"),
    rule("1317", Meaning::Later, "the statement was cancelled with KILL QUERY"),
    rule("1969", Meaning::Later, "the server cancelled the statement: see max_statement_time"),
    rule("3024", Meaning::Later, "the server cancelled the statement: see max_execution_time"),
    rule("1021", Meaning::Later, "the server's disk is full"),
    rule("1114", Meaning::Later, "the server's disk, or its tablespace, is full"),
    rule("1037", Meaning::Later, "the server is out of memory"),
    rule("1038", Meaning::Later, "the server is out of memory"),
    rule("1041", Meaning::Later, "the server is out of memory"),
    rule("1206", Meaning::Later, "the server has no memory left for another lock: see innodb_buffer_pool_size"),
    rule("1040", Meaning::Later, "the server has too many connections: close some, or raise max_connections"),
    rule("1203", Meaning::Later, "this user has too many connections: close some, or raise max_user_connections"),
    rule("1226", Meaning::Later, "this user has reached a resource limit: raise it with ALTER USER ... WITH"),
    rule("1461", Meaning::Later, "the server has too many prepared statements: see max_prepared_stmt_count"),
    rule("1615", Meaning::Later, "one of Tenure's tables was altered during the statement: try again"),

    rule("1045", Meaning::Never, "the server does not accept this user and password: check them (in a URL, write % as %25), and whether the account requires TLS (ssl-mode=required)"),
    rule("1698", Meaning::Never, "the server does not accept this user and password: the account may log in only through the Unix socket (socket=PATH)"),
    rule("1130", Meaning::Never, "the server accepts no connections from this host: see the host part of the user"),
    rule("1129", Meaning::Never, "the server has blocked this host after many errors: FLUSH HOSTS"),
    rule("3159", Meaning::Never, "the server requires TLS: add ?ssl-mode=verify-identity to the address"),
    rule("3118", Meaning::Never, "this user is locked: ALTER USER ... ACCOUNT UNLOCK"),
    rule("4151", Meaning::Never, "this user is locked: ALTER USER ... ACCOUNT UNLOCK"),
    rule("1820", Meaning::Never, "this user must change its password first"),
    rule("1862", Meaning::Never, "this user must change its password first"),
    rule("1044", Meaning::Never, "this user has no access to the database: grant it SELECT, INSERT and UPDATE on Tenure's tables (and LOCK TABLES for the first `tenure store prune`)"),
    rule("1049", Meaning::Never, "the server has no database of this name: correct the address, or create the database"),
    rule("1046", Meaning::Never, "the address names no database: write mysql://user:password@host/database"),
    rule("1142", Meaning::Never, "this user lacks a privilege: it needs SELECT, INSERT and UPDATE on tenure_v1_lease, tenure_v1_counter, tenure_v1_fence and tenure_v1_leader (and CREATE for `tenure store init URL`, DELETE for `tenure store prune`); recording holders needs SELECT, INSERT and DELETE on tenure_v1_holder"),
    rule("1143", Meaning::Never, "this user lacks a privilege: it needs SELECT, INSERT and UPDATE on tenure_v1_lease, tenure_v1_counter, tenure_v1_fence and tenure_v1_leader"),
    rule("1227", Meaning::Never, "this user lacks a privilege: see SHOW GRANTS"),
    rule("1146", Meaning::Never, "Tenure's tables are missing from this database: create them with `tenure store init URL`"),
    rule("1054", Meaning::Never, "one of Tenure's tables lacks a column: add it with `tenure store init URL`"),
    rule("1064", Meaning::Never, "the server does not understand a statement: MariaDB 10.3 or MySQL 5.7 or later is needed"),
    rule("1305", Meaning::Never, "the server lacks a function: MariaDB 10.3 or MySQL 5.7 or later is needed"),
    rule("1665", Meaning::Never, "the binary log cannot record InnoDB changes: set binlog_format to ROW or MIXED"),
    rule("1690", Meaning::Never, "a token has reached 9223372036854775807: find out what changed it"),
    rule("1264", Meaning::Never, "a token has reached 9223372036854775807: find out what changed it"),
    rule("3819", Meaning::Never, "a token is not a number from 1 to 9223372036854775807: find out what changed it, and set it above every token ever granted"),
    rule("4025", Meaning::Never, "a token is not a number from 1 to 9223372036854775807: find out what changed it, and set it above every token ever granted"),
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
            (1205, LATER),            // lock wait timeout
            (1213, LATER),            // deadlock
            (3058, LATER),            // deadlock of user-level locks
            (1290, LATER),            // --read-only
            (1048, LATER),            // --read-only, for a user who may still write
            (1047, LATER),            // WSREP not ready
            (1317, LATER),            // query interrupted
            (1040, LATER),            // too many connections
            (1045, NEVER),            // access denied
            (1049, NEVER),            // unknown database
            (1142, NEVER),            // command denied
            (1146, NEVER),            // no such table
            (1064, NEVER),            // parse error
            (1690, NEVER),            // out of range
            (4025, NEVER),            // constraint failed, MariaDB
            (3819, NEVER),            // constraint failed, MySQL
            (1053, Failure::Unknown), // shutdown in progress
            (1927, Failure::Unknown), // connection was killed
            (1030, Failure::Unknown), // storage engine
            (1105, Failure::Unknown), // unknown error
            (1180, Failure::Unknown), // error during commit
            (2013, Failure::Unknown),
            (0, Failure::Unknown),
            (120, Failure::Unknown),
        ] {
            assert_eq!(read(ErrorCode::number(number)).failure(), failure, "{number}");
        }
    }

    #[test]
    fn a_locked_table_names_the_remedy_for_a_dump() {
        let text = read(ErrorCode::number(1205)).to_string();
        assert!(text.contains("mysqldump, add --single-transaction"), "{text}");
    }

    #[test]
    fn missing_table_error_names_the_init_command() {
        let text = read(ErrorCode::number(1146)).to_string();
        assert!(text.contains("`tenure store init URL`"), "{text}");
    }
}
