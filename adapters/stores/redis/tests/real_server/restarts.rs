//! A server that has restarted, and may have forgotten a held lock.

use std::time::Duration;

use tenure::{Election, Lock, RwLock, Semaphore};
use tenure_core::{Failure, LossReason, Reply, RequestKind};
use tenure_redis::RedisStore;
use tenure_store::{Call, ErrorKind, Store, StoreError};
use tokio::{
    join,
    time::{sleep, timeout},
};

use crate::{asking::*, support::Server};

const KEY: &str = "__tenure:1:run";
const HOUR: Duration = Duration::from_secs(3_600);

/// Returns a server whose data has the run of another, as after a restart from a snapshot.
async fn restored(args: &[&str], key: &str) -> Server {
    let server = Server::start(args);
    run(&server, &format!("SET {key} 0123456789abcdef0123456789abcdef01234567")).await;
    server
}

/// Returns for how long `error` holds a request back.
fn held_back(error: &StoreError) -> Duration {
    assert_eq!(error.kind(), ErrorKind::Unreachable, "{error}");
    assert!(error.to_string().contains("has restarted"), "{error}");
    let Failure::Refused { permanent: false, retry_after: Some(left) } = error.failure() else {
        panic!("{error:?}")
    };
    left
}

/// Sends `request` until the store has a new connection.
async fn send_after_restart(store: &RedisStore, request: RequestKind) -> Result<Reply, StoreError> {
    for _ in 0..100 {
        match send(store, &name("nightly"), request).await {
            Err(error) if matches!(error.failure(), NOT_SENT | UNKNOWN) => {}
            result => return result,
        }
    }
    panic!("the store must reconnect")
}

#[tokio::test]
async fn a_new_server_grants_at_once_and_stores_its_run() {
    let server = Server::start(&[]);
    let store = connect(url_with_documented_acl(&server).await).await;
    next_token(&store, &name("lock:nightly")).await;
    let stored = server.raw::<String>(&["GET", KEY]).await;
    let info = server.raw::<String>(&["INFO", "server"]).await;
    assert!(info.contains(&format!("run_id:{stored}\r")), "{stored}");
    next_token(&connect(server.url()).await, &name("nightly")).await;
}

#[tokio::test]
async fn a_crash_with_a_snapshot_holds_back_a_new_client() {
    let mut server = Server::start(&[]);
    let lock = name("nightly");
    next_token(&connect(server.url()).await, &lock).await;
    run(&server, "SAVE").await;
    send(&connect(server.url()).await, &lock, acquire(1)).await.unwrap();
    server.restart();

    // The second client finds the first one's mark.
    for _ in 0..2 {
        let store = connect(server.url()).await;
        held_back(&send(&store, &lock, acquire(2)).await.unwrap_err());
        assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
        assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Gone);
    }
}

#[tokio::test]
async fn a_holder_that_reconnects_marks_a_server_without_data() {
    let mut server = Server::start(&[]);
    let lock = name("nightly");
    let holder = connect(server.url()).await;
    send(&holder, &lock, acquire(1)).await.unwrap();
    server.restart();

    assert_eq!(send_after_restart(&holder, renew(1)).await.unwrap(), Reply::Gone);
    held_back(&send(&connect(server.url()).await, &lock, acquire(2)).await.unwrap_err());
}

#[tokio::test]
async fn a_short_ttl_ends_no_wait_but_its_own() {
    let server = restored(&[], KEY).await;
    let store = connect(server.url()).await;
    let acquire_for = |term| RequestKind::Acquire { nonce: nonce(1), term, block: false };

    let short = acquire_for(Duration::from_secs(1));
    if let Err(error) = send(&store, &name("short"), short).await {
        sleep(held_back(&error)).await;
        send(&store, &name("short"), short).await.unwrap();
    }
    assert!(server.raw::<u64>(&["GET", "__tenure:1:token"]).await > 0);

    let long = acquire_for(HOUR);
    let error = send(&connect(server.url()).await, &name("long"), long).await.unwrap_err();
    assert!(held_back(&error) <= Duration::from_secs(30));
}

#[tokio::test]
async fn every_kind_of_acquire_is_held_back_under_a_prefix() {
    let server = restored(&[], &format!("shop:{KEY}")).await;
    let plain = connect(format!("{}?prefix=shop:", server.url())).await;
    let fair = connect(format!("{}?prefix=shop:&queue=fair", server.url())).await;
    let readers = plain.shared().unwrap();

    let lock = name("nightly");
    let notices = ignore_notices();
    let claim = RequestKind::Claim { nonce: nonce(1), term: TTL };
    let stores: [(&dyn Store, _); 4] =
        [(&plain, acquire(1)), (&fair, enqueue(1)), (&fair, claim), (&*readers, acquire(1))];
    for (store, request) in stores {
        let call = Call { lock: &lock, request, time_left: Some(TTL), notices: &notices };
        held_back(&store.execute(call).await.unwrap_err());
    }
    assert_eq!(server.raw::<u64>(&["DBSIZE"]).await, 1);
}

#[tokio::test]
async fn a_server_that_keeps_every_write_holds_nothing_back() {
    let server = restored(&["--appendonly", "yes", "--appendfsync", "always"], KEY).await;
    next_token(&connect(server.url()).await, &name("nightly")).await;
    assert!(server.raw::<String>(&["GET", KEY]).await.ends_with(" restarted"));
}

#[tokio::test]
async fn a_server_that_denies_info_goes_unchecked() {
    let server = restored(&[], KEY).await;
    run(&server, "ACL SETUSER default -info").await;
    assert!(next_token(&connect(server.url()).await, &name("nightly")).await > 0);
}

#[tokio::test]
async fn an_old_clients_counter_is_no_sign_of_a_restart() {
    let server = Server::start(&[]);
    run(&server, "SET __tenure:1:token 41").await;
    assert!(next_token(&connect(server.url()).await, &name("nightly")).await > 41);
}

/// Their next planned renewal is 20 minutes away.
#[tokio::test]
async fn holders_and_leaders_learn_of_the_loss_at_once() {
    let mut server = Server::start(&[]);
    let store = connect(server.url()).await;
    let lock = |name| Lock::builder(store.clone(), name).ttl(HOUR).build().unwrap();
    let holder = lock("nightly").acquire().await.unwrap();
    let limited = Lock::builder(store.clone(), "limited").ttl(HOUR).at_most(HOUR).build().unwrap();
    let limited = limited.acquire().await.unwrap();
    let leader = Election::new(lock("scheduler")).unwrap().campaign("a").await.unwrap();
    let reader = RwLock::from_lock(lock("report")).unwrap().read().await.unwrap();
    let permit = Semaphore::from_lock(lock("jobs"), 2).unwrap().acquire().await.unwrap();
    server.restart();

    let losses =
        async { join!(holder.lost(), limited.lost(), leader.lost(), reader.lost(), permit.lost()) };
    let losses = timeout(Duration::from_secs(60), losses).await.unwrap();
    assert_eq!(<[LossReason; 5]>::from(losses), [LossReason::Gone; 5]);
}

#[tokio::test]
async fn a_try_is_unreachable_and_a_wait_goes_on() {
    let server = restored(&[], KEY).await;
    let store = connect(server.url()).await;
    let lock = |ttl| Lock::builder(store.clone(), "nightly").ttl(ttl).build().unwrap();

    let error = lock(HOUR).try_acquire().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unreachable, "{error}");
    let error = lock(HOUR).acquire_timeout(Duration::from_millis(300)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unreachable, "{error}");
    let error = Semaphore::from_lock(lock(HOUR), 2).unwrap().try_acquire().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unreachable, "{error}");

    let _guard = lock(Duration::from_secs(4)).acquire().await.unwrap();
    let info = server.raw::<String>(&["INFO", "server"]).await;
    let uptime = info.lines().find_map(|line| line.strip_prefix("uptime_in_seconds:")).unwrap();
    assert!(uptime.parse::<u64>().unwrap() >= 4, "{uptime}");
}
