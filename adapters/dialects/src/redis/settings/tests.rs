use alloc::{format, string::String, vec::Vec};

use proptest::prelude::*;

use super::{super::resp, *};

/// The reply to `INFO` from a server with safe settings.
const GOOD: &str = "# Server\r\nredis_version:7.0.15\r\nmaxmemory:0\r\n\
                    maxmemory_policy:noeviction\r\n\
                    role:master\r\nconnected_slaves:0\r\naof_enabled:1\r\ncluster_enabled:0\r\n";

fn decode(reply: &str) -> Value<'_> {
    resp::decode(reply.as_bytes()).unwrap().unwrap().0
}

fn read(settings: &mut Settings, query: Query, reply: &str) -> Result<(), DialectError> {
    settings.read(query, decode(reply))
}

/// Returns the settings of a server that replies `info` to `INFO`, and safely to the other queries.
/// It reads the replies as RESP2, RESP3, REST and plain text, and checks that all agree.
fn settings_of(info: &str) -> Settings {
    let [mut resp2, mut resp3, mut rest, mut text] = [Settings::default(); 4];
    read(&mut resp2, Query::Info, &format!("${}\r\n{info}\r\n", info.len())).unwrap();
    read(&mut resp2, Query::AppendFsync, "*2\r\n+appendfsync\r\n$6\r\nalways\r\n").unwrap();
    read(&mut resp2, Query::Sentinels, "*2\r\n+__sentinel__:hello\r\n:0\r\n").unwrap();

    let verbatim = format!("txt:{info}");
    read(&mut resp3, Query::Info, &format!("={}\r\n{verbatim}\r\n", verbatim.len())).unwrap();
    read(&mut resp3, Query::AppendFsync, "%1\r\n+appendfsync\r\n$6\r\nalways\r\n").unwrap();
    read(&mut resp3, Query::Sentinels, "*2\r\n+__sentinel__:hello\r\n:0\r\n").unwrap();

    rest.read_rest(Query::Info, format!(r#"{{"result":{info:?}}}"#).as_bytes()).unwrap();
    rest.read_rest(Query::AppendFsync, br#"{"result":["appendfsync","always"]}"#).unwrap();
    rest.read_rest(Query::Sentinels, br#"{"result":["__sentinel__:hello",0]}"#).unwrap();

    text.read_text(Query::Info, info.as_bytes());
    text.read_text(Query::AppendFsync, b"always");
    text.read_text(Query::Sentinels, b"0");

    assert_eq!([resp2, resp3, rest], [text; 3], "{info}");
    text
}

fn concerns(settings: Settings) -> Vec<SettingsIssue> {
    settings.concerns().collect()
}

#[test]
fn each_unsafe_or_weak_setting_is_reported() {
    let good = settings_of(GOOD);
    assert_eq!((concerns(good), good.is_durable(), good.may_fail_over()), ([].into(), true, false));

    // Each case replaces `from` with `to` in the safe reply, which must cause exactly `issue`.
    for (from, to, issue, refused) in [
        ("role:master", "role:slave", SettingsIssue::Replica, true),
        ("role:master", "redis_mode:sentinel", SettingsIssue::Sentinel, true),
        ("noeviction", "eviction", SettingsIssue::UnknownEviction, true),
        ("maxmemory_policy:noeviction", "", SettingsIssue::EvictionHidden, false),
        ("noeviction", "", SettingsIssue::EvictionHidden, false),
        ("aof_enabled:1", "aof_enabled:0", SettingsIssue::NoAppendOnlyFile, false),
        ("aof_enabled:1", "", SettingsIssue::PersistenceHidden, false),
        ("7.0.15", "6.0.16", SettingsIssue::OldVersion, false),
        ("cluster_enabled:0", "cluster_enabled:1\r\nrole:slave", SettingsIssue::Cluster, false),
        ("connected_slaves:0", "connected_slaves:10", SettingsIssue::HasReplicas, false),
        ("connected_slaves:0", "", SettingsIssue::ReplicasHidden, false),
    ] {
        assert_eq!(concerns(settings_of(&GOOD.replace(from, to))), [issue], "{from} -> {to}");
        assert_eq!(issue.is_unsafe(), refused, "{issue:?}");
    }
    assert!(!settings_of(&GOOD.replace("noeviction", "")).is_durable());
}

#[test]
fn a_policy_that_may_evict_the_counter_is_refused() {
    for (policy, refused) in [
        ("allkeys-lru", true),
        ("allkeys-random", true),
        ("optimistic-volatile", true),
        ("volatile-lru", false),
        ("volatile-ttl", false),
    ] {
        let settings = settings_of(&GOOD.replace("noeviction", policy));
        let [issue] = concerns(settings)[..] else { panic!("{policy}") };
        assert_eq!((issue.is_unsafe(), settings.is_durable()), (refused, !refused), "{policy}");
        assert!(issue.text().contains(policy) && issue.text().contains("noeviction"));
    }
}

#[test]
fn a_volatile_policy_with_a_memory_limit_refuses_only_acquires() {
    for limit in ["maxmemory:8388608", ""] {
        let info = GOOD.replace("maxmemory:0", limit);
        assert_eq!(concerns(settings_of(&info)), []);

        let settings = settings_of(&info.replace("noeviction", "volatile-lru"));
        let [issue] = concerns(settings)[..] else { panic!("{limit}") };
        assert!(issue.is_unsafe() && issue.text().contains("allow_eviction=true"));
        assert_eq!((settings.refusal(), settings.refusal_of_acquires()), (None, Some(issue)));

        let allowed = settings.allowing_eviction(true);
        assert!(matches!(concerns(allowed)[..], [SettingsIssue::EvictsLocks(_)]));
        assert_eq!(allowed.refusal_of_acquires(), None);

        let any_key = settings_of(&info.replace("noeviction", "allkeys-lru"));
        assert!(any_key.allowing_eviction(true).refusal().is_some());
    }
}

#[test]
fn config_get_reveals_the_policy_where_info_does_not() {
    for body in [
        r#"{"result":["maxmemory-policy","allkeys-lfu"]}"#,
        r#"{"result":{"maxmemory-policy":"allkeys-lfu"}}"#,
    ] {
        for mut settings in [Settings::default(), settings_of(GOOD)] {
            settings.read_rest(Query::EvictionPolicy, body.as_bytes()).unwrap();
            settings.read_text(Query::EvictionPolicy, b"noeviction");
            assert!(matches!(settings.concerns().next(), Some(SettingsIssue::EvictsCounter(_))));
        }
    }
}

#[test]
fn a_valkey_sentinel_is_refused() {
    // From the reply of `valkey-server --sentinel`, version 9.
    let info = "# Server\r\nredis_version:7.2.4\r\nserver_name:valkey\r\n\
                valkey_release_stage:ga\r\nserver_mode:sentinel\r\n\r\n\
                # Sentinel\r\nsentinel_masters:0\r\n";
    assert_eq!(concerns(settings_of(info)), [SettingsIssue::Sentinel]);
}

#[test]
fn hidden_settings_are_a_warning() {
    let mut settings = Settings::default();

    // The server refuses every query, or gives an empty reply.
    for &query in QUERIES {
        for reply in ["-NOPERM no\r\n", "-ERR unknown command\r\n", "*0\r\n", "$-1\r\n"] {
            read(&mut settings, query, reply).unwrap();
        }
        for body in [r#"{"error":"ERR not available"}"#, r#"{"result":null}"#, r#"{"result":[]}"#] {
            settings.read_rest(query, body.as_bytes()).unwrap();
        }
    }
    assert_eq!(concerns(settings), [SettingsIssue::InfoHidden]);
    assert!(
        !SettingsIssue::InfoHidden.is_unsafe()
            && !settings.is_durable()
            && settings.may_fail_over()
    );

    // Each reply that the server then gives replaces a warning with more specific ones.
    settings.read_text(Query::Info, GOOD.as_bytes());
    assert_eq!(concerns(settings), [SettingsIssue::SyncHidden, SettingsIssue::SentinelsHidden]);
    settings.read_text(Query::AppendFsync, b"everysec");
    read(&mut settings, Query::Sentinels, "*2\r\n+__sentinel__:hello\r\n:3\r\n").unwrap();
    assert_eq!(concerns(settings), [SettingsIssue::DelayedSync, SettingsIssue::WatchedBySentinel]);
}

#[test]
fn a_temporary_error_is_not_a_hidden_setting() {
    let mut settings = Settings::default();
    for line in ["BUSY Redis is busy", "LOADING data", "NOAUTH required", "WRONGPASS invalid"] {
        let error = Err(DialectError::Answered(ErrorReply::read(line.as_bytes())));
        assert_eq!(read(&mut settings, Query::Info, &format!("-{line}\r\n")), error);
        let body = format!(r#"{{"error":"{line}"}}"#);
        assert_eq!(settings.read_rest(Query::Info, body.as_bytes()), error);
    }
    for body in [&b"<html>502</html>"[..], b"", b"{}"] {
        assert_eq!(settings.read_rest(Query::Info, body), Err(DialectError::Garbled));
    }
}

#[test]
fn the_rest_body_is_the_same_command() {
    for query in QUERIES {
        let words: Vec<String> = query.args().iter().map(|word| format!("{word:?}")).collect();
        assert_eq!(query.rest_body(), format!("[{}]", words.join(",")));
    }
}

proptest! {
    #[test]
    fn no_reply_is_taken_for_a_safe_server(bytes: Vec<u8>) {
        let mut settings = Settings::default();
        for &query in QUERIES {
            settings.read_text(query, &bytes);
            let _ = settings.read_rest(query, &bytes);
        }
        prop_assert!(settings.concerns().next().is_some());
    }
}

#[test]
fn a_product_is_known_by_the_field_for_its_own_version() {
    for (field, expected) in [
        ("garnet_version", &[SettingsIssue::Garnet][..]),
        ("dragonfly_version", &[SettingsIssue::Dragonfly]),
        ("valkey_version", &[]),
        ("upstash_version", &[]),
        ("executable:/opt/garnet_version", &[]),
    ] {
        assert_eq!(concerns(settings_of(&format!("{GOOD}{field}:2.1.4\r\n"))), expected, "{field}");

        let mut without_info = Settings::default();
        without_info.read_hello(field.as_bytes(), b"2.1.4");
        let mut shown = concerns(without_info);
        shown.retain(|issue| *issue != SettingsIssue::InfoHidden);
        assert_eq!(shown, expected, "{field}");
    }
    assert!(SettingsIssue::Garnet.is_unsafe() && !SettingsIssue::Dragonfly.is_unsafe());
}

#[test]
fn kvrocks_is_not_taken_for_an_old_redis() {
    let info =
        GOOD.replace("redis_version:7.0.15", "kvrocks_version:2.14.0\r\nredis_version:4.0.0");
    assert_eq!(concerns(settings_of(&info)), []);
}
