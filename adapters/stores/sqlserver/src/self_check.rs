//! The self-check: it refuses an unsafe database, and derives the guarantees of any other.

use tenure_dialects::{
    sql::ErrorCode,
    sqlserver::{Facts, error, facts, mirroring},
};
use tenure_store::{
    ConnectError, ErrorKind, Failover, Fairness, Fencing, Finding, Guarantees, StoreError, Tenancy,
};
use tenure_support::sql::{Channel, run};

/// "Invalid object name."
const NO_TABLE: ErrorCode = ErrorCode::number(208);

// Major version numbers.
const SQL_SERVER_2016: i64 = 13;
const SQL_SERVER_2017: i64 = 14;

/// Reads the database's settings, and returns the guarantees that follow from them.
pub(crate) async fn self_check(
    channel: &mut impl Channel,
    tenancy: Tenancy,
) -> Result<Guarantees, ConnectError> {
    let facts = run(channel, facts()).await.map_err(ConnectError::Unreachable)?;
    let mut guarantees = assess(&facts, tenancy)?;

    // A database with another kind of replica has had its warnings about a failover.
    if guarantees.failover != Failover::Impossible {
        return Ok(guarantees);
    }

    if facts.clustered {
        add_cluster(&mut guarantees, &facts, tenancy);
    }

    let is_mirrored = run(channel, mirroring()).await.map_err(ConnectError::Unreachable)?;
    if let Some(finding) = mirror_finding(is_mirrored) {
        guarantees.failover = Failover::MayLose;
        guarantees.findings.push(finding);
    }
    Ok(guarantees)
}

/// Describes a failover cluster instance. Its nodes share their storage, so a failover is a restart
/// on another machine: it keeps what was on the disk, and ends every session.
fn add_cluster(guarantees: &mut Guarantees, facts: &Facts, tenancy: Tenancy) {
    let has_leases = tenancy == Tenancy::Term;
    let keeps_locks = has_leases && !facts.delayed;
    guarantees.failover = if keeps_locks { Failover::Keeps } else { Failover::MayLose };

    guarantees.findings.push(Finding::new(if has_leases {
        "this server is a failover cluster instance: after a failover another node's clock decides \
         when leases end, so keep their clocks in sync, and replicate their storage only \
         synchronously"
    } else {
        "this server is a failover cluster instance: a failover ends all application locks, \
         possibly before their holders notice, so protect writes with a fence"
    }));
}

/// Returns the warning for a database that is mirrored, or with `None` may be.
fn mirror_finding(is_mirrored: Option<bool>) -> Option<Finding> {
    match is_mirrored {
        Some(false) => None,
        Some(true) => Some(Finding::new(
            "this database is mirrored: asynchronous mirroring or forced service loses the last \
             grants and their tokens; use SAFETY FULL and keep the partners' clocks in sync",
        )),
        None => Some(Finding::new(
            "cannot tell whether this database is mirrored, so the weakest guarantee is assumed: \
             grant VIEW ANY DATABASE to this login to have it checked",
        )),
    }
}

/// Returns the guarantees of a database with these settings, or refuses it.
fn assess(facts: &Facts, tenancy: Tenancy) -> Result<Guarantees, ConnectError> {
    ensure_usable(facts, tenancy)?;
    let fencing = if facts.delayed { Fencing::LostWithData } else { Fencing::Durable };
    let replicated = facts.replicated || facts.cloud;
    let failover = if replicated { Failover::MayLose } else { Failover::Impossible };
    let mut guarantees = Guarantees::new(fencing, tenancy, failover, Fairness::None);
    guarantees.findings = findings(facts, tenancy);
    Ok(guarantees)
}

/// Fails if the database is unsafe for locks, or lacks the table that this kind of store needs.
fn ensure_usable(facts: &Facts, tenancy: Tenancy) -> Result<(), ConnectError> {
    let refused = |text: &str| Err(ConnectError::Unsafe(text.to_owned()));
    if facts.version < SQL_SERVER_2016 && !facts.cloud {
        return refused("this server is too old: SQL Server 2016 or later is required");
    }
    if facts.temporary {
        return refused(
            "tempdb is emptied by a restart, so tokens would start over: use another database",
        );
    }
    if !facts.writable {
        let text = "this database is read-only: connect to the primary replica";
        return Err(ConnectError::not_primary(text));
    }

    // `Tenancy::Term` means leases with a TTL. Session locks need only the table of token counters.
    // Each of the two flags says that its table exists and that the user has a permission on it.
    let has_table = if tenancy == Tenancy::Term { facts.leases } else { facts.counters };
    if !has_table {
        let error = StoreError::refused(error(NO_TABLE)).with_kind(ErrorKind::NotInitialised);
        return Err(ConnectError::Unreachable(error));
    }
    Ok(())
}

/// Returns a warning for each setting that weakens the guarantees, and for an outdated server.
fn findings(facts: &Facts, tenancy: Tenancy) -> Vec<Finding> {
    let in_availability_group = facts.replicated && !facts.cloud;
    let mut findings = Vec::new();
    if facts.delayed {
        findings.push(Finding::new(
            "DELAYED_DURABILITY is FORCED: a crash may lose the last grants and their tokens; set \
             it to ALLOWED or DISABLED",
        ));
    }
    if in_availability_group {
        findings.push(Finding::new(
            "this database is in an availability group whose commit mode was not checked: a \
             failover to an asynchronous replica loses the last grants and their tokens; use \
             synchronous commit, and no forced failover",
        ));
    }
    if facts.cloud {
        findings.push(Finding::new(
            "this service's replication settings were not checked, so the weakest guarantee is \
             reported: a failover to another region loses the last grants and their tokens",
        ));
    }
    if (in_availability_group || facts.cloud) && tenancy == Tenancy::Term {
        findings.push(Finding::new(
            "after a failover another server's clock decides when leases end: keep their clocks \
             in sync",
        ));
    }
    if facts.version < SQL_SERVER_2017 && !facts.cloud {
        findings.push(Finding::new("SQL Server 2016 is no longer maintained: use 2019 or later"));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: Facts = Facts {
        version: 16,
        cloud: false,
        writable: true,
        delayed: false,
        replicated: false,
        clustered: false,
        temporary: false,
        leases: true,
        counters: true,
    };

    #[test]
    fn a_good_database_has_no_findings() {
        for tenancy in [Tenancy::Term, Tenancy::Session] {
            let expected =
                Guarantees::new(Fencing::Durable, tenancy, Failover::Impossible, Fairness::None);
            assert_eq!(assess(&GOOD, tenancy).unwrap(), expected);
        }
    }

    #[test]
    fn crash_and_failover_risks_are_reported() {
        // Checks that the first finding contains `word`, and returns the resulting guarantees.
        let assert_finding = |facts, word| {
            let guarantees = assess(&facts, Tenancy::Term).unwrap();
            let finding = guarantees.findings.first().unwrap();
            assert!(finding.text.contains(word), "{finding}");
            (guarantees.fencing, guarantees.failover)
        };
        let delayed = assert_finding(Facts { delayed: true, ..GOOD }, "DELAYED_DURABILITY");
        assert_eq!(delayed, (Fencing::LostWithData, Failover::Impossible));
        let group = assert_finding(Facts { replicated: true, ..GOOD }, "availability group");
        assert_eq!(group, (Fencing::Durable, Failover::MayLose));
        let cloud = assert_finding(Facts { cloud: true, version: 12, ..GOOD }, "service");
        assert_eq!(cloud, (Fencing::Durable, Failover::MayLose));
        assert_finding(Facts { version: 13, ..GOOD }, "no longer maintained");
    }

    #[test]
    fn a_cluster_keeps_only_the_leases_that_are_on_its_disk() {
        let facts = Facts { delayed: true, ..GOOD };
        let mut guarantees = assess(&facts, Tenancy::Term).unwrap();
        add_cluster(&mut guarantees, &facts, Tenancy::Term);
        assert_eq!(guarantees.failover, Failover::MayLose);
    }

    #[test]
    fn unsuitable_databases_are_refused() {
        for (facts, word) in [
            (Facts { version: 12, ..GOOD }, "2016"),
            (Facts { temporary: true, ..GOOD }, "tempdb"),
            (Facts { writable: false, ..GOOD }, "read-only"),
        ] {
            let text = assess(&facts, Tenancy::Session).unwrap_err().to_string();
            assert!(text.contains(word), "{text}");
        }
    }

    #[test]
    fn a_store_needs_access_only_to_its_own_table() {
        let [no_leases, no_counters] =
            [Facts { leases: false, ..GOOD }, Facts { counters: false, ..GOOD }];
        assess(&no_counters, Tenancy::Term).unwrap();
        assess(&no_leases, Tenancy::Session).unwrap();
        for refused in [assess(&no_leases, Tenancy::Term), assess(&no_counters, Tenancy::Session)] {
            let text = refused.unwrap_err().to_string();
            assert!(
                text.contains("no permission") && text.contains("`tenure store init URL`"),
                "{text}"
            );
        }
    }
}
