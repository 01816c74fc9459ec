//! Turns a server's settings into guarantees, warnings or a refusal.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use tenure_dialects::redis::{ErrorReply, settings::SettingsIssue};
use tenure_store::{ConnectError, Failover, Fairness, Fencing, Finding, Guarantees, Tenancy};

use crate::{
    address::Address, connection::Connection, conversation::Route as _, failure::connect_error,
    server::Server, settings::Report,
};

/// Returns the guarantees of the connection's server, or refuses the server.
pub(crate) fn guarantees_of(connection: &Connection) -> Result<Guarantees, ConnectError> {
    let issue = connection.report.settings.refusal();
    let refuse = if issue == Some(SettingsIssue::Replica) {
        ConnectError::not_primary
    } else {
        ConnectError::Unsafe
    };
    let refusal = |text| refuse(format!("{}: {text}", connection.address()));
    judge(&connection.report).map_err(refusal)
}

/// Connects to a server and checks it.
pub(crate) async fn check(
    server: &Server,
    limit: Duration,
) -> Result<(Arc<Connection>, Guarantees), ConnectError> {
    let connection = server.get_within(limit).await.map_err(connect_error)?;
    let guarantees = guarantees_of(&connection)?;
    Ok((connection, guarantees))
}

/// Lowers `all` to the guarantees of the weakest of `nodes`. Replicas count, since they may take
/// over.
pub(crate) async fn check_cluster(
    nodes: &[Arc<Server>],
    limit: Duration,
    all: &mut Guarantees,
) -> Result<(), ConnectError> {
    if nodes.is_empty() {
        all.fencing = Fencing::LostWithData;
        let text = "CLUSTER SLOTS lists no nodes, so the others could not be checked: allow \
                    +cluster|slots if a crash must lose no grant";
        all.findings.push(Finding::new(text));
    }
    let checks = join_all(nodes.iter().map(|node| check(node, limit))).await;
    for (node, checked) in nodes.iter().zip(checks) {
        lower(all, node.address(), checked.map(|(_, guarantees)| guarantees))?;
    }
    Ok(())
}

/// Lowers `all` to the guarantees of the server at `address`, which `checked` holds. An unreachable
/// server weakens them and adds a finding. Any other error is returned.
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
        Err(error) => return Err(error),
    };

    all.fencing = all.fencing.min(guarantees.fencing);
    all.failover = all.failover.min(guarantees.failover);
    for mut finding in guarantees.findings {
        // The findings of a cluster's first node are not repeated for the others.
        if !all.findings.contains(&finding) {
            finding.text = format!("{address}: {finding}");
            all.findings.push(finding);
        }
    }
    Ok(())
}

/// Reports that a server behind Sentinels may fail over. A primary that was just promoted may show
/// neither replicas nor Sentinels yet.
pub(crate) fn allow_for_sentinels(guarantees: &mut Guarantees) {
    let warned = |issue: SettingsIssue| {
        guarantees.findings.iter().any(|finding| finding.text.starts_with(issue.text()))
    };
    if !warned(SettingsIssue::HasReplicas) && !warned(SettingsIssue::WatchedBySentinel) {
        guarantees.findings.push(Finding::new(SettingsIssue::WatchedBySentinel.text()));
    }
    guarantees.failover = Failover::MayLose;
}

/// Adds what endangers the chosen kind of tokens: a denied `TIME`, or a counter that may be lost.
pub(crate) fn check_tokens(report: &Report, has_clock_tokens: bool, guarantees: &mut Guarantees) {
    let keeps_counter =
        guarantees.fencing == Fencing::Durable && guarantees.failover != Failover::MayLose;
    if has_clock_tokens && report.denies_time {
        let refusal = ErrorReply::read(b"TENURETIME").advice().unwrap_or_default();
        guarantees.findings.push(Finding::refusing_acquires(refusal));
    } else if !has_clock_tokens && !keeps_counter {
        guarantees.findings.push(Finding::new(
            "with tokens=counter, tokens go back after a flush, crash or failover, and fences then \
             reject every new holder: remove the option once every column that keeps a token has \
             64 bits",
        ));
    }
}

/// Returns the guarantees, or the reason to refuse the server.
fn judge(report: &Report) -> Result<Guarantees, String> {
    let settings = report.settings;
    if let Some(issue) = settings.refusal() {
        return Err(report.describe(issue));
    }

    let fencing = if settings.is_durable() { Fencing::Durable } else { Fencing::LostWithData };
    let failover = if settings.may_fail_over() { Failover::MayLose } else { Failover::Impossible };
    let mut guarantees = Guarantees::new(fencing, Tenancy::Term, failover, Fairness::None);
    // A cluster has a counter in each hash slot, and a proxy one on each shard.
    guarantees.unique_tokens = settings.is_single_server();
    for issue in settings.concerns() {
        let finding =
            if issue.refuses_only_acquires() { Finding::refusing_acquires } else { Finding::new };
        guarantees.findings.push(finding(report.describe(issue)));
    }
    Ok(guarantees)
}

#[cfg(test)]
mod tests {
    use tenure_dialects::redis::{
        Layout,
        settings::{Query, Settings},
    };

    use super::*;

    const STANDALONE: Layout = Layout::Standalone;
    const GOOD: &str = "# Server\r\nredis_version:7.0.15\r\nmaxmemory_policy:noeviction\r\n\
                        role:master\r\nconnected_slaves:0\r\naof_enabled:1\r\ncluster_enabled:0\r\n";

    fn assess(
        info: Option<&str>,
        appendfsync: Option<&str>,
        sentinels: Option<i64>,
    ) -> Result<(Layout, Guarantees), ConnectError> {
        let mut settings = Settings::default();
        let info = info.unwrap_or_default();
        let sentinels = sentinels.map(|count| count.to_string()).unwrap_or_default();
        settings.read_text(Query::Info, info.as_bytes());
        settings.read_text(Query::AppendFsync, appendfsync.unwrap_or_default().as_bytes());
        settings.read_text(Query::Sentinels, sentinels.as_bytes());
        let guarantees = judge(&Report { settings, info: info.to_owned(), denies_time: false });
        Ok((settings.layout(), guarantees.map_err(ConnectError::Unsafe)?))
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
    fn weak_persistence_is_reported() {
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
    fn eviction_is_refused_or_reported() {
        for policy in ["allkeys-lru", "allkeys-lfu", "allkeys-random", "optimistic-volatile", "new"]
        {
            let info = GOOD.replace("noeviction", policy);
            let Err(ConnectError::Unsafe(text)) = assess(Some(&info), None, Some(0)) else {
                panic!()
            };
            assert!(text.contains(policy) && text.contains("noeviction"), "{text}");
        }
        for (limit, refuses) in [("0", false), ("8388608", true)] {
            let (_, guarantees) = with("noeviction", &format!("volatile-ttl\r\nmaxmemory:{limit}"));
            assert!(guarantees.findings[0].text.contains("volatile-ttl"));
            assert_eq!(guarantees.findings[0].refuses_acquires, refuses);
        }
    }

    #[test]
    fn a_failover_may_lose_a_lease() {
        let sentinels = |count| assess(Some(GOOD), Some("always"), count).unwrap();
        for ((layout, guarantees), word, expected_layout) in [
            (with("connected_slaves:0", "connected_slaves:2"), "connected_slaves is 2", STANDALONE),
            (with("connected_slaves:0", ""), "connected_slaves is ?", STANDALONE),
            (with("cluster_enabled:0", "cluster_enabled:1"), "RedLock", Layout::Cluster),
            (sentinels(Some(1)), "a Sentinel watches", STANDALONE),
            (sentinels(None), "allow +pubsub|numsub", STANDALONE),
        ] {
            assert_eq!((layout, guarantees.failover), (expected_layout, Failover::MayLose));
            let [finding] = guarantees.findings.as_slice() else { panic!("{guarantees:?}") };
            assert!(finding.text.contains(word), "{finding}");
        }
    }

    #[test]
    fn a_sentinel_is_refused() {
        let info = "redis_version:7.0.15\r\nredis_mode:sentinel\r\nsentinel_masters:1\r\n";
        let Err(ConnectError::Unsafe(text)) = assess(Some(info), None, Some(0)) else { panic!() };
        assert!(text.contains("redis+sentinel://"), "{text}");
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
    fn old_versions_are_reported() {
        assert!(with("7.0.15", "6.0.16").1.findings[0].text.contains("6.0.16"));
        for version in ["6.2.0", "7.0.15", "10.1", "unstable"] {
            assert_eq!(with("7.0.15", version).1.findings, [], "{version}");
        }
    }

    #[test]
    fn unreadable_settings_give_weakest_guarantees() {
        let (layout, guarantees) = assess(None, None, None).unwrap();
        assert_eq!((layout, guarantees.fencing), (Layout::Standalone, Fencing::LostWithData));
        assert_eq!(guarantees.failover, Failover::MayLose);
        assert_eq!(guarantees.findings.len(), 1);
    }
}
