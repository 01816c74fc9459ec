use tenure_store::{
    ConnectError, Failover, Fairness, Fencing, Finding, Guarantees, StoreError, Tenancy,
};
use tokio_postgres::{Error, Row};

use crate::{address::Address, failure::not_connected, pinning::is_pinned, session::Session};

/// What was found of a server.
#[derive(Debug)]
pub(crate) struct Checked {
    pub(crate) guarantees: Guarantees,
    /// A pooler hands out another session for each transaction.
    pub(crate) pooled: bool,
}

/// Asks the server what it is set up for.
pub(crate) async fn self_check(
    address: &Address,
    tenancy: Tenancy,
) -> Result<Checked, ConnectError> {
    let unreachable = |error: StoreError| ConnectError::Unreachable(error);
    let failed = |error: Error| unreachable(not_connected(address, &error));
    let session = Session::open(address, &[], ()).await.map_err(unreachable)?;
    let row = session.client().query_typed(QUESTIONS, &[]).await.map_err(failed)?;
    let facts = row.first().map(Facts::read).transpose().map_err(failed)?.unwrap_or_default();
    let pooled = !facts.standby && !is_pinned(&session).await.map_err(unreachable)?;
    let guarantees = assess(&facts, pooled, tenancy)?;
    Ok(Checked { guarantees, pooled })
}

const QUESTIONS: &str = "\
SELECT pg_is_in_recovery(), current_setting('server_version_num')::integer,
    current_setting('fsync') = 'on', current_setting('full_page_writes') = 'on',
    current_setting('synchronous_commit'), current_setting('synchronous_standby_names') <> '',
    (SELECT count(*) FROM pg_stat_replication)
        + (SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'physical'),
    current_setting('default_transaction_isolation'),
    EXISTS (SELECT FROM pg_class WHERE relpersistence <> 'p' AND oid IN (
        to_regclass('tenure_v1_lease'), to_regclass('tenure_v1_reserve'), to_regclass('tenure_v1_fence'))),
    EXISTS (SELECT FROM pg_class WHERE relpersistence = 'p' AND oid = to_regclass('tenure_v1_intact'))";

/// What the server says of itself.
#[derive(Clone, Debug, Default)]
struct Facts {
    standby: bool,
    version: i32,
    fsync: bool,
    full_page_writes: bool,
    synchronous_commit: String,
    synchronous_standbys: bool,
    standbys: i64,
    isolation: String,
    unlogged: bool,
    hides_crashes: bool,
}

impl Facts {
    fn read(row: &Row) -> Result<Self, Error> {
        Ok(Self {
            standby: row.try_get(0)?,
            version: row.try_get(1)?,
            fsync: row.try_get(2)?,
            full_page_writes: row.try_get(3)?,
            synchronous_commit: row.try_get(4)?,
            synchronous_standbys: row.try_get(5)?,
            standbys: row.try_get(6)?,
            isolation: row.try_get(7)?,
            unlogged: row.try_get(8)?,
            hides_crashes: row.try_get(9)?,
        })
    }

    fn findings(&self, pooled: bool, tenancy: Tenancy) -> Vec<Finding> {
        let major = self.version / 10_000;
        let promotes = "a failover keeps what was granted only if it promotes a synchronous standby, \
                        and a lease only if that one's clock is right: keep all clocks in step";
        [
            (!self.fsync, "fsync is off: a crash of the host may lose grants and their tokens; set it to on".to_owned()),
            (!self.full_page_writes, "full_page_writes is off: a crash of the host may tear a table of Tenure, and tokens go back; set it to on".to_owned()),
            (self.unlogged, "a table of Tenure is unlogged or temporary, so that a crash empties it, and tokens start again: ALTER TABLE ... SET LOGGED".to_owned()),
            (self.hides_crashes, "tenure_v1_intact is logged, so that a crash goes unnoticed, and tokens of advisory locks and transactions may repeat: ALTER TABLE tenure_v1_intact SET UNLOGGED".to_owned()),
            (pooled && self.synchronous_commit == "off", "synchronous_commit is off, and a pooler keeps us from setting it: a crash may lose the last grants and their tokens; set it to on, or connect to the server itself".to_owned()),
            (pooled && self.isolation != "read committed", format!("default_transaction_isolation is {}, and a pooler keeps us from setting it: two who want one lease refuse each other now and then (40001); set it to read committed, or connect to the server itself", self.isolation)),
            (pooled, "a pooler hands out another session for each transaction: statements are not prepared, and no wake-up arrives, so waiters poll; connect to the server itself".to_owned()),
            (self.synchronous_standbys && tenancy == Tenancy::Term, promotes.to_owned()),
            (major < 14, format!("version {major} is no longer maintained: use 14 or later")),
        ]
        .into_iter()
        .filter_map(|(is_so, text)| is_so.then(|| Finding::new(text)))
        .collect()
    }
}

/// What a lease is worth on such a server.
fn assess(facts: &Facts, pooled: bool, tenancy: Tenancy) -> Result<Guarantees, ConnectError> {
    if facts.standby {
        return Err(ConnectError::Unsafe(
            "this server is a standby and takes no locks: connect to its primary, for example with \
             every host in the address"
                .into(),
        ));
    }
    if facts.version < 120_000 {
        return Err(ConnectError::Unsafe(format!(
            "this server's version is {}: PostgreSQL 12 or later is needed",
            facts.version / 10_000
        )));
    }
    if pooled && tenancy == Tenancy::Session {
        return Err(ConnectError::Unsafe(
            "a pooler hands out another session for each transaction (PgBouncer's pool_mode \
             transaction or statement), so an advisory lock would be taken in one session and given \
             back in another: connect to the server itself, or use the lease table (postgres://)"
                .into(),
        ));
    }
    // Our own sessions do not leave it off, unless a pooler hands them on.
    let commits = !(pooled && facts.synchronous_commit == "off");
    let durable =
        facts.fsync && facts.full_page_writes && !facts.unlogged && !facts.hides_crashes && commits;
    let waits_for_standby = !matches!(facts.synchronous_commit.as_str(), "local" | "remote_write");
    let failover = match (facts.synchronous_standbys, facts.standbys) {
        (true, _) if tenancy == Tenancy::Term && waits_for_standby && commits => Failover::Keeps,
        (false, 0) => Failover::Impossible,
        (true | false, _) => Failover::MayLose,
    };
    let fencing = if durable { Fencing::Durable } else { Fencing::LostWithData };
    let mut guarantees = Guarantees::new(fencing, tenancy, failover, Fairness::None);
    guarantees.findings = facts.findings(pooled, tenancy);
    Ok(guarantees)
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn what_a_crash_loses_is_found() {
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
    fn what_a_failover_does_depends_on_the_standbys() {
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
    fn versions_have_a_floor() {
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
