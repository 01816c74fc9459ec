//! Two servers behind a simulated proxy that sends each script to the shard of its first key.

use futures_util::future::join_all;
use tenure_core::{Reply, RequestKind};
use tenure_dialects::redis::resp::{self, Value};
use tenure_redis::RedisStore;
use tenure_store::{LockName, Store as _};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional},
    net::{TcpListener, TcpStream},
};

use crate::{
    asking::*,
    renewals::{RENEWED, locks, renew_all, script_count},
    support::Server,
};

const COUNT: usize = 20;
const UNKNOWN_COMMAND: &str = "-ERR unknown command\r\n";

/// Starts the shards. A direct client has loaded the scripts on each.
async fn shards() -> [Server; 2] {
    let shards = [Server::start(&[]), Server::start(&[])];
    join_all(shards.iter().map(Server::store)).await;
    shards
}

/// Returns the URL of a proxy that answers `INFO` with `info`. Its first `direct` connections lead
/// straight to the first shard.
async fn proxy(shards: &[Server; 2], info: &'static str, direct: usize) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("redis://{}", listener.local_addr().unwrap());
    let ports = shards.each_ref().map(|shard| shard.port());
    tokio::spawn(async move {
        for number in 0..usize::MAX {
            let mut client = listener.accept().await.unwrap().0;
            let dial = async |port| TcpStream::connect(("127.0.0.1", port)).await.unwrap();
            let mut shards = join_all(ports.map(dial)).await;
            tokio::spawn(async move {
                if number < direct {
                    drop(copy_bidirectional(&mut client, &mut shards[0]).await);
                } else {
                    route(client, shards, info).await;
                }
            });
        }
    });
    url
}

/// Serves one client as a sharding proxy does. The last byte of a script's first key selects the
/// shard.
async fn route(mut client: TcpStream, mut shards: Vec<TcpStream>, info: &str) -> Option<()> {
    let mut received = Vec::new();
    loop {
        let request = read_value(&mut client, &mut received).await?;
        let (Value::Array(words), _) = resp::decode(&request).ok()?? else { return None };
        let words: Vec<_> = words.iter().filter_map(|word| word.as_text()).collect();
        let reply = match words[..] {
            [b"EVAL" | b"EVALSHA", _, _, [.., last], ..] => {
                let shard = &mut shards[usize::from(last % 2)];
                shard.write_all(&request).await.ok()?;
                read_value(shard, &mut Vec::new()).await?
            }
            [b"INFO"] => info.into(),
            [b"HELLO", ..] => "-ERR unknown command 'HELLO'\r\n".into(),
            _ => UNKNOWN_COMMAND.into(),
        };
        client.write_all(&reply).await.ok()?;
    }
}

/// Reads one whole RESP value, and leaves any bytes after it in `received`.
async fn read_value(stream: &mut TcpStream, received: &mut Vec<u8>) -> Option<Vec<u8>> {
    loop {
        if let Some((_, length)) = resp::decode(received).ok()? {
            return Some(received.drain(..length).collect());
        }
        stream.read_buf(received).await.ok().filter(|length| *length > 0)?;
    }
}

async fn send_together(store: &RedisStore, locks: &[LockName], request: RequestKind) -> Vec<Reply> {
    join_all(locks.iter().map(async |lock| send(store, lock, request).await.unwrap())).await
}

/// Acquires locks one by one, and checks that simultaneous requests find them. A batch would go to
/// one shard, and so miss the locks on the other.
async fn check_each_lock_stays_on_its_shard(store: &RedisStore) {
    let locks = locks(COUNT);
    for lock in &locks {
        assert!(matches!(send(store, lock, acquire(1)).await, Ok(Reply::Granted { .. })));
    }
    let rival = send_together(store, &locks, acquire(2)).await;
    assert!(rival.iter().all(|reply| matches!(reply, Reply::Busy { .. })), "{rival:?}");
    if store.renewals().is_some() {
        assert_eq!(renew_all(store, &locks).await, [RENEWED; COUNT]);
    }
    assert_eq!(send_together(store, &locks, release(1)).await, [Reply::Released; COUNT]);
}

#[tokio::test]
async fn a_proxy_gets_no_batches_even_with_a_hash_tag() {
    let shards = shards().await;
    for info in [UNKNOWN_COMMAND, "+redis_version:7.2.0\r\n", "+redis_mode:proxy\r\n"] {
        for options in ["", "?prefix=%7Btenure%7D:"] {
            let store = connect(proxy(&shards, info, 0).await + options).await;
            check_each_lock_stays_on_its_shard(&store).await;
            assert!(!store.guarantees().unique_tokens);
        }
    }
}

#[tokio::test]
async fn batches_end_when_a_new_connection_leads_to_a_proxy() {
    let shards = shards().await;
    let store = connect(proxy(&shards, UNKNOWN_COMMAND, 1).await).await;
    assert!(store.renewals().is_some());

    // Only the first connection was direct. The one that replaces it leads to the proxy.
    run(&shards[0], "CLIENT KILL TYPE normal").await;
    // This request may still be sent on the old connection, so its result is ignored.
    drop(send(&store, &name("other"), release(1)).await);
    check_each_lock_stays_on_its_shard(&store).await;
}

#[tokio::test]
async fn either_info_or_hello_shows_a_single_server() {
    for (args, rights) in [(&[][..], "-info"), (&["--rename-command", "HELLO", ""], "")] {
        let server = Server::start(args);
        run(&server, &format!("ACL SETUSER app on >secret ~* +@all {rights}")).await;
        let store = connect(server.url().replace("//", "//app:secret@")).await;
        run(&server, "CONFIG RESETSTAT").await;
        send_together(&store, &locks(COUNT), acquire(1)).await;
        assert_eq!(renew_all(&store, &locks(COUNT)).await, [RENEWED; COUNT]);
        assert_eq!(script_count(&server).await, 3, "one acquire, the others, and the renewals");
    }
}

/// twemproxy hangs up at any command that it does not know, such as `HELLO`.
#[tokio::test]
async fn a_proxy_that_hangs_up_is_not_taken_for_tls() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("redis://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            drop(client.read_u8().await);
        }
    });
    let error = RedisStore::connect(&url).await.unwrap_err().to_string();
    assert!(error.contains("twemproxy") && !error.contains("TLS"), "{error}");
}
