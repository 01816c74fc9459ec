//! What is known about the commits of fenced transactions.

use super::{
    Server,
    error::{Cause, cause},
};

/// The message for a failed commit that [may have taken effect](leaves_commit_unknown).
pub const COMMIT_UNKNOWN: &str = "the server or the connection failed during the commit, so the \
    outcome of the fenced transaction is unknown: read the data before you repeat the work";

/// PostgreSQL's classes for a lack of resources, a system error and an internal error. They can
/// follow the commit's record, and poolers such as Supavisor report a lost backend as `XX000`.
const POSTGRES_FAILURES: [&str; 3] = ["53", "58", "XX"];

/// The errors with which MySQL rolls back instead of committing: a timeout behind a global read
/// lock, a deadlock or Galera's conflict, a read-only server, and Group Replication's conflict.
const MYSQL_REFUSALS: [&str; 4] = ["1205", "1213", "1290", "3101"];

/// Returns whether a `COMMIT` that failed with `code` may have taken effect. The code is as in
/// [`Answer::Error`](super::Answer::Error).
///
/// On PostgreSQL the failures are listed, because a deferred trigger can refuse a commit with any
/// SQLSTATE. On MySQL the refusals are, because each client library has its own numbers for a failed
/// connection.
#[must_use]
pub fn leaves_commit_unknown(server: Server, code: &str) -> bool {
    match server {
        Server::Postgres => {
            cause(server, code) == Cause::Disconnected
                || POSTGRES_FAILURES.iter().any(|class| code.starts_with(class))
        }
        Server::Mysql => !MYSQL_REFUSALS.contains(&code),
        // The commit's record may have been written before a flush failed.
        Server::Sqlite => code.is_empty() || code.starts_with("disk I/O error"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn postgres_refuses_a_commit_unless_it_or_the_connection_fails() {
        for state in ["", "08006", "40003", "53100", "53200", "57P01", "58030", "XX000", "XX001"] {
            assert!(leaves_commit_unknown(Server::Postgres, state), "{state}");
        }

        // The last two stand for the own codes of deferred triggers.
        for state in ["23505", "25P03", "40001", "40P01", "57014", "P0001", "AB123", "X5300"] {
            assert!(!leaves_commit_unknown(Server::Postgres, state), "{state}");
        }
    }

    #[test]
    fn only_listed_refusals_of_mysql_are_certain() {
        for number in ["", "0", "1047", "1158", "1180", "1317", "2013", "2026", "3100", "4031"] {
            assert!(leaves_commit_unknown(Server::Mysql, number), "{number}");
        }
        for number in ["1205", "1213", "1290", "3101"] {
            assert!(!leaves_commit_unknown(Server::Mysql, number), "{number}");
        }
    }

    #[test]
    fn a_commit_of_sqlite_is_unknown_only_if_the_disk_fails() {
        assert!(leaves_commit_unknown(Server::Sqlite, "disk I/O error"));
        assert!(!leaves_commit_unknown(Server::Sqlite, "database is locked"));
        assert!(!leaves_commit_unknown(Server::Sqlite, "FOREIGN KEY constraint failed"));
    }
}
