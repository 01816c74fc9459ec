//! The self-check: it reads the server's settings, refuses an unsafe server, and derives the
//! guarantees of any other.

use mysql_async::{Conn, Error, Row, prelude::Queryable as _};
use tenure_core::Failure;
use tenure_dialects::mysql::{
    SESSION,
    settings::{Query, Settings, SettingsIssue},
};
use tenure_store::{ConnectError, Failover, Fairness, Fencing, Finding, Guarantees, Tenancy};
use tenure_support::sql::Datum;

use crate::{
    client::{cells, query_together},
    error::server_error,
};

/// Applies Tenure's session settings, and reads the server's settings.
///
/// The queries that are nearly always needed share the first round trip. Any other query, and any
/// that this round trip leaves unanswered, is sent by itself.
pub(crate) async fn set_up_and_gather(connection: &mut Conn) -> Result<Settings, Error> {
    let is_likely_mariadb = connection.server_version().0 >= 10;
    let sources = if is_likely_mariadb { Query::AllSources } else { Query::Sources };
    let usual = [Query::Variables, Query::Connection, sources];
    let statements = [&[SESSION][..], &usual.map(Query::text)].concat();
    let mut results = query_together(connection, &statements).await?;
    if !matches!(results.first(), Some(Ok(_))) {
        // Unlike a query's error, one from the session settings must never be skipped.
        connection.query_drop(SESSION).await?;
        results.clear();
    }

    // Feed each needed query's rows to `settings`, from the first round trip if it has them.
    let mut results = usual.into_iter().zip(results).peekable();
    let mut settings = Settings::default();
    settings.set_handshake_id(connection.id());
    for &query in Query::ALL {
        if !settings.needs(query) {
            continue;
        }
        let result = match results.next_if(|(answered, _)| *answered == query) {
            Some((_, result)) => result,
            None => connection.query::<Row, _>(query.text()).await,
        };
        match result {
            Ok(rows) => {
                for row in rows {
                    settings.row(query, &cells(row).iter().map(Datum::cell).collect::<Vec<_>>());
                }
                settings.finish(query);
            }
            Err(Error::Server(error))
                if is_skippable(query, server_error(&error, None).reply.failure()) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(settings)
}

/// Returns whether `query` may be skipped after this failure. A transient error must not skip a
/// check.
fn is_skippable(query: Query, failure: Failure) -> bool {
    match failure {
        Failure::Refused { permanent, .. } => permanent,
        Failure::NotSent | Failure::Unknown | _ => {
            !matches!(query, Query::Variables | Query::Connection)
        }
    }
}

/// Returns the guarantees of a server with these settings, or refuses it.
pub(crate) fn assess(settings: &Settings, tenancy: Tenancy) -> Result<Guarantees, ConnectError> {
    let mut settings = *settings;
    if tenancy == Tenancy::Session {
        settings.use_get_lock();
    }
    if let Some(issue) = settings.concerns().find(|issue| issue.is_unsafe()) {
        return Err(if matches!(issue, SettingsIssue::Replica | SettingsIssue::ReadOnly) {
            ConnectError::not_primary(issue.text())
        } else {
            ConnectError::Unsafe(issue.text().to_owned())
        });
    }
    let fencing = if settings.is_durable() { Fencing::Durable } else { Fencing::LostWithData };
    let failover = if settings.may_fail_over() { Failover::MayLose } else { Failover::Impossible };
    let mut guarantees = Guarantees::new(fencing, tenancy, failover, Fairness::None);
    guarantees.findings = settings.concerns().map(|issue| Finding::new(issue.text())).collect();
    Ok(guarantees)
}

#[cfg(test)]
mod tests {
    use tenure_dialects::sql::Cell;

    use super::*;

    /// The server's replies that these tests vary.
    #[derive(Clone, Default)]
    struct Facts {
        variables: Vec<(String, String)>,
        version: String,
        /// Whether a proxy makes the handshake's connection ID differ from the server's.
        proxied: bool,
        /// How many of Tenure's tables do not use InnoDB.
        other_engines: i64,
        sees_processes: bool,
        /// How many replicas are reading the binary log.
        log_readers: u64,
        /// `None` if the user lacks the privilege to query this.
        replica: Option<bool>,
    }

    /// Turns `facts` into the replies to the self-check's queries, and assesses them.
    fn assess(facts: &Facts, tenancy: Tenancy) -> Result<Guarantees, ConnectError> {
        const CONNECTION_ID: u32 = 7;
        let mut settings = Settings::default();
        settings.set_handshake_id(CONNECTION_ID + u32::from(facts.proxied));
        let version = ("version".to_owned(), facts.version.clone());
        for (name, value) in facts.variables.iter().chain([&version]) {
            settings.row(Query::Variables, &[name, value].map(|text| Cell::Text(text.as_bytes())));
        }
        let connection = [CONNECTION_ID.into(), facts.sees_processes.into(), facts.other_engines];
        settings.row(Query::Connection, &connection.map(Cell::Integer));
        for query in [Query::AllSources, Query::Sources] {
            match facts.replica {
                Some(true) => settings.row(query, &[]),
                Some(false) => settings.finish(query),
                None => {}
            }
        }
        for _ in 0..facts.log_readers {
            settings.row(Query::Processes, &[Cell::Text(b"Binlog Dump GTID"); 5]);
        }
        settings.finish(Query::Processes);
        super::assess(&settings, tenancy)
    }

    fn good() -> Facts {
        with(&[])
    }

    /// Returns the facts of a good server, with these variables changed.
    fn with(changes: &[(&str, &str)]) -> Facts {
        let usual = [("read_only", "OFF"), ("innodb_flush_log_at_trx_commit", "1")];
        let usual = usual.iter().chain([&("log_bin", "OFF"), &("sync_binlog", "0")]);
        let variables = usual.chain(changes).map(|&(name, value)| (name.into(), value.into()));
        Facts {
            variables: variables.collect(),
            version: "10.11.19-MariaDB-0+deb12u1".into(),
            sees_processes: true,
            replica: Some(false),
            ..Facts::default()
        }
    }

    fn lease(facts: &Facts) -> Guarantees {
        assess(facts, Tenancy::Term).unwrap()
    }

    fn only_finding(guarantees: &Guarantees) -> &str {
        let [finding] = guarantees.findings.as_slice() else { panic!("{guarantees:?}") };
        &finding.text
    }

    fn refusal(facts: &Facts, tenancy: Tenancy) -> String {
        match assess(facts, tenancy) {
            Err(ConnectError::Unsafe(text)) => text,
            other => panic!("not refused: {other:?}"),
        }
    }

    #[test]
    fn a_good_server_has_no_findings() {
        for tenancy in [Tenancy::Term, Tenancy::Session] {
            let guarantees = assess(&good(), tenancy).unwrap();
            assert_eq!(guarantees.fencing, Fencing::Durable);
            assert_eq!(guarantees.tenancy, tenancy);
            assert_eq!(guarantees.failover, Failover::Impossible);
            assert_eq!(guarantees.findings, []);
        }
    }

    #[test]
    fn crash_unsafe_settings_are_reported() {
        for (changes, word) in [
            (&[("innodb_flush_log_at_trx_commit", "2")][..], "innodb_flush_log_at_trx_commit"),
            (&[("log_bin", "ON")], "sync_binlog"),
            (&[("innodb_doublewrite", "OFF")], "innodb_doublewrite"),
        ] {
            let guarantees = lease(&with(changes));
            assert_eq!(guarantees.fencing, Fencing::LostWithData);
            assert!(only_finding(&guarantees).contains(word));
        }
    }

    #[test]
    fn failover_guarantee_depends_on_binlog_readers() {
        let logged = with(&[("log_bin", "ON"), ("sync_binlog", "1")]);
        assert_eq!(lease(&logged).failover, Failover::Impossible);
        let read = Facts { log_readers: 1, ..logged.clone() };
        assert_eq!(lease(&read).failover, Failover::MayLose);
        let unseen = lease(&Facts { sees_processes: false, ..logged });
        assert_eq!(unseen.failover, Failover::MayLose);
        assert!(only_finding(&unseen).contains("PROCESS"));
        let unseen = lease(&Facts { replica: None, ..good() });
        assert_eq!(unseen.failover, Failover::MayLose);
        assert!(only_finding(&unseen).contains("REPLICA MONITOR"));
    }

    #[test]
    fn a_cluster_allows_leases_and_refuses_get_lock() {
        for changes in [("wsrep_on", "ON"), ("group_replication_group_name", "aaaa")] {
            let guarantees = lease(&with(&[changes]));
            assert_eq!(guarantees.failover, Failover::MayLose);
            assert!(only_finding(&guarantees).contains("clock"));
            assert!(refusal(&with(&[changes]), Tenancy::Session).contains("cluster"));
        }
    }

    #[test]
    fn a_proxy_allows_leases_and_refuses_get_lock() {
        let proxied = Facts { proxied: true, ..good() };
        assert!(only_finding(&lease(&proxied)).contains("proxy"));
        assert!(refusal(&proxied, Tenancy::Session).contains("proxy"));
    }

    #[test]
    fn unsuitable_servers_are_refused() {
        for (facts, word) in [
            (with(&[("read_only", "ON")]), "read_only"),
            (with(&[("read_only", "NO_LOCK")]), "read_only"),
            (with(&[("innodb_read_only", "ON")]), "read_only"),
            (Facts { replica: Some(true), ..good() }, "replica"),
            (Facts { other_engines: 1, ..good() }, "ALTER TABLE tenure_v1_lease"),
        ] {
            for tenancy in [Tenancy::Term, Tenancy::Session] {
                let text = refusal(&facts, tenancy);
                assert!(text.contains(word), "{text}");
            }
        }
    }

    #[test]
    fn old_versions_are_refused_or_reported() {
        let of = |version: &str| Facts { version: version.into(), ..good() };
        for version in ["10.2.44-MariaDB", "5.5.68-MariaDB", "5.6.51", ""] {
            let text = refusal(&of(version), Tenancy::Term);
            assert!(text.contains("or later is needed"), "{version}: {text}");
        }
        for version in ["10.6.24-MariaDB-log", "5.7.44-log", "8.0.46"] {
            assert!(only_finding(&lease(&of(version))).contains("no longer maintained"));
        }
        for version in ["11.8.3-MariaDB", "8.4.6", "9.5.0"] {
            assert_eq!(lease(&of(version)).findings, [], "{version}");
        }
    }
}
