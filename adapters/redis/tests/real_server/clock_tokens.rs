//! `?tokens=clock`, which takes tokens from the server's clock.

use tenure_core::{Reply, RequestKind};
use tenure_redis::{RedisStore, Redlock};
use tenure_store::{ErrorKind, Fencing, Store as _};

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
    let url = format!("{}?tokens=clock", server.url());
    let lock = name("nightly");

    // The token is the server's time, and is also stored in the counter.
    let before = micros(&server).await;
    let store = connect(&url).await;
    let first = next_token(&store, &lock).await;
    assert!((before..=micros(&server).await).contains(&first), "{first}");
    assert_eq!(server.raw::<u64>(&["GET", COUNTER]).await, first);

    // Lose the counter twice: by a flush, and by a restart without persistence.
    run(&server, "FLUSHALL").await;
    let second = next_token(&store, &lock).await;
    server.restart();
    let third = next_token(&connect(&url).await, &lock).await;
    assert!(first < second && second < third, "{first} {second} {third}");
    assert_eq!(next_token(&server.store().await, &lock).await, third + 1, "without the option");

    assert_eq!(store.guarantees().fencing, Fencing::LostWithData);
    let finding = store.guarantees().findings.last().unwrap();
    assert!(finding.text.contains("only if every client"), "{finding}");
}

#[tokio::test]
async fn a_counter_ahead_of_the_clock_is_incremented_exactly() {
    let server = Server::start(&[]);
    let store = connect(format!("{}?tokens=clock", server.url())).await;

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
             if name == 'TIME' then return {{'1800000000', ARGV[4]}} end
             return try(name, ...)
         end}}\n{source}"
    );
    for (micros, token) in [("7", "1800000000000007"), ("999999", "1800000000999999")] {
        let command = ["EVAL", &script, "2", micros, COUNTER, "ab", "30000", "clock", micros];
        assert_eq!(server.raw::<String>(&command).await, format!("granted {token}"));
    }
}

#[tokio::test]
async fn a_queue_takes_every_token_from_the_clock() {
    let server = Server::start(&[]);
    let store = connect(format!("{}?queue=fair&tokens=clock", server.url())).await;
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
async fn clock_tokens_are_refused_where_they_cannot_work() {
    let server = Server::start(&[]);
    let url = format!("{}?tokens=clock", server.url());

    // RedLock does not support the option.
    let error = Redlock::connect([&url]).await.unwrap_err();
    assert!(
        error.kind() == ErrorKind::InvalidAddress && error.to_string().contains("tokens=clock")
    );

    // A user who may not run `TIME` can neither connect nor acquire.
    let store = connect(&url).await;
    let lock = name("nightly");
    run(&server, "ACL SETUSER default -time").await;
    let error = RedisStore::connect(&url).await.unwrap_err();
    assert!(
        error.kind() == ErrorKind::Permission && error.to_string().contains("+time"),
        "{error}"
    );
    assert_eq!(failure(&store, &lock, acquire(1)).await, REFUSED);
    assert!(!server.raw::<bool>(&["EXISTS", "nightly"]).await);
}
