//! Servers that answer like Redis, imitated by renaming a field of `INFO`.

use std::sync::{Arc, Mutex};

use tenure_redis::{RedisStore, Redlock};
use tenure_store::{ConnectError, ErrorKind, Store as _};

use crate::{
    asking::*,
    support::{Proxy, Server},
};

/// Returns a proxy that adds a field to the server's `INFO`, in place of another. A connection gets
/// the name that `field` holds when it opens.
async fn imitation(server: &Server, field: &Arc<Mutex<&'static str>>) -> Proxy {
    const REPLACED: &str = "redis_git_sha1:00000000";

    let proxy = server.proxy().await;
    let mut taps = proxy.tap();
    let field = Arc::clone(field);
    tokio::spawn(async move {
        while let Some(mut tap) = taps.recv().await {
            // Pad with `1` to the same length, so that the reply's length prefix stays correct.
            let name = format!("{}:", field.lock().unwrap());
            let line = format!("{name:1<width$}", width = REPLACED.len());
            tokio::spawn(async move {
                while let Some(bytes) = tap.from_server.recv().await {
                    let text = String::from_utf8(bytes).unwrap();
                    drop(tap.to_client.send(text.replace(REPLACED, &line).into()));
                }
            });
        }
    });
    proxy
}

#[tokio::test]
async fn garnet_is_refused_by_every_connection() {
    let servers = [(); 3].map(|()| Server::start(&[]));
    let field = Arc::new(Mutex::new("valkey_version"));
    let proxy = imitation(&servers[0], &field).await;
    let store = connect(proxy.url()).await;

    // The server now looks like Garnet, so new stores refuse it.
    *field.lock().unwrap() = "garnet_version";
    let error = RedisStore::connect(&proxy.url()).await.unwrap_err();
    assert!(matches!(&error, ConnectError::Unsafe(text) if text.contains("Garnet")), "{error}");
    let urls = [proxy.url(), servers[1].url(), servers[2].url()];
    let error = Redlock::connect(urls).await.unwrap_err();
    assert!(matches!(&error, ConnectError::Unsafe(text) if text.contains("Garnet")), "{error}");

    // The existing store also refuses it when it reconnects.
    proxy.cut();
    // This request may still be sent on the old connection, so its result is ignored.
    drop(send(&store, &name("other"), release(1)).await);
    let error = send(&store, &name("nightly"), acquire(1)).await.unwrap_err();
    assert_eq!((error.kind(), error.failure()), (ErrorKind::UnsafeSettings, NOT_SENT), "{error}");
}

#[tokio::test]
async fn dragonfly_is_accepted_with_a_warning() {
    let server = Server::start(&[]);
    let proxy = imitation(&server, &Arc::new(Mutex::new("dragonfly_version"))).await;
    let store = connect(proxy.url()).await;

    let findings = &store.guarantees().findings;
    assert!(findings.iter().any(|it| it.text.contains("disable-atomicity")), "{findings:?}");
}
