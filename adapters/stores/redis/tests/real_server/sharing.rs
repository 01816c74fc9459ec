//! Shared locks, together with writers and fair queues.

use redis::Connection;
use tenure_core::{ReadToken, Reply, RequestKind, Token};
use tenure_dialects::redis::Script;
use tenure_redis::RedisStore;
use tenure_store::{Call, FenceError, Fences as _, Inspection, LockName, Notices, Store as _};

use crate::{asking::*, support::Server};

pub(crate) async fn send_shared(
    store: &RedisStore,
    lock: &LockName,
    request: RequestKind,
) -> Reply {
    send_shared_with(store, lock, request, &ignore_notices()).await
}

pub(crate) async fn send_shared_with(
    store: &RedisStore,
    lock: &LockName,
    request: RequestKind,
    notices: &Notices,
) -> Reply {
    let call = Call { lock, request, time_left: Some(TTL), notices };
    store.shared().unwrap().execute(call).await.unwrap().reply
}

fn query<T: redis::FromRedisValue>(connection: &mut Connection, words: &[&str]) -> T {
    redis::cmd(words[0]).arg(&words[1..]).query(connection).unwrap()
}

/// Runs the scripts on each test vector in `readers.tsv`, with a fixed `TIME`. The key `L` is the
/// lock with its list of readers, `C` is the token counter and `Q` the queue. The lock's expiry is
/// written to the key `E` instead of being set.
#[test]
fn the_scripts_satisfy_the_vectors_of_the_reader_list() {
    let server = Server::start(&[]);
    let connection = &mut redis::Client::open(server.url()).unwrap().get_connection().unwrap();

    let vectors = include_str!("../../../../dialects/tests/readers.tsv");
    let rows: Vec<_> = vectors.lines().filter(|line| !line.starts_with('#')).collect();
    assert!(rows.len() > 30);
    for row in rows {
        let columns: Vec<_> = row.split('\t').collect();
        let [name, stored, now, request, outcome, list, expiry] = columns[..] else {
            panic!("{row}")
        };
        let millis = |micros: &str| micros.parse::<u64>().unwrap().div_ceil(1000).to_string();

        // Store the initial list. In the vectors, `-` means that there is none.
        query::<()>(connection, &["FLUSHALL"]);
        if stored != "-" {
            query::<()>(connection, &["SET", "L", stored]);
        }

        // A request is a verb, its subject, and optionally a TTL and the next token.
        let request: Vec<_> = request.split(' ').collect();
        let term = request.get(2).map_or_else(String::new, |term| millis(term));
        if let Some(next) = request.get(3) {
            query::<()>(connection, &["SET", "C", next]);
            query::<()>(connection, &["DECR", "C"]);
        }
        let (script, args) = match request[0] {
            "break" => (Script::ADMIN, ["break", "H", request[1], ""]),
            verb => (Script::SHARED, [verb, request[1], &term, "counter"]),
        };

        // Run the script with `TIME` and `PEXPIREAT` replaced.
        let (seconds, micros) = now.split_at(now.len() - 6);
        let source = format!(
            "local try = redis.pcall
             local redis = {{call = redis.call, pcall = function(name, ...)
                 if name == 'TIME' then return {{'{seconds}', '{micros}'}} end
                 if name == 'PEXPIREAT' then return try('SET', 'E', (select(2, ...))) end
                 return try(name, ...)
             end}}\n{}",
            script.source
        );
        let reply: String =
            query(connection, &[&["EVAL", &source, "3", "L", "C", "Q"], &args[..]].concat());

        // Translate the vector's outcome to the script's reply.
        let (outcome, value) = outcome.split_once(' ').unwrap_or((outcome, ""));
        let expected = match (outcome, request[0]) {
            ("joined" | "listed", _) => format!("granted {value}"),
            ("full", _) => format!("busy {} -", millis(value)),
            ("malformed", "acquire") => "busy -1 -".to_owned(),
            ("malformed", _) => "gone".to_owned(),
            ("removed", "release") => "released".to_owned(),
            ("removed", _) => "freed".to_owned(),
            _ => outcome.to_owned(),
        };

        // Check the reply, the list and the expiry. `=` means that the list is unchanged.
        assert_eq!(if reply.starts_with("freed ") { "freed" } else { &reply }, expected, "{name}");
        let mut get =
            |key| query::<Option<String>>(connection, &["GET", key]).unwrap_or_else(|| "-".into());
        assert_eq!(get("L"), if list == "=" { stored } else { list }, "{name}");
        assert_eq!(get("E"), if expiry == "-" { expiry.into() } else { millis(expiry) }, "{name}");
    }
}

#[tokio::test]
async fn a_release_wakes_a_writer_and_every_reader() {
    let server = Server::start(&[]);
    for options in ["", "?prefix=shop:", "?queue=fair"] {
        let store = connect(server.url() + options).await;
        let lock = name(format!("a{options}"));
        let holder = connect(server.url() + &options.replace("?queue=fair", "")).await;
        send(&holder, &lock, acquire(1)).await.unwrap();

        // Three readers and one writer watch the lock.
        let mut woken = Vec::new();
        for attempt in 2..5 {
            let (notices, hints) = hints();
            assert_eq!(
                send_shared_with(&store, &lock, watch(attempt), &notices).await,
                Reply::Watching
            );
            woken.push(hints);
        }
        let (notices, hints) = hints();
        send_with_notices(&holder, &lock, watch(5), &notices).await;
        woken.push(hints);

        send(&holder, &lock, release(1)).await.unwrap();
        for hints in &mut woken {
            next_hint(hints).await;
        }
    }
}

#[tokio::test]
async fn queued_writer_blocks_new_readers_and_follows_the_last_one() {
    let server = Server::start(&[]);
    let store = connect_counting(server.url() + "?queue=fair").await;
    let lock = name("orders");

    // A reader holds the lock, and a writer joins the queue.
    assert_eq!(send_shared(&store, &lock, acquire(1)).await, granted(1, 1));
    let (notices, mut hints) = hints();
    assert!(matches!(
        send_with_notices(&store, &lock, enqueue(2), &notices).await,
        Reply::Enqueued { .. }
    ));

    // A new reader is kept out, and the last reader's release hands the lock to the writer.
    assert!(matches!(send_shared(&store, &lock, acquire(3)).await, Reply::Busy { .. }));
    assert_eq!(send_shared(&store, &lock, release(1)).await, Reply::Released);
    next_hint(&mut hints).await;
    assert_eq!(server.raw::<String>(&["GET", "orders"]).await, format!("{}:2", nonce(2)));
}

#[tokio::test]
async fn readers_need_documented_extra_permissions() {
    let server = Server::start(&[]);
    let store = connect_counting(url_with_documented_acl(&server).await).await;
    run(&server, "ACL SETUSER app -time -pexpireat").await;
    let lock = name("lock:orders");
    send_shared(&server.store().await, &lock, acquire(1)).await;
    assert!(matches!(store.inspect(&lock).await.unwrap(), Inspection::Held { token: None, .. }));
    run(&server, "ACL SETUSER app +time +pexpireat").await;
    assert_eq!(send_shared(&store, &lock, acquire(2)).await, granted(2, 2));
    assert!(matches!(send_shared(&store, &lock, renew(2)).await, Reply::Renewed { .. }));
    assert_eq!(send_shared(&store, &lock, release(1)).await, Reply::Released);
    let Inspection::Shared { readers } = store.inspect(&lock).await.unwrap() else { panic!() };
    assert_eq!(readers.iter().map(|reader| reader.token).collect::<Vec<_>>(), [Token::new(2)]);
}

#[tokio::test]
async fn a_fenced_read_is_refused_after_a_later_writer() {
    let server = Server::start(&[]);
    let store = connect(server.url() + "?prefix=shop:").await;
    let writer = |n| Token::new(n).unwrap();
    let reader = ReadToken::new(2).unwrap();
    store.write(b"orders", writer(1), b"total", b"4\xff 2").await.unwrap();
    store.install_read(b"orders", reader).await.unwrap();
    assert_eq!(store.read(b"orders", reader, b"total").await.unwrap().unwrap(), b"4\xff 2");
    assert_eq!(store.read(b"orders", reader, b"missing").await.unwrap(), None);
    assert_eq!(server.raw::<String>(&["GET", "shop:__tenure:1:read:{a`ng}:orders"]).await, "2 1");
    store.install(b"orders", writer(3)).await.unwrap();
    assert!(matches!(store.read(b"orders", reader, b"total").await, Err(FenceError::Stale(_))));
}
