//! Tests of connecting, and of the errors and special responses of the services.
//!
//! `scripted` starts a fake server that gives the listed responses in order. Each response is a
//! pair: the status line with any headers, and the body.

use std::{sync::mpsc, time::Duration};

use tenure_core::Failure;
use tenure_cosmos::{RecordStore, init};
use tenure_store::{ConnectError, ErrorKind, Failover, Fencing, Inspection, Store as _};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
};

use crate::{asking::*, service::TestCollection};

#[tokio::test]
async fn missing_container_or_table_error_suggests_init() {
    for collection in [TestCollection::missing_container(), TestCollection::missing_table()] {
        let Err(ConnectError::Unreachable(error)) = RecordStore::connect(&collection.url()).await
        else {
            panic!()
        };
        assert!(error.to_string().contains("tenure store init"), "{error}");
        assert_eq!(error.kind(), ErrorKind::NotInitialised);
        for _ in 0..2 {
            init(&collection.url()).await.unwrap();
        }
        let store = collection.store().await;
        assert_eq!(store.guarantees().fencing, Fencing::LostWithData);
        assert!(!format!("{store:?}").contains("Eby8"), "{store:?}");
    }
}

#[tokio::test]
async fn a_wrong_key_is_refused_and_never_shown() {
    // The Cosmos DB emulator accepts any key, so only the table service is tested.
    let collection = TestCollection::missing_table();
    let url = collection.url().replace("Eby8", "secr");
    for error in [RecordStore::connect(&url).await.err(), init(&url).await.err()] {
        let Some(ConnectError::Unreachable(error)) = error else { panic!("{error:?}") };
        assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
        let text = format!("{error} {error:?}");
        assert!(text.contains("rejected the credentials") && !text.contains("secr"), "{text}");
        assert!(text.contains("Server failed to authenticate"), "{text}");
        assert_eq!(error.kind(), ErrorKind::Authentication);
    }
}

#[tokio::test]
async fn an_account_with_several_regions_for_writes_is_refused() {
    let several = r#"{"enableMultipleWriteLocations":true}"#;
    let port = scripted(vec![("404 Not Found", "{}"), ("200 OK", several), ("200 OK", "{}")]).await;
    let url = format!("cosmos+http://:a2V5@127.0.0.1:{port}/d/c");
    let Err(ConnectError::Unsafe(text)) = RecordStore::connect(&url).await else { panic!() };
    assert!(text.contains("several regions"), "{text}");
}

/// The responses of a well-configured account to the self-check: for a missing item, for the
/// account's properties, and for the container's properties.
const GOOD: [(&str, &str); 3] = [
    ("404 Not Found\r\nx-ms-gatewayversion: 2.0.0", "{}"),
    ("200 OK", r#"{"enableMultipleWriteLocations":false,"readableLocations":[{}]}"#),
    ("200 OK", r#"{"partitionKey":{"paths":["/id"]}}"#),
];

#[tokio::test]
async fn an_emulator_that_ignores_conditions_is_refused() {
    let missing = ("404 Not Found", "{}");
    let created = ("201 Created\r\netag: 1", "{}");

    // The last response accepts a conditional write that should have failed.
    let port = scripted(vec![missing, GOOD[1], GOOD[2], missing, created, created]).await;
    let url = format!("cosmos+http://:a2V5@127.0.0.1:{port}/d/c");
    let Err(ConnectError::Unsafe(text)) = RecordStore::connect(&url).await else { panic!() };
    assert!(text.contains("does not enforce conditional writes"), "{text}");
}

#[tokio::test]
async fn throttling_and_clock_skew_are_temporary_refusals() {
    let slow = "429 Too Many Requests\r\nx-ms-retry-after-ms: 70";
    let misdated = "401 Unauthorized\r\ndate: Thu, 01 Jan 1970 00:00:00 GMT";
    let port = scripted([&GOOD[..], &[(slow, ""), (misdated, "")]].concat()).await;
    let url = format!("cosmos+http://:a2V5@127.0.0.1:{port}/d/c");
    let store = RecordStore::connect(&url).await.unwrap();
    assert_eq!(store.guarantees().failover, Failover::Keeps);
    let error = execute(&store, &name("nightly"), renew(1)).await.unwrap_err();
    let retry_after = Some(Duration::from_millis(70));
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after });
    assert_eq!((error.kind(), error.code()), (ErrorKind::Overloaded, Some("429")));
    let error = execute(&store, &name("nightly"), renew(1)).await.unwrap_err();
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
    assert!(error.to_string().contains("clock skew"), "{error}");
}

#[tokio::test]
async fn unanswered_leader_reads_leave_a_connection_for_leases() {
    // An empty response means that the server does not answer. There are four connections.
    let port = scripted([&GOOD[..], &[("", ""); 4]].concat()).await;
    let url = format!("cosmos+http://:a2V5@127.0.0.1:{port}/d/c");
    let store = RecordStore::connect(&url).await.unwrap();
    let lock = name("nightly");
    let leaders = store.leaders().unwrap();
    let look = || leaders.look(&lock);
    let (.., renewed) =
        tokio::join!(look(), look(), look(), look(), execute(&store, &lock, renew(1)));
    assert_ne!(renewed.unwrap_err().failure(), Failure::NotSent);
}

/// A client that reads only once, such as a job that does not wait, must see that the lease ended.
#[tokio::test]
async fn a_record_older_than_its_ttl_is_free() {
    // The record was written at 08:00:00 (`_ts`) with a TTL of 30 s. The server's time in the two
    // responses is 80 s and 91 s later. Only the second age is enough to count as expired.
    let written = r#"{"tenure":1,"token":"1","nonce":"07070707070707070707070707070707","term":"30000000","_ts":1797753600}"#;
    let responses = [
        ("200 OK\r\netag: 7\r\ndate: Sun, 20 Dec 2026 08:01:20 GMT", written),
        ("200 OK\r\netag: 7\r\ndate: Sun, 20 Dec 2026 08:01:31 GMT", written),
    ];
    let port = scripted([&GOOD[..], &responses].concat()).await;
    let url = format!("cosmos+http://:a2V5@127.0.0.1:{port}/d/c");
    let store = RecordStore::connect(&url).await.unwrap();
    let lock = name("nightly");
    let look = store.inspect(&lock).await.unwrap();
    assert!(matches!(look, Inspection::Held { .. }), "{look:?}");
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
}

#[tokio::test]
async fn change_reports_a_missing_container() {
    let missing = ("404 Not Found", "{}");
    let port = scripted([&GOOD[..], &[missing, missing]].concat()).await;
    let url = format!("cosmos+http://:a2V5@127.0.0.1:{port}/d/c");
    let store = RecordStore::connect(&url).await.unwrap();
    let error = store.change("order-7", token(1), |_| {}).await.unwrap_err().to_string();
    assert!(error.contains("tenure store init"), "{error}");
}

#[tokio::test]
async fn reads_carry_the_newest_session_token_of_each_partition() {
    let answers = [
        ("404 Not Found\r\nx-ms-session-token: 0:1#10#3=4", "{}"),
        ("404 Not Found\r\nx-ms-session-token: 0:1#9#3=4", "{}"),
        ("404 Not Found\r\nx-ms-session-token: 1:-1#7", "{}"),
        ("404 Not Found", "{}"),
    ];
    let (port, heads) = recorded([&GOOD[..], &answers].concat()).await;
    let url = format!("cosmos+http://:a2V5@127.0.0.1:{port}/d/c");
    let store = RecordStore::connect(&url).await.unwrap();
    for _ in answers {
        store.inspect(&name("nightly")).await.unwrap();
    }
    let last = heads.try_iter().last().unwrap();
    assert!(last.contains("x-ms-session-token: 0:1#10#3=4,1:-1#7\r\n"), "{last}");
}

#[tokio::test]
async fn lagging_replica_is_not_taken_for_a_missing_item() {
    // Substatus 1002 means that the replica has not caught up with the client's session.
    let lagging = ("404 Not Found\r\nx-ms-substatus: 1002", "{}");
    let port = scripted([&GOOD[..], &[lagging, lagging]].concat()).await;
    let url = format!("cosmos+http://:a2V5@127.0.0.1:{port}/d/c");
    let store = RecordStore::connect(&url).await.unwrap();
    let error = store.inspect(&name("nightly")).await.unwrap_err();
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
    store.change("order", token(1), |_| panic!("the item was not read")).await.unwrap_err();
}

#[tokio::test]
async fn item_id_is_escaped_in_the_request_and_signed_unescaped() {
    let (port, heads) = recorded([&GOOD[..], &[("503 Unavailable", "")]].concat()).await;
    let url = format!("cosmos+http://:a2V5@127.0.0.1:{port}/d/c");
    let store = RecordStore::connect(&url).await.unwrap();
    store.change("é 🔒", token(1), |_| {}).await.unwrap_err();
    let head = heads.try_iter().last().unwrap();
    assert!(head.starts_with("GET /dbs/d/colls/c/docs/%C3%A9%20%F0%9F%94%92 "), "{head}");
    let header = |name| head.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    assert_eq!(header("x-ms-documentdb-partitionkey: "), r#"["\u00e9 \ud83d\udd12"]"#);
    let date = header("x-ms-date: ").to_lowercase();
    let signed = format!("get\ndocs\ndbs/d/colls/c/docs/é 🔒\n{date}\n\n");
    let sent = percent_encoding::percent_decode_str(header("authorization: ")).decode_utf8_lossy();
    assert!(sent.ends_with(&tenure_azure::Key::read("a2V5").unwrap().sign(&signed)), "{head}");
}

#[tokio::test]
async fn creating_a_table_sends_the_odata_version() {
    let (port, heads) = recorded(vec![("204 No Content", "")]).await;
    init(&format!("azure-table+http://me:a2V5@127.0.0.1:{port}/me/locks")).await.unwrap();
    let head = heads.try_recv().unwrap();
    for name in ["dataserviceversion", "maxdataserviceversion"] {
        assert!(head.contains(&format!("\n{name}: 3.0;NetFx\r")), "{head}");
    }
}

#[tokio::test]
async fn scope_names_the_container_and_weak_consistency_is_a_warning() {
    let eventual = r#"{"enableMultipleWriteLocations":false,"readableLocations":[{}],
        "userConsistencyPolicy":{"defaultConsistencyLevel":"Eventual"}}"#;
    let port = scripted(vec![GOOD[0], ("200 OK", eventual), GOOD[2]]).await;
    let url = format!("cosmos+http://:a2V5@127.0.0.1:{port}/d/c");
    let store = RecordStore::connect(&url).await.unwrap();
    assert_eq!(store.scope(), Some(&*format!("container 127.0.0.1:{port}/d/c")));
    let findings = &store.guarantees().findings;
    assert!(findings.iter().any(|one| one.to_string().contains("Session")), "{findings:?}");
}

/// Starts a server that sends these responses in order, and returns its port. Each is a head and a
/// body. An empty head leaves its request unanswered.
async fn scripted(answers: Vec<(&'static str, &'static str)>) -> u16 {
    recorded(answers).await.0
}

/// Like [`scripted`], and also returns the head of each request.
async fn recorded(answers: Vec<(&'static str, &'static str)>) -> (u16, mpsc::Receiver<String>) {
    let (record, heads) = mpsc::channel();
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        let mut unanswered = Vec::new();
        for (head, body) in answers {
            let (mut client, _) = listener.accept().await.unwrap();
            let mut received = Vec::new();
            while !received.ends_with(b"\r\n\r\n") {
                received.push(client.read_u8().await.unwrap());
            }
            let _ = record.send(String::from_utf8_lossy(&received).into_owned());
            if head.is_empty() {
                unanswered.push(client);
                continue;
            }
            let length = body.len();
            let answer = format!(
                "HTTP/1.1 {head}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}"
            );
            client.write_all(answer.as_bytes()).await.unwrap();
            // Closing before the whole request is read could discard the response.
            let _ = client.read_to_end(&mut received).await;
        }
        // Close the listener before the unanswered connections, so that no client reconnects.
        drop(listener);
    });
    (port, heads)
}

/// The emulator accepts every key, so the test checks the signature itself.
#[tokio::test]
async fn the_key_file_is_read_for_each_request() {
    let collection = TestCollection::in_cosmos().await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let proxy = tenure_servers::Proxy::start(collection.port()).await.unwrap();
    let url = collection.url_at(proxy.port()).replace(":a2V5@", "");
    std::fs::write(&file, "b2xk").unwrap();
    let url = format!("{url}?password_file={}", file.path().display());
    let store = RecordStore::connect(&url).await.unwrap();
    let (sender, requests) = mpsc::channel();
    proxy.intercept(move |request| sender.send(request.to_vec()).ok().and(None));
    std::fs::write(&file, "bmV3").unwrap();
    store.inspect(&name("a")).await.unwrap();

    let request = String::from_utf8(requests.recv().unwrap()).unwrap();
    let after = |start: &str| request.split_once(start).unwrap().1.lines().next().unwrap();
    let path = after("GET /").trim_end_matches(" HTTP/1.1");
    let signed = format!("get\ndocs\n{path}\n{}\n\n", after("x-ms-date: ").to_lowercase());
    let signature = percent_encoding::percent_decode_str(after("sig%3D")).decode_utf8_lossy();
    assert_eq!(signature, tenure_azure::Key::read("bmV3").unwrap().sign(&signed));
}
