//! Tests the self-check of etcd on replies of its JSON gateway. A *concern* is an issue that the
//! self-check reports.

use alloc::{format, string::String, vec::Vec};

use super::{SettingsIssue::*, *};

/// A cluster ID. It is above `i64::MAX`, as half of all IDs are.
const CLUSTER: u64 = 14_841_639_068_965_178_418;

const OTHER_CLUSTER_ID: u64 = 7;

/// The error of etcd 3.6 and later, which has no `error` member.
const DENIED: &str = r#"{"code":7,"message":"etcdserver: permission denied"}"#;

const THREE_VOTERS: &str = r#""members":[{"ID":"1"},{"ID":"2"},{"ID":"3"},{"isLearner":true}]"#;

/// Returns a reply from `cluster`, with the JSON fields `members` after its header.
fn reply(cluster: u64, members: &str) -> String {
    format!(r#"{{"header":{{"cluster_id":"{cluster}","member_id":"1"}},{members}}}"#)
}

/// Returns a status reply that has a leader, followed by the JSON fields `more`.
fn status(version: &str, more: &str) -> String {
    reply(CLUSTER, &format!(r#""version":"{version}","leader":"10276657743932975437"{more}"#))
}

/// Returns the settings of a member that gives these replies to the queries for its status, the
/// members and the alarms, in that order.
fn member(replies: [&str; 3]) -> Settings {
    let mut settings = Settings::default();
    for (query, reply) in Query::ALL.into_iter().zip(replies) {
        if settings.needs(query) {
            settings.read(query, reply.as_bytes());
        }
    }
    settings
}

fn with_status(status: &str) -> Settings {
    member([status, &reply(CLUSTER, THREE_VOTERS), ""])
}

fn concerns(settings: Settings) -> Vec<SettingsIssue> {
    settings.concerns().collect()
}

#[test]
fn a_healthy_member_has_no_concerns() {
    let settings = with_status(&status("3.7.1", ""));
    assert_eq!(concerns(settings), []);
    assert_eq!(settings.cluster(), Some(CLUSTER));
    assert_eq!((settings.version(), settings.voters()), (Some((3, 7, 1)), Some(3)));
    assert!(!settings.needs(Query::Alarms));
}

#[test]
fn each_field_of_a_status_is_judged() {
    for (status, expected) in [
        (status("3.6.5", r#","errors":["memberID:1 alarm:CORRUPT "]"#), &[Corrupt][..]),
        (status("3.6.5", r#","errors":["memberID:1  alarm:NOSPACE"]"#), &[NoSpace]),
        (reply(CLUSTER, r#""version":"3.6.5""#), &[NoLeader]),
        (status("3.5.12", ""), &[RevisionsMayGoBack, LeasesMayEndEarly]),
        (status("3.4.31", ""), &[RevisionsMayGoBack]),
        (status("3.4.32", ""), &[]),
        (status("main", ""), &[VersionUnknown]),
    ] {
        assert_eq!(concerns(with_status(&status)), expected, "{status}");
    }
}

#[test]
fn alarms_and_clusters_are_checked_when_the_status_is_for_root() {
    let members = reply(CLUSTER, THREE_VOTERS);
    let corrupt = reply(CLUSTER, r#""alarms":[{"memberID":"2","alarm":"CORRUPT"}]"#);
    assert_eq!(concerns(member([DENIED, &members, &corrupt])), [Corrupt, StatusDenied]);

    let healthy = member([DENIED, &members, r#"{"header":{}}"#]);
    assert_eq!(concerns(healthy), [StatusDenied]);
    let other_cluster =
        member([DENIED, &reply(OTHER_CLUSTER_ID, THREE_VOTERS), r#"{"header":{}}"#]);
    assert_eq!(concerns(healthy.merge(other_cluster)), [DifferentClusters, StatusDenied]);

    assert_eq!(concerns(member([DENIED; 3])), [StatusDenied, AlarmsUnknown, MembersUnknown]);
}

#[test]
fn one_address_that_reaches_two_clusters_is_unsafe() {
    let settings = member([&status("3.6.5", ""), &reply(OTHER_CLUSTER_ID, THREE_VOTERS), ""]);
    assert_eq!(concerns(settings), [DifferentClusters]);
}

#[test]
fn a_learner_is_unsafe_only_without_a_voter() {
    let refused = r#"{"code":9,"message":"etcdserver: rpc not supported for learner"}"#;
    for status in [&status("3.6.5", r#","isLearner":true"#), DENIED] {
        let learner = member([status, refused, refused]);
        assert_eq!(learner.concerns().find(|issue| issue.is_unsafe()), Some(OnlyLearners));
        let both = learner.merge(with_status(&self::status("3.6.5", "")));
        assert!(both.concerns().any(|issue| issue == Learner));
        assert!(!both.concerns().any(SettingsIssue::is_unsafe));
    }
}

#[test]
fn a_member_that_reveals_nothing_is_a_warning() {
    for body in ["", "<html>", "{}", r#"{"message":"Forbidden"}"#] {
        let silent = member([body; 3]);
        assert_eq!(concerns(silent), [StatusUnknown, MembersUnknown], "{body}");
        let healthy = with_status(&status("3.6.5", ""));
        assert_eq!(concerns(silent.merge(healthy)), [StatusUnknown]);
        assert_eq!(concerns(healthy.merge(silent)), [StatusUnknown]);
    }
}

#[test]
fn a_truncated_reply_reveals_nothing() {
    let whole = status("3.6.5", r#","errors":["alarm:CORRUPT"]"#);
    for end in 0..whole.len() {
        assert_eq!(member([&whole[..end]; 3]), Settings::default());
    }
}
