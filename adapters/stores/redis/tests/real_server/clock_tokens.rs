//! Tokens from the server's clock, and `?tokens=counter`.

use tenure_core::{Reply, RequestKind};
use tenure_redis::Redlock;
use tenure_store::{Call, ErrorKind, Fencing, Store as _};

use crate::{asking::*, support::Server};

const COUNTER: &str = "__tenure:1:token";

/// Returns the server's time, in microseconds since the Unix epoch.
async fn micros(server: &Server) -> u64 {
    let (seconds, micros) = server.raw::<(u64, u64)>(&["TIME"]).await;
    seconds * 1_000_000 + micros
}

#[tokio::test]
async fn tokens_keep_increasing_after_a_flush_and_a_restart() {
    let mut server = Server::start(&[]);
    let lock = name("nightly");

    // The token is the server's time, and is also stored in the counter.
    let before = micros(&server).await;
    let store = connect(server.url()).await;
    let first = next_token(&store, &lock).await;
    assert!((before..=micros(&server).await).contains(&first), "{first}");
    assert_eq!(server.raw::<u64>(&["GET", COUNTER]).await, first);

    // Lose the counter twice: by a flush, and by a restart without persistence.
    run(&server, "FLUSHALL").await;
    let second = next_token(&store, &lock).await;
    drop(store);
    server.restart();
    let third = next_token(&connect(format!("{}?tokens=clock", server.url())).await, &lock).await;
    assert!(first < second && second < third, "{first} {second} {third}");

    // A client that counts goes on from there, and is warned.
    let counting = connect(format!("{}?tokens=counter", server.url())).await;
    assert_eq!(next_token(&counting, &lock).await, third + 1);
    assert_eq!(counting.guarantees().fencing, Fencing::LostWithData);
    let finding = counting.guarantees().findings.last().unwrap();
    assert!(finding.text.contains("tokens go back"), "{finding}");
}

#[tokio::test]
async fn a_reader_gets_a_higher_token_after_a_restore() {
    let server = Server::start(&[]);
    let readers = connect(server.url()).await.shared().unwrap();
    let lock = name("report");
    let notices = ignore_notices();
    let token = async |attempt| {
        let call = Call {
            lock: &lock,
            request: acquire(attempt),
            time_left: Some(TTL),
            notices: &notices,
        };
        let reply = readers.execute(call).await.unwrap().reply;
        let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
        token.get()
    };

    let saved = token(1).await;
    let forgotten = token(2).await;
    run(&server, &format!("SET {COUNTER} {saved}")).await;
    assert!(token(3).await > forgotten);
}

#[tokio::test]
async fn a_refused_try_writes_nothing() {
    let server = Server::start(&[]);
    let store = connect(server.url()).await;
    let lock = name("nightly");
    let changes = async || {
        let info = server.raw::<String>(&["INFO", "persistence"]).await;
        info.lines().find(|line| line.starts_with("rdb_changes")).unwrap().to_owned()
    };
    send(&store, &lock, acquire(1)).await.unwrap();

    let before = changes().await;
    let reply = send(&connect(server.url()).await, &lock, acquire(2)).await.unwrap();
    assert!(matches!(reply, Reply::Busy { .. }), "{reply:?}");
    assert_eq!(changes().await, before);
}

#[tokio::test]
async fn a_counter_ahead_of_the_clock_is_incremented_exactly() {
    let server = Server::start(&[]);
    let store = connect(server.url()).await;

    // The counters are an hour ahead of the clock, at the limit of Lua's exact integers, and one
    // below the highest token.
    for counter in [micros(&server).await + 3_600_000_000, 1 << 53, (1 << 63) - 2] {
        run(&server, &format!("SET {COUNTER} {counter}")).await;
        assert_eq!(next_token(&store, &name("nightly")).await, counter + 1);
    }
}

/// `TIME` does not pad its microseconds. The script runs here with a `TIME` that is fixed.
#[tokio::test]
async fn the_time_is_formatted_exactly() {
    let server = Server::start(&[]);
    let source = tenure_dialects::redis::Script::ACQUIRE.source;
    let script = format!(
        "local try = redis.pcall
         local redis = {{call = redis.call, pcall = function(name, ...)
             if name == 'TIME' then return {{'1800000000', KEYS[1]}} end
             return try(name, ...)
         end}}\n{source}"
    );
    for (micros, token) in [("7", "1800000000000007"), ("999999", "1800000000999999")] {
        let command = ["EVAL", &script, "2", micros, COUNTER, "ab", "30000"];
        assert_eq!(server.raw::<String>(&command).await, format!("granted {token}"));
    }
}

#[tokio::test]
async fn a_queue_takes_every_token_from_the_clock() {
    let server = Server::start(&[]);
    let store = connect(format!("{}?queue=fair", server.url())).await;
    let lock = name("a");
    let token = async |request| {
        let reply = send(&store, &lock, request).await.unwrap();
        let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
        token.get()
    };

    // Delete the counter before the hand-off, so that only the clock can give a higher token.
    let before = micros(&server).await;
    let first = token(enqueue(1)).await;
    send(&store, &lock, enqueue(2)).await.unwrap();
    run(&server, &format!("DEL {COUNTER}")).await;
    send(&store, &lock, release(1)).await.unwrap();
    let handed = token(RequestKind::Claim { nonce: nonce(2), term: TTL }).await;
    assert!(before <= first && first < handed, "{before} {first} {handed}");
}

#[tokio::test]
async fn a_redlock_refuses_clock_tokens() {
    let server = Server::start(&[]);
    let url = format!("{}?tokens=clock", server.url());

    let error = Redlock::connect([&url]).await.unwrap_err();
    assert!(
        error.kind() == ErrorKind::InvalidAddress && error.to_string().contains("tokens=clock")
    );
}

#[tokio::test]
async fn a_server_that_denies_time_is_refused_with_both_remedies() {
    let server = Server::start(&[]);
    run(&server, "ACL SETUSER default -time").await;
    let lock = name("nightly");

    let store = connect(server.url()).await;
    let error = send(&store, &lock, acquire(1)).await.unwrap_err();
    let finding = store.guarantees().findings.last().unwrap();
    assert_eq!((error.kind(), error.failure()), (ErrorKind::Permission, REFUSED));
    assert!(finding.refuses_acquires);
    for text in [error.to_string(), finding.to_string()] {
        assert!(text.contains("+time") && text.contains("tokens=counter"), "{text}");
    }
    assert!(!server.raw::<bool>(&["EXISTS", "nightly", COUNTER]).await);

    let counting = connect(format!("{}?tokens=counter", server.url())).await;
    assert_eq!(next_token(&counting, &lock).await, 1);
}
