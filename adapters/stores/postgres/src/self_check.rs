//! The self-check: it reads the server's settings, refuses an unsafe server, and derives the
//! guarantees of any other.
//!
//! `Tenancy::Term` means the lease store, and `Tenancy::Session` the store of advisory locks.

use tenure_dialects::postgres::settings::{QUERY, Settings, SettingsIssue};
use tenure_store::{
    ConnectError, ErrorKind, Failover, Fairness, Fencing, Finding, Guarantees, Sharing, StoreError,
    Tenancy,
};

use crate::{
    backend_info::BackendInfo,
    errors::{not_connected, not_initialised},
    parameter::cells,
    pinning::{is_pinned, is_soon_pinned, shows_pooler},
    scope::{self, Scope},
    session::Session,
};

const POOLER: &str = "advisory locks are held through a pooler, which Tenure's keepalive settings \
    do not reach, so a holder whose machine vanishes can keep its lock for two hours: use the lease \
    table (postgres://), or set PgBouncer's tcp_keepalive=1, tcp_keepidle=15, tcp_keepintvl=5, \
    tcp_keepcnt=3 and tcp_user_timeout=30000; for a grace period above 5 s, add the excess to \
    tcp_keepidle and tcp_user_timeout";

/// The result of checking a server.
#[derive(Debug)]
pub(crate) struct Checked {
    pub(crate) guarantees: Guarantees,
    /// Whether the connection may change its backend, as it does behind a pooler.
    pub(crate) pooled: bool,
    pub(crate) counter: TokenCounter,
    pub(crate) scope: Scope,
}

/// What a server says about itself.
struct Server {
    scope: Scope,
    backend: BackendInfo,
    settings: Settings,
    /// The SQL that fixes an issue, for those issues that have any.
    statements: Vec<(SettingsIssue, String)>,
}

/// The sequence from which advisory and transaction locks draw their tokens.
#[derive(Debug)]
pub(crate) struct TokenCounter {
    database: String,
    /// Why this schema cannot issue tokens for advisory locks, if it cannot.
    pub(crate) issue: Option<SettingsIssue>,
}

impl TokenCounter {
    /// Refuses unless this is the only counter of `database`.
    pub(crate) fn check_only_one_of(&self, database: &str) -> Result<(), StoreError> {
        if database != self.database {
            return Err(StoreError::refused(
                "the store and the transaction use different databases, so the token would come \
                 from another counter: connect the store to the transaction's database",
            ));
        }
        self.issue.map_or(Ok(()), |issue| Err(unsafe_settings(issue.text().into())))
    }

    /// Refuses if this schema has no counter.
    pub(crate) fn check_exists(&self) -> Result<(), StoreError> {
        match self.issue {
            Some(issue @ SettingsIssue::CounterElsewhere) => {
                Err(unsafe_settings(issue.text().into()))
            }
            _ => Ok(()),
        }
    }
}

/// Reads the server's settings, and refuses it if they are unsafe.
pub(crate) async fn self_check(
    session: &Session,
    tenancy: Tenancy,
) -> Result<Checked, ConnectError> {
    let Server { scope, backend, mut settings, statements } =
        read_server(session).await.map_err(ConnectError::Unreachable)?;

    // With synchronous standbys, an unreplicated commit is reported only by a notice.
    if settings.has_synchronous_standbys() {
        let seen = session.sees_notices().await.map_err(ConnectError::Unreachable)?;
        settings = settings.sees_notices(seen);
    }

    // Assess the settings first, so that only an acceptable server is probed for a pooler.
    assess(settings, &statements, false, tenancy).map_err(|error| {
        if counter_issue(settings).is_some() && tenancy == Tenancy::Session && !error.is_temporary()
        {
            ConnectError::Unsafe(format!("{error}; found: {}", scope.counters()))
        } else {
            error
        }
    })?;

    // Then assess them again, knowing whether the session keeps its backend.
    let pinned = if tenancy == Tenancy::Session {
        is_pinned(session, backend).await
    } else {
        is_soon_pinned(session, backend).await
    };
    let pooled = !pinned.map_err(ConnectError::Unreachable)?;
    let mut guarantees = assess(settings, &statements, pooled, tenancy)?;
    if tenancy == Tenancy::Session && shows_pooler(session, backend.pid).await {
        guarantees.findings.push(Finding::new(POOLER));
    }
    if tenancy == Tenancy::Term && scope.schema.is_none() {
        // Behind a pooler no statement is prepared, so nothing else would notice the missing table.
        return Err(ConnectError::Unreachable(not_initialised(session.address())));
    }
    let counter = TokenCounter { database: scope.database.clone(), issue: counter_issue(settings) };
    Ok(Checked { guarantees, pooled, counter, scope })
}

/// Repeats the checks for advisory locks on a new session, which may have reached another server
/// or pooler. A standby is accepted, because it refuses each request and may be promoted.
pub(crate) async fn check_advisory_session(session: &Session) -> Result<(), StoreError> {
    let Server { backend, settings, .. } = read_server(session).await?;
    let settings = settings.advisory(true).pinned(is_pinned(session, backend).await?);
    let refused =
        settings.concerns().find(|issue| issue.is_unsafe() && *issue != SettingsIssue::Standby);
    refused.map_or(Ok(()), |issue| {
        Err(unsafe_settings(format!("{}: {}", session.address(), issue.text())))
    })
}

fn unsafe_settings(text: String) -> StoreError {
    StoreError::refused(text).with_kind(ErrorKind::UnsafeSettings)
}

/// Returns why this schema cannot issue tokens for advisory locks, if it cannot.
fn counter_issue(settings: Settings) -> Option<SettingsIssue> {
    let mut issues = settings.advisory(true).concerns();
    issues.find(|issue| {
        matches!(issue, SettingsIssue::SeveralCounters | SettingsIssue::CounterElsewhere)
    })
}

/// Reads the scope, the backend and the settings. They share one statement, because a
/// session must not pipeline until it is proven to be pinned.
async fn read_server(session: &Session) -> Result<Server, StoreError> {
    // `QUERY` relies on Pgpool-II's rewriting, which looks only into the outermost `WITH`.
    let query = format!(
        "WITH settings AS ({QUERY}) SELECT scope.*, {}, settings.* FROM ({}) AS scope, settings",
        BackendInfo::COLUMNS.join(", "),
        scope::QUERY
    );
    let read = session.client().query_typed_one(&query, &[]).await.and_then(|row| {
        let backend = BackendInfo::from_row(session, &row, Scope::COLUMNS)?;
        let own_cells = &cells(&row)[Scope::COLUMNS + BackendInfo::COLUMNS.len()..];
        let settings = Settings::read(own_cells);
        let statements = settings
            .concerns()
            .filter_map(|issue| Some((issue, issue.statement(own_cells)?.to_owned())))
            .collect();
        Ok(Server { scope: Scope::from_row(&row)?, backend, settings, statements })
    });
    read.map_err(|error| not_connected(session.address(), &error))
}

/// Returns the guarantees of a server with these settings.
fn assess(
    settings: Settings,
    statements: &[(SettingsIssue, String)],
    pooled: bool,
    tenancy: Tenancy,
) -> Result<Guarantees, ConnectError> {
    let settings = settings.advisory(tenancy == Tenancy::Session).pinned(!pooled);
    let describe = |issue: SettingsIssue| match (issue, settings.major_version()) {
        (SettingsIssue::TooOld | SettingsIssue::Unmaintained, Some(major)) => {
            format!("this server's version is {major}: {}", issue.text())
        }
        _ => match statements.iter().find(|(fixed, _)| *fixed == issue) {
            Some((_, statement)) => format!("{}: {statement}", issue.text()),
            None => issue.text().to_owned(),
        },
    };

    if let Some(issue) = settings.concerns().find(|issue| issue.is_unsafe()) {
        let refuse = if issue == SettingsIssue::Standby {
            ConnectError::not_primary
        } else {
            ConnectError::Unsafe
        };
        return Err(refuse(describe(issue)));
    }

    let failover = match (settings.survives_failover(), settings.has_standbys()) {
        (true, _) => Failover::Keeps,
        (false, true) => Failover::MayLose,
        (false, false) => Failover::Impossible,
    };
    let fencing = if settings.is_durable() { Fencing::Durable } else { Fencing::LostWithData };
    // Advisory locks need the turnstile too. A waiting writer leaves the server's queue whenever it
    // repeats its statement, and the readers behind it then get in.
    let mut guarantees = Guarantees::new(fencing, tenancy, failover, Fairness::None)
        .with_sharing(Sharing::Turnstile);
    guarantees.findings = settings.concerns().map(describe).map(Finding::new).collect();
    Ok(guarantees)
}

#[cfg(test)]
mod tests {
    use tenure_dialects::sql::Cell;

    use super::*;

    /// The columns of the query that these tests vary.
    #[derive(Clone, Default)]
    struct Facts {
        version: i64,
        fsync: bool,
        full_page_writes: bool,
        synchronous_commit: String,
        synchronous_standbys: bool,
        standbys: i64,
        isolation: String,
        unlogged: bool,
        hides_crashes: bool,
    }

    fn assess(facts: &Facts, pooled: bool, tenancy: Tenancy) -> Result<Guarantees, ConnectError> {
        let flag = |value: bool| Cell::Integer(value.into());
        let row = [
            flag(false),
            Cell::Integer(facts.version),
            flag(facts.fsync),
            flag(facts.full_page_writes),
            Cell::Text(facts.synchronous_commit.as_bytes()),
            flag(facts.synchronous_standbys),
            Cell::Integer(facts.standbys),
            Cell::Text(facts.isolation.as_bytes()),
            flag(facts.unlogged),
            flag(facts.hides_crashes),
            Cell::Integer(1),
            flag(true),
            flag(false),
            flag(false),
            Cell::Null,
            Cell::Null,
        ];
        super::assess(Settings::read(&row).sees_notices(true), &[], pooled, tenancy)
    }

    fn good() -> Facts {
        Facts {
            version: 150_018,
            fsync: true,
            full_page_writes: true,
            synchronous_commit: "on".into(),
            isolation: "read committed".into(),
            ..Facts::default()
        }
    }

    fn lease(facts: &Facts) -> Guarantees {
        assess(facts, false, Tenancy::Term).unwrap()
    }

    fn only_finding(guarantees: &Guarantees) -> &str {
        let [finding] = guarantees.findings.as_slice() else { panic!("{guarantees:?}") };
        &finding.text
    }

    #[test]
    fn a_good_server_has_no_findings() {
        for tenancy in [Tenancy::Term, Tenancy::Session] {
            let guarantees = assess(&good(), false, tenancy).unwrap();
            assert_eq!(guarantees.fencing, Fencing::Durable);
            assert_eq!(guarantees.tenancy, tenancy);
            assert_eq!(guarantees.failover, Failover::Impossible);
            assert_eq!(guarantees.findings, []);
        }
    }

    #[test]
    fn crash_unsafe_settings_are_reported() {
        for (facts, word) in [
            (Facts { fsync: false, ..good() }, "fsync"),
            (Facts { full_page_writes: false, ..good() }, "full_page_writes"),
            (Facts { unlogged: true, ..good() }, "unlogged"),
            (Facts { hides_crashes: true, ..good() }, "tenure_v1_intact"),
        ] {
            let guarantees = lease(&facts);
            assert_eq!(guarantees.fencing, Fencing::LostWithData);
            assert!(only_finding(&guarantees).contains(word));
        }
        let off = Facts { synchronous_commit: "off".into(), ..good() };
        assert_eq!(lease(&off).fencing, Fencing::Durable, "our sessions set it");
        let pooled = assess(&off, true, Tenancy::Term).unwrap();
        assert_eq!(pooled.fencing, Fencing::LostWithData);
        assert!(pooled.findings[0].text.contains("synchronous_commit"));
    }

    #[test]
    fn failover_guarantee_depends_on_the_standbys() {
        assert_eq!(lease(&Facts { standbys: 1, ..good() }).failover, Failover::MayLose);
        let synchronous = Facts { standbys: 1, synchronous_standbys: true, ..good() };
        let guarantees = lease(&synchronous);
        assert_eq!(guarantees.failover, Failover::Keeps);
        assert!(only_finding(&guarantees).contains("promotes a synchronous standby"));
        for weaker in ["local", "remote_write"] {
            let facts = Facts { synchronous_commit: weaker.into(), ..synchronous.clone() };
            assert_eq!(lease(&facts).failover, Failover::MayLose, "{weaker}");
        }
        let session = assess(&synchronous, false, Tenancy::Session).unwrap();
        assert_eq!(session.failover, Failover::MayLose, "a standby knows no advisory locks");
    }

    #[test]
    fn old_versions_are_refused_or_reported() {
        let Err(ConnectError::Unsafe(text)) =
            assess(&Facts { version: 110_022, ..good() }, false, Tenancy::Term)
        else {
            panic!()
        };
        assert!(text.contains("version is 11"), "{text}");
        let old = lease(&Facts { version: 130_014, ..good() });
        assert!(only_finding(&old).contains("13"));
    }
}
