use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use tenure_dialects::redis::{
    Layout, Script,
    settings::{Concern, Settings},
};
use tenure_store::{ConnectError, Failover, Fairness, Fencing, Finding, Guarantees, Tenancy};
use tokio::time::timeout;

use crate::{
    address::Address,
    failure::{no_answer, trouble_at},
    link::{Connection, Link},
    settings,
};

/// How long the other nodes of a cluster have, so that one that is gone does not keep anybody from connecting.
const SHORT_PATIENCE: Duration = Duration::from_secs(2);

/// Asks the server what it is set up for, and leaves `scripts` with it on the way. The last is its name for
/// itself, which no other has, if we may know.
pub(crate) async fn self_check(
    connection: &Connection,
    scripts: &[Script],
) -> Result<(Layout, Guarantees, Option<String>), ConnectError> {
    let mut questions = settings::queries();
    for script in scripts {
        questions.cmd("SCRIPT").arg("LOAD").arg(script.source);
    }
    let answers = connection.ask_all(&questions).await.map_err(ConnectError::Unreachable)?;
    let (settings, info) = settings::read(&answers)
        .map_err(|trouble| ConnectError::Unreachable(trouble_at(connection.address(), trouble)))?;
    let (layout, guarantees) = judge(settings, info)?;
    let run_id = field(info, "run_id").map(str::to_owned);
    Ok((layout, guarantees, run_id))
}

/// Connects to a server and checks it.
pub(crate) async fn check(
    link: &Link,
    scripts: &[Script],
    patience: Duration,
) -> Result<(Layout, Guarantees, Option<String>), ConnectError> {
    let checked = timeout(patience, async {
        let connection =
            link.connection(Some(patience)).await.map_err(ConnectError::Unreachable)?;
        self_check(&connection, scripts).await
    });
    checked
        .await
        .unwrap_or_else(|_| Err(ConnectError::Unreachable(no_answer(link.address(), patience))))
}

/// Lowers `all`, which one node of a cluster is worth, to what every one of `nodes` is worth. Replicas count:
/// they may take over.
pub(crate) async fn check_cluster(
    nodes: &[Arc<Link>],
    scripts: &[Script],
    all: &mut Guarantees,
) -> Result<(), ConnectError> {
    if nodes.is_empty() {
        all.fencing = Fencing::LostWithData;
        let text = "CLUSTER SLOTS tells of no nodes, so the others could not be checked: allow \
                    +cluster|slots if tokens must never go back";
        all.findings.push(Finding::new(text));
    }
    let checks = join_all(nodes.iter().map(|node| check(node, scripts, SHORT_PATIENCE))).await;
    for (node, checked) in nodes.iter().zip(checks) {
        lower(all, node.address(), checked.map(|(_, guarantees, _)| guarantees))?;
    }
    Ok(())
}

/// Lowers `all` to what the server at `address` is worth, if it is worth less.
pub(crate) fn lower(
    all: &mut Guarantees,
    address: &Address,
    checked: Result<Guarantees, ConnectError>,
) -> Result<(), ConnectError> {
    let guarantees = match checked {
        Ok(guarantees) => guarantees,
        Err(ConnectError::Unreachable(error)) => {
            all.fencing = Fencing::LostWithData;
            all.failover = Failover::MayLose;
            let text = format!("{error}: could not be checked; connect again when it answers");
            all.findings.push(Finding::new(text));
            return Ok(());
        }
        Err(ConnectError::Unsafe(text)) => {
            return Err(ConnectError::Unsafe(format!("{address}: {text}")));
        }
        Err(error) => return Err(error),
    };
    all.fencing = all.fencing.min(guarantees.fencing);
    all.failover = all.failover.min(guarantees.failover);
    for finding in guarantees.findings {
        // What the first node of a cluster said is not repeated for each.
        if !all.findings.contains(&finding) {
            all.findings.push(Finding::new(format!("{address}: {finding}")));
        }
    }
    Ok(())
}

/// Turns the dialect's verdict into a refusal or into guarantees.
fn judge(settings: Settings, info: &str) -> Result<(Layout, Guarantees), ConnectError> {
    if let Some(concern) = settings.concerns().find(|concern| concern.is_unsafe()) {
        return Err(ConnectError::Unsafe(describe(concern, info)));
    }
    let fencing = if settings.is_durable() { Fencing::Durable } else { Fencing::LostWithData };
    let failover = if settings.may_fail_over() { Failover::MayLose } else { Failover::Impossible };
    let mut guarantees = Guarantees::new(fencing, Tenancy::Term, failover, Fairness::None);
    guarantees.findings =
        settings.concerns().map(|concern| Finding::new(describe(concern, info))).collect();
    Ok((settings.layout(), guarantees))
}

/// Adds the server's own values to the text of a concern.
fn describe(concern: Concern, info: &str) -> String {
    let (text, value) = (concern.text(), |name| field(info, name).unwrap_or("?").escape_debug());
    #[expect(clippy::wildcard_enum_match_arm, reason = "most concerns need no value")]
    let name = match concern {
        Concern::Replica => {
            return format!("{text}, {}:{}", value("master_host"), value("master_port"));
        }
        Concern::HasReplicas | Concern::ReplicasHidden => "connected_slaves",
        Concern::UnknownEviction => "maxmemory_policy",
        Concern::OldVersion => "redis_version",
        _ => return text.to_owned(),
    };
    format!("{text} ({name} is {})", value(name))
}

fn field<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).map(str::trim)
}

#[cfg(test)]
mod tests {
    use tenure_dialects::redis::settings::Query;

    use super::*;

    const STANDALONE: Layout = Layout::Standalone;
    const GOOD: &str = "# Server\r\nredis_version:7.0.15\r\nmaxmemory_policy:noeviction\r\n\
                        role:master\r\nconnected_slaves:0\r\naof_enabled:1\r\ncluster_enabled:0\r\n";

    fn assess(
        info: Option<&str>,
        appendfsync: Option<&str>,
        sentinels: Option<i64>,
    ) -> Result<(Layout, Guarantees), ConnectError> {
        let (mut settings, info) = (Settings::default(), info.unwrap_or_default());
        let sentinels = sentinels.map(|count| count.to_string()).unwrap_or_default();
        settings.read_text(Query::Info, info.as_bytes());
        settings.read_text(Query::AppendFsync, appendfsync.unwrap_or_default().as_bytes());
        settings.read_text(Query::Sentinels, sentinels.as_bytes());
        judge(settings, info)
    }

    fn with(from: &str, to: &str) -> (Layout, Guarantees) {
        assess(Some(&GOOD.replace(from, to)), Some("always"), Some(0)).unwrap()
    }

    #[test]
    fn a_good_server_has_no_findings() {
        let (layout, guarantees) = assess(Some(GOOD), Some("always"), Some(0)).unwrap();
        assert_eq!(layout, Layout::Standalone);
        assert_eq!(guarantees.fencing, Fencing::Durable);
        assert_eq!(guarantees.failover, Failover::Impossible);
        assert_eq!(guarantees.findings, []);
    }

    #[test]
    fn what_a_crash_loses_is_found() {
        for (aof, appendfsync, word) in [
            ("aof_enabled:1", Some("everysec"), "last second"),
            ("aof_enabled:1", Some("no"), "last second"),
            ("aof_enabled:1", None, "CONFIG GET was refused"),
            ("aof_enabled:0", Some("always"), "no append-only file"),
        ] {
            let info = GOOD.replace("aof_enabled:1", aof);
            let (_, guarantees) = assess(Some(&info), appendfsync, Some(0)).unwrap();
            assert_eq!(guarantees.fencing, Fencing::LostWithData);
            let [finding] = guarantees.findings.as_slice() else { panic!("{guarantees:?}") };
            assert!(finding.text.contains(word), "{finding}");
        }
    }

    #[test]
    fn eviction_is_refused_or_found() {
        for policy in ["allkeys-lru", "allkeys-lfu", "allkeys-random", "optimistic-volatile", "new"]
        {
            let info = GOOD.replace("noeviction", policy);
            let Err(ConnectError::Unsafe(text)) = assess(Some(&info), None, Some(0)) else {
                panic!()
            };
            assert!(text.contains(policy) && text.contains("noeviction"), "{text}");
        }
        let (_, guarantees) = with("noeviction", "volatile-ttl");
        assert!(guarantees.findings[0].text.contains("volatile-ttl"));
    }

    #[test]
    fn a_failover_may_lose_a_lease() {
        let sentinels = |count| assess(Some(GOOD), Some("always"), count).unwrap();
        for ((layout, guarantees), word, is) in [
            (with("connected_slaves:0", "connected_slaves:2"), "connected_slaves is 2", STANDALONE),
            (with("connected_slaves:0", ""), "connected_slaves is ?", STANDALONE),
            (with("cluster_enabled:0", "cluster_enabled:1"), "RedLock", Layout::Cluster),
            (sentinels(Some(1)), "a Sentinel watches", STANDALONE),
            (sentinels(None), "allow +pubsub|numsub", STANDALONE),
        ] {
            assert_eq!((layout, guarantees.failover), (is, Failover::MayLose));
            let [finding] = guarantees.findings.as_slice() else { panic!("{guarantees:?}") };
            assert!(finding.text.contains(word), "{finding}");
        }
    }

    #[test]
    fn a_sentinel_is_refused() {
        let info = "redis_version:7.0.15\r\nredis_mode:sentinel\r\nsentinel_masters:1\r\n";
        let Err(ConnectError::Unsafe(text)) = assess(Some(info), None, Some(0)) else { panic!() };
        assert!(text.contains("get-master-addr-by-name"), "{text}");
    }

    #[test]
    fn a_replica_is_refused_unless_it_is_in_a_cluster() {
        let info =
            GOOD.replace("role:master", "role:slave\r\nmaster_host:10.0.0.7\r\nmaster_port:6380");
        let Err(ConnectError::Unsafe(text)) = assess(Some(&info), None, Some(0)) else { panic!() };
        assert!(text.contains("10.0.0.7:6380"), "{text}");
        let in_a_cluster = info.replace("cluster_enabled:0", "cluster_enabled:1");
        assert!(assess(Some(&in_a_cluster), None, Some(0)).is_ok());
    }

    #[test]
    fn old_versions_are_found() {
        assert!(with("7.0.15", "6.0.16").1.findings[0].text.contains("6.0.16"));
        for version in ["6.2.0", "7.0.15", "10.1", "unstable"] {
            assert_eq!(with("7.0.15", version).1.findings, [], "{version}");
        }
    }

    #[test]
    fn nothing_is_claimed_of_a_server_that_may_not_be_asked() {
        let (layout, guarantees) = assess(None, None, None).unwrap();
        assert_eq!((layout, guarantees.fencing), (Layout::Standalone, Fencing::LostWithData));
        assert_eq!(guarantees.failover, Failover::MayLose);
        assert_eq!(guarantees.findings.len(), 1);
    }
}
