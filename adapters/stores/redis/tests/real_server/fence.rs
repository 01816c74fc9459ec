//! The fence for data in Redis, and the dialect over a plain socket, without a client library.

use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
};

use tenure_core::Token;
use tenure_dialects::redis::{
    Answer, Ask, Command, Conversation, DialectError, Layout, Step,
    fence::{Verdict, install, write},
    resp, start,
};
use tenure_redis::RedisStore;
use tenure_servers::redis_cluster;
use tenure_store::{FenceError, Store as _};

use crate::{asking::*, support::Server};

/// A blocking connection that runs the dialect's conversations.
struct Wire(TcpStream);

impl Wire {
    fn connect(server: &Server) -> Self {
        Self(TcpStream::connect(("127.0.0.1", server.port())).unwrap())
    }

    /// Sends a conversation's commands and feeds it the replies, until it has a result.
    fn converse<'a, A: Ask>(
        &mut self,
        (mut conversation, mut step): (Conversation<'a, A>, Step<'a, A::Reply>),
    ) -> Result<A::Reply, DialectError> {
        loop {
            let command = match step {
                Step::Send(command) => command,
                Step::Done(result) => return result,
            };
            step = conversation.next(Answer::from(self.send(&command, &mut [0; 4096])));
        }
    }

    fn send<'b>(&mut self, command: &Command<'_>, buffer: &'b mut [u8]) -> resp::Value<'b> {
        self.0.write_all(resp::encode(command.args(), buffer).unwrap()).unwrap();
        let mut length = 0;
        // Read one byte at a time, so that the decoder sees every prefix of the reply.
        while resp::decode(&buffer[..length]).unwrap().is_none() {
            length += self.0.read(&mut buffer[length..=length]).unwrap();
        }
        let (value, used) = resp::decode(&buffer[..length]).unwrap().unwrap();
        assert_eq!(used, length);
        value
    }

    fn install(&mut self, token: u64) -> Result<Verdict, DialectError> {
        self.converse(install(b"{data}:fence", Token::new(token).unwrap()))
    }

    fn write(&mut self, token: u64, value: &str) -> Result<Verdict, DialectError> {
        let token = Token::new(token).unwrap();
        self.converse(write(b"{data}:fence", token, b"{data}", value.as_bytes()))
    }
}

#[tokio::test]
async fn stale_write_is_rejected() {
    let server = Server::start(&[]);
    let mut wire = Wire::connect(&server);
    // Returns the rejected token and the fence's highest token.
    let stale = |verdict: Result<Verdict, DialectError>| {
        let stale = verdict.unwrap().unwrap_err();
        (stale.offered.get(), stale.highest.get())
    };

    // A token may be used repeatedly.
    assert_eq!(wire.write(33, "of 33"), Ok(Ok(())));
    assert_eq!(wire.write(33, "again of 33"), Ok(Ok(())));
    assert_eq!(wire.install(34), Ok(Ok(())));
    assert_eq!(wire.install(34), Ok(Ok(())));

    // Once token 34 is installed, token 33 is stale and changes nothing.
    assert_eq!(stale(wire.write(33, "too late")), (33, 34));
    assert_eq!(stale(wire.install(33)), (33, 34));
    assert_eq!(server.raw::<String>(&["GET", "{data}"]).await, "again of 33");
    assert_eq!(wire.write(34, "of 34"), Ok(Ok(())));
    assert_eq!(server.raw::<String>(&["GET", "{data}"]).await, "of 34");

    // The fence never expires, which `TTL` reports as -1.
    assert_eq!(server.raw::<i64>(&["TTL", "{data}:fence"]).await, -1);
}

#[tokio::test]
async fn tokens_are_compared_exactly() {
    let server = Server::start(&[]);
    let mut wire = Wire::connect(&server);
    // Numbers of different lengths, and neighbours that are equal as Lua numbers.
    for (older, newer) in [
        (9, 10),
        (99, 100),
        (9_007_199_254_740_992, 9_007_199_254_740_993),
        (9_223_372_036_854_775_806, 9_223_372_036_854_775_807),
    ] {
        assert_eq!(wire.install(older), Ok(Ok(())));
        assert_eq!(wire.write(newer, "newer"), Ok(Ok(())));
        assert!(wire.install(older).unwrap().is_err(), "{older}");
        assert!(wire.write(older, "older").unwrap().is_err(), "{older}");
    }
}

#[tokio::test]
async fn corrupt_fence_rejects_all_tokens() {
    let server = Server::start(&[]);
    let mut wire = Wire::connect(&server);
    for damaged in ["", "0", "-1", "034", "nonsense", "9223372036854775808"] {
        server.raw::<()>(&["SET", "{data}:fence", damaged]).await;
        assert!(wire.write(33, "written").is_err(), "{damaged}");
        assert!(wire.install(33).is_err(), "{damaged}");
        assert!(!server.raw::<bool>(&["EXISTS", "{data}"]).await);
    }

    // The fence's key holds a list.
    server.raw::<()>(&["DEL", "{data}:fence"]).await;
    server.raw::<()>(&["RPUSH", "{data}:fence", "x"]).await;
    assert_eq!(wire.write(33, "written").unwrap_err().failure(), REFUSED);
}

#[tokio::test]
async fn lease_works_over_plain_socket() {
    let server = Server::start(&[]);
    let mut wire = Wire::connect(&server);
    let mut send = |request| wire.converse(start(Layout::Standalone, b"nightly", request)).unwrap();
    assert!(matches!(send(acquire(1)), tenure_core::Reply::Granted { .. }));
    assert_eq!(send(release(1)), tenure_core::Reply::Released);
}

#[tokio::test]
async fn store_provides_fences() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let fences = store.fences().unwrap();
    let token = |number| Token::new(number).unwrap();
    // Returns the rejected token and the fence's highest token.
    let stale = |verdict: Result<(), FenceError>| match verdict {
        Err(FenceError::Stale(stale)) => (stale.offered.get(), stale.highest.get()),
        other => panic!("{other:?}"),
    };

    store.write(b"orders", token(33), b"orders", b"of 33").await.unwrap();
    fences.install(b"orders", token(34)).await.unwrap();
    assert_eq!(stale(fences.admit(b"orders", token(33)).await), (33, 34));
    assert_eq!(stale(store.write(b"orders", token(33), b"orders", b"late").await), (33, 34));
    assert_eq!(server.raw::<String>(&["GET", "orders"]).await, "of 33");

    // Admitting a token also installs it.
    fences.admit(b"orders", token(35)).await.unwrap();
    assert_eq!(stale(fences.install(b"orders", token(34)).await), (34, 35));
    assert_eq!(server.raw::<u64>(&[&b"GET"[..], &RedisStore::fence_key(b"orders")]).await, 35);

    // Another resource has its own fence.
    fences.admit(b"other", token(1)).await.unwrap();
}

/// This includes names that the cluster reads as hash tags.
#[tokio::test]
async fn fence_is_in_same_cluster_slot_as_its_resource() {
    let nodes = redis_cluster::start(3, &[]).unwrap();
    let store =
        RedisStore::connect(&format!("redis://127.0.0.1:{}", nodes[0].port())).await.unwrap();
    for resource in ["a", "b", "c", "{x}y", "{}", "a{b", "}{c}"].map(str::as_bytes) {
        let token = |number| Token::new(number).unwrap();
        store.write(resource, token(2), resource, b"written").await.unwrap();
        let refused = store.write(resource, token(1), resource, b"late").await;
        assert!(matches!(refused, Err(FenceError::Stale(_))), "{refused:?}");
    }
}
