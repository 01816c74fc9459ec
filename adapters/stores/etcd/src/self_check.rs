//! The self-check: asks the cluster's members for their settings, and derives the store's
//! guarantees and findings.

use std::sync::Arc;

use futures_util::future::{join, join_all};
use tenure_dialects::etcd::settings::{Settings, SettingsIssue};
use tenure_store::{
    ConnectError, ErrorKind, Failover, Fairness, Fencing, Finding, Guarantees, Sharing, StoreError,
    Tenancy,
};
use tenure_support::{connecting, timeouts, tls};
use tokio::time::Instant;

use crate::{
    address::Address,
    attempts::transport::Transport,
    client::Client,
    connection::Connection,
    error::{CallError, with_port_hint},
    proto, settings,
};

/// Checks that the cluster accepts this client and judges every member in the URL. Returns the
/// guarantees and the scope.
pub(crate) async fn self_check(client: &Client) -> Result<(Guarantees, String), ConnectError> {
    let started = Instant::now();
    let limit = client.address().connect_timeout;
    let deadline = started + limit;
    let connection = match working_connection(client, deadline).await {
        Ok(connection) => connection,
        Err(error) => {
            return Err(ConnectError::Unreachable(diagnose(client.address(), error).await));
        }
    };

    // Read the settings of each member that the URL names, over a new connection.
    let members_deadline =
        Instant::now() + connecting::time_for_others(started, timeouts::DEFAULT / 4);
    let named = join_all(client.address().members().iter().map(|member| async move {
        let settings = match Connection::open(client.address(), member, members_deadline).await {
            Ok(connection) => settings::read(&connection, members_deadline).await,
            Err(_) => Settings::default(),
        };
        (member.to_string(), settings)
    }));
    // Behind a load balancer, the connection in use may lead elsewhere than the new ones.
    let (in_use, named) =
        join(settings::read(&connection, deadline.max(members_deadline)), named).await;
    let guarantees = judge(in_use, &named)?;

    // Pin the cluster's ID, so that a member that has not answered must confirm it later.
    let cluster = named.iter().fold(in_use, |all, (_, member)| all.merge(*member)).cluster();
    let Some(id) = cluster else {
        return Ok((guarantees, format!("the cluster at {}", client.address())));
    };
    client
        .connector()
        .pin(id, named.iter().map(|(_, member)| member.cluster().is_some()).collect());
    Ok((guarantees, format!("cluster {id:x} at {}", client.address())))
}

/// Returns a connection to a member through which the cluster answers a read.
async fn working_connection(
    client: &Client,
    deadline: Instant,
) -> Result<Arc<Connection>, StoreError> {
    let mut members = client.address().members().len();
    loop {
        let connection = client.connection(deadline).await?;
        members = members.saturating_sub(1);
        match check_read(&connection, deadline).await {
            Ok(()) => return Ok(connection),
            // The connection to a learner or an isolated member is marked as broken, so that the
            // next one is tried. Any other error is final.
            Err(error) if members == 0 || !connection.is_broken() => return Err(error),
            // The next member would have no time to answer, and the error would wrongly name it.
            Err(error) if Instant::now() >= deadline => return Err(error),
            Err(_) => {}
        }
    }
}

/// Returns the TLS failure behind `error`, if there is one: the gRPC transport reports a rejected
/// client certificate only as a closed connection.
async fn diagnose(address: &Address, error: StoreError) -> StoreError {
    let Some(tls) = address.tls.as_ref().filter(|_| error.kind() == ErrorKind::Unreachable) else {
        return error;
    };
    let settings = &tls.current().settings;
    let failures = join_all(address.members().iter().map(|member| async move {
        let uri = member.endpoint.uri();
        let server = (uri.host()?.trim_matches(['[', ']']), uri.port_u16()?);
        tls::diagnose(server, settings, "cacert=FILE").await
    }));
    failures.await.into_iter().flatten().next().unwrap_or(error)
}

/// Sends a read that a majority must confirm. A denied permission counts as success, because it
/// shows that the cluster answers this client.
async fn check_read(connection: &Connection, deadline: Instant) -> Result<(), StoreError> {
    let request = proto::RangeRequest {
        key: b"tenure:1:self-check".to_vec(),
        limit: 1,
        keys_only: true,
        ..proto::RangeRequest::default()
    };
    let read: Result<proto::RangeResponse, _> =
        connection.unary(proto::RANGE, request, deadline).await;
    match read {
        Ok(_) => Ok(()),
        Err(CallError::Transport(error)) => Err(with_port_hint(error)),
        Err(CallError::Server(error)) if error.status().is_denied() => Ok(()),
        Err(CallError::Server(error)) => Err(error.to_store_error(connection.member())),
    }
}

/// Judges the member of the connection in use together with those that the URL names.
fn judge(in_use: Settings, named: &[(String, Settings)]) -> Result<Guarantees, ConnectError> {
    let all = named.iter().fold(in_use, |all, (_, member)| all.merge(*member));
    if let Some(issue) = all.concerns().find(|issue| issue.is_unsafe()) {
        let names: Vec<_> = named.iter().map(|(name, _)| name.as_str()).collect();
        let refuse = if issue == SettingsIssue::OnlyLearners {
            ConnectError::not_primary
        } else {
            ConnectError::Unsafe
        };
        return Err(refuse(format!("{}: {}", names.join(","), issue.text())));
    }

    let has = |wanted: &[SettingsIssue]| all.concerns().any(|issue| wanted.contains(&issue));
    let unknown = has(&[SettingsIssue::StatusUnknown, SettingsIssue::VersionUnknown]);
    let fencing = if unknown || has(&[SettingsIssue::RevisionsMayGoBack]) {
        Fencing::LostWithData
    } else {
        Fencing::Durable
    };
    let failover = if all.voters() == Some(1) {
        Failover::Impossible
    } else if unknown || has(&[SettingsIssue::MembersUnknown, SettingsIssue::LeasesMayEndEarly]) {
        Failover::MayLose
    } else {
        Failover::Keeps
    };

    let mut findings: Vec<_> = named
        .iter()
        .flat_map(|(name, member)| {
            member.concerns().filter_map(move |issue| finding(name, member, issue))
        })
        .collect();
    match all.voters() {
        None => findings.push(SettingsIssue::MembersUnknown.text().into()),
        Some(voters @ 2..) if named.len() < 2 => findings.push(format!(
            "the address names 1 of {voters} members: when it fails, the others are not found; name \
             several, etcd://one,two,three"
        )),
        Some(_) => {}
    }

    let mut guarantees = Guarantees::new(fencing, Tenancy::Term, failover, Fairness::Fifo)
        .with_sharing(Sharing::Queued);
    guarantees.unique_tokens = true;
    guarantees.findings = findings.into_iter().map(Finding::new).collect();
    Ok(guarantees)
}

/// Describes an issue of one member, unless it is judged for the cluster as a whole.
fn finding(name: &str, member: &Settings, issue: SettingsIssue) -> Option<String> {
    let text = issue.text();
    Some(match (issue, member.version()) {
        (SettingsIssue::OnlyLearners | SettingsIssue::MembersUnknown, _) => return None,
        (SettingsIssue::StatusUnknown, _) => format!("{name} did not report its status: {text}"),
        (
            SettingsIssue::RevisionsMayGoBack | SettingsIssue::LeasesMayEndEarly,
            Some((major, minor, patch)),
        ) => {
            format!("{name} is etcd {major}.{minor}.{patch}: {text}")
        }
        _ => format!("{name}: {text}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assess(
        voters: Option<usize>,
        named: &[(String, Option<proto::StatusResponse>)],
    ) -> Result<Guarantees, ConnectError> {
        let read = |(name, status): &(String, Option<proto::StatusResponse>)| {
            let mut member = Settings::default();
            if let Some(status) = status {
                settings::note_status(&mut member, status);
                // A learner does not list the members.
                if let Some(voters) = voters.filter(|_| !status.is_learner) {
                    member.note_voters(voters);
                }
            }
            (name.clone(), member)
        };
        let named: Vec<_> = named.iter().map(read).collect();
        judge(named[0].1, &named)
    }

    #[test]
    fn a_status_for_root_only_keeps_guarantees_and_refusals() {
        let member = |cluster| {
            let mut member = Settings::default();
            let status = tenure_dialects::etcd::settings::Query::Status;
            member.note_error(status, 7, "etcdserver: permission denied");
            member.note_cluster(cluster);
            member.note_voters(3);
            member.note_alarms([]);
            ("one".to_owned(), member)
        };
        let guarantees = judge(member(7).1, &[member(7), member(7)]).unwrap();
        assert_eq!((guarantees.fencing, guarantees.failover), (Fencing::Durable, Failover::Keeps));
        assert!(guarantees.findings[0].text.contains("only to root"));
        let refused = judge(member(7).1, &[member(7), member(8)]);
        assert!(matches!(refused, Err(ConnectError::Unsafe(_))), "{refused:?}");
    }

    fn status(version: &str) -> proto::StatusResponse {
        proto::StatusResponse {
            header: Some(proto::ResponseHeader { cluster_id: 7, revision: 1 }),
            version: version.into(),
            leader: 1,
            ..proto::StatusResponse::default()
        }
    }

    fn named(
        statuses: impl IntoIterator<Item = proto::StatusResponse>,
    ) -> Vec<(String, Option<proto::StatusResponse>)> {
        ["one", "two", "three"]
            .into_iter()
            .zip(statuses)
            .map(|(name, status)| (name.to_owned(), Some(status)))
            .collect()
    }

    fn three(version: &str) -> Guarantees {
        let statuses = [(); 3].map(|()| status(version));
        assess(Some(3), &named(statuses)).unwrap()
    }

    #[test]
    fn a_good_cluster_has_no_findings() {
        let guarantees = three("3.6.5");
        assert_eq!(guarantees.fencing, Fencing::Durable);
        assert_eq!(guarantees.failover, Failover::Keeps);
        assert_eq!(guarantees.findings, []);
        let guarantees = assess(Some(1), &named([status("3.5.23")])).unwrap();
        assert_eq!(guarantees.fencing, Fencing::Durable);
        assert_eq!(guarantees.failover, Failover::Impossible);
        assert_eq!(guarantees.findings, []);
    }

    #[test]
    fn buggy_versions_weaken_guarantees() {
        for (version, fencing, failover) in [
            ("3.3.27", Fencing::LostWithData, Failover::MayLose),
            ("3.4.30", Fencing::LostWithData, Failover::MayLose),
            ("3.4.31", Fencing::LostWithData, Failover::Keeps),
            ("3.4.32", Fencing::Durable, Failover::Keeps),
            ("3.5.1", Fencing::LostWithData, Failover::MayLose),
            ("3.5.13", Fencing::LostWithData, Failover::Keeps),
            ("3.5.14-rc.1+git", Fencing::Durable, Failover::Keeps),
            ("3.6.0", Fencing::Durable, Failover::Keeps),
            ("4.0.0", Fencing::Durable, Failover::Keeps),
        ] {
            let guarantees = three(version);
            assert_eq!((guarantees.fencing, guarantees.failover), (fencing, failover), "{version}");
            let lower = fencing != Fencing::Durable || failover != Failover::Keeps;
            assert_eq!(!guarantees.findings.is_empty(), lower, "{version}");
        }
        let one_is_old = named([status("3.6.0"), status("3.4.23"), status("3.6.0")]);
        let guarantees = assess(Some(3), &one_is_old).unwrap();
        assert_eq!(guarantees.failover, Failover::MayLose);
        assert!(
            guarantees.findings.iter().all(|finding| finding.text.contains("two is etcd 3.4.23"))
        );
    }

    #[test]
    fn unknown_status_weakens_guarantees() {
        let mut members = named([(); 3].map(|()| status("3.6.5")));
        members[1].1 = None;
        let guarantees = assess(Some(3), &members).unwrap();
        assert_eq!(guarantees.fencing, Fencing::LostWithData);
        assert_eq!(guarantees.failover, Failover::MayLose);
        assert!(guarantees.findings[0].text.contains("two did not report"));

        let guarantees = assess(None, &named([status("3.6.5")])).unwrap();
        assert_eq!(guarantees.failover, Failover::MayLose);
        let guarantees = assess(Some(3), &named([status("who knows")])).unwrap();
        assert_eq!(guarantees.fencing, Fencing::LostWithData);
    }

    #[test]
    fn member_problems_are_reported() {
        let good = || status("3.6.5");
        for (member, word) in [
            (proto::StatusResponse { leader: 0, ..good() }, "knows no leader"),
            (proto::StatusResponse { is_learner: true, ..good() }, "is a learner"),
            (
                proto::StatusResponse {
                    errors: vec!["memberID:1 alarm:NOSPACE ".into()],
                    ..good()
                },
                "database is full",
            ),
        ] {
            let guarantees = assess(Some(2), &named([good(), member])).unwrap();
            let [finding] = &guarantees.findings[..] else { panic!("{guarantees:?}") };
            assert!(finding.text.contains(word), "{finding}");
        }
        let guarantees = assess(Some(3), &named([good()])).unwrap();
        assert!(guarantees.findings[0].text.contains("names 1 of 3"));
    }

    #[test]
    fn unsafe_clusters_are_refused() {
        let good = || status("3.6.5");
        let elsewhere = Some(proto::ResponseHeader { cluster_id: 8, revision: 1 });
        for (members, word) in [
            (
                vec![good(), proto::StatusResponse { header: elsewhere, ..good() }],
                "different clusters",
            ),
            (
                vec![proto::StatusResponse { errors: vec!["alarm:CORRUPT".into()], ..good() }],
                "members' data differ",
            ),
            (vec![proto::StatusResponse { is_learner: true, ..good() }], "all members named"),
        ] {
            let refused = assess(Some(1), &named(members));
            let Err(ConnectError::Unsafe(text)) = refused else { panic!("{refused:?}") };
            assert!(text.contains(word), "{text}");
        }
    }
}
