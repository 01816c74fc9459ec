//! Acquires and releases that are ready at the same time, which the store sends as one *batch*: a
//! single script call.

use std::{collections::BTreeSet, time::Duration};

use futures_util::{future::join_all, poll};
use tenure_core::{Reply, RequestKind};
use tenure_dialects::redis::Script;
use tenure_redis::RedisStore;
use tenure_store::{LockName, StoreError};

use crate::{asking::*, renewals::script_count, support::Server};

/// The number of locks that a test requests together.
const COUNT: usize = 20;

/// Returns a lock name that contains awkward bytes: a hash tag, a comma and a NUL.
fn lock(number: usize) -> LockName {
    name(format!("lock:{{{number}}},\0"))
}

/// Sends `request` for each lock, all in one pass of the scheduler.
async fn send_each(store: &RedisStore, request: RequestKind) -> Vec<Result<Reply, StoreError>> {
    join_all((0..COUNT).map(async |number| send(store, &lock(number), request).await)).await
}

/// Like [`send_each`], but every request must succeed.
async fn send_all(store: &RedisStore, request: RequestKind) -> Vec<Reply> {
    send_each(store, request).await.into_iter().map(Result::unwrap).collect()
}

fn tokens(replies: &[Reply]) -> BTreeSet<u64> {
    let token = |reply: &Reply| {
        let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
        token.get()
    };
    replies.iter().map(token).collect()
}

/// Returns the number that follows `label` in the server's `INFO`.
async fn statistic(server: &Server, label: &str) -> u64 {
    let info: String = server.raw(&["INFO", "all"]).await;
    let rest = info.lines().find_map(|line| line.strip_prefix(label)).unwrap();
    rest.split(',').next().unwrap().parse().unwrap()
}

#[tokio::test]
async fn a_batch_does_what_single_requests_do() {
    for options in ["", "?prefix=shop:", "?tokens=counter", "?prefix=%7Bshop%7D&tokens=counter"] {
        let server = Server::start(&[]);
        let store = connect(server.url() + options).await;
        let other = connect(server.url() + options).await;

        // Every lock gets its own token, and a later grant gets a higher one.
        let before = script_count(&server).await;
        let grants = send_all(&store, acquire(1)).await;
        assert_eq!(
            script_count(&server).await - before,
            2,
            "the first alone, and the others together"
        );
        let tokens = tokens(&grants);
        assert_eq!(tokens.len(), COUNT);
        let last = *tokens.last().unwrap();
        assert_eq!(last - tokens.first().unwrap() >= COUNT as u64, !options.contains("counter"));
        assert!(next_token(&other, &name("another")).await > last);

        // A repeated acquire returns the same grant, in a batch or alone. A rival finds all locks
        // busy.
        assert_eq!(send_all(&store, acquire(1)).await, grants, "a repeat");
        assert_eq!(send(&other, &lock(7), acquire(1)).await.unwrap(), grants[7]);
        assert!(
            send_all(&store, acquire(2)).await.iter().all(|it| matches!(it, Reply::Busy { .. }))
        );

        // Only the holder can release the locks, and its release wakes a watcher.
        let (notices, mut hints) = hints();
        send_with_notices(&other, &lock(7), watch(2), &notices).await;
        assert_eq!(send_all(&store, release(2)).await, [Reply::Gone; COUNT]);
        assert_eq!(send_all(&store, release(1)).await, [Reply::Released; COUNT]);
        next_hint(&mut hints).await;
        assert_eq!(server.keys().await.len(), 1, "only the counter");
    }
}

#[tokio::test]
async fn a_batch_of_refused_tries_writes_nothing() {
    const CHANGES: &str = "rdb_changes_since_last_save:";
    let server = Server::start(&[]);
    let store = connect(url_with_documented_acl(&server).await).await;
    send_all(&store, acquire(1)).await;

    let before = statistic(&server, CHANGES).await;
    let refusals = send_all(&store, acquire(2)).await;
    assert!(refusals.iter().all(|it| matches!(it, Reply::Busy { .. })));
    assert_eq!(statistic(&server, CHANGES).await, before);
}

#[tokio::test]
async fn only_the_first_grant_of_a_batch_draws_a_token() {
    let server = Server::start(&[]);
    let store = connect(url_with_documented_acl(&server).await).await;
    run(&server, "CONFIG RESETSTAT").await;

    assert_eq!(tokens(&send_all(&store, acquire(1)).await).len(), COUNT);
    let increments = statistic(&server, "cmdstat_incr:calls=").await;
    assert_eq!(increments, 2, "the first alone, and the others together");
}

#[tokio::test]
async fn the_error_of_one_name_fails_no_other() {
    let server = Server::start(&[]);
    run(&server, "RPUSH lock:list x").await;
    let store = connect(url_with_documented_acl(&server).await).await;
    for (bad, cause) in
        [("lock:list", "WRONGTYPE"), ("forbidden", "NOPERM"), ("__tenure:1:token", "__tenure:")]
    {
        let bad = name(bad);
        let (good, bad) =
            tokio::join!(biased; send_all(&store, acquire(1)), send(&store, &bad, acquire(1)));
        assert_eq!(tokens(&good).len(), COUNT);
        let error = bad.unwrap_err();
        assert!(error.failure() == REFUSED && error.to_string().contains(cause), "{error}");
        assert_eq!(send_all(&store, release(1)).await, [Reply::Released; COUNT]);
    }
}

#[tokio::test]
async fn batches_resume_after_the_scripts_were_flushed() {
    let server = Server::start(&[]);
    let store = server.store().await;
    run(&server, "SCRIPT FLUSH").await;
    let grants = send_all(&store, acquire(1)).await;
    let before = script_count(&server).await;
    assert_eq!(send_all(&store, acquire(1)).await, grants);
    assert_eq!(script_count(&server).await - before, 2);
}

#[tokio::test]
async fn the_release_of_a_cancelled_acquire_does_not_overtake_it() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let locks = [lock(0), lock(1)];
    let mut acquires = locks.each_ref().map(|lock| Box::pin(send(&store, lock, acquire(1))));
    for acquire in &mut acquires {
        assert!(poll!(acquire).is_pending());
    }
    drop(acquires);
    assert_eq!(send(&store, &locks[1], release(1)).await.unwrap(), Reply::Released);
}

#[tokio::test]
async fn a_batch_that_aborts_is_unknown_for_every_entry() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = connect(proxy.url()).await;
    // A request that was answered, but is still in progress for its caller.
    let first = name("first");
    let answered = proxy.answered();
    let mut first = Box::pin(send(&store, &first, acquire(1)));
    assert!(poll!(&mut first).is_pending());
    answered.await;
    proxy.intercept(|request| {
        let is_batch = String::from_utf8_lossy(request).contains(Script::BATCH.sha1);
        is_batch.then(|| b"-OOM command not allowed script: on @user_script:9.\r\n".to_vec())
    });
    for result in send_each(&store, acquire(1)).await {
        let error = result.unwrap_err();
        assert_eq!((error.failure(), error.code()), (UNKNOWN, Some("OOM")), "{error}");
    }
}

#[tokio::test]
async fn an_unanswered_batch_replaces_the_connection() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = connect(proxy.url()).await;
    let first = lock(0);
    proxy.swallow(true);
    let mut first = Box::pin(send(&store, &first, acquire(1)));
    assert!(poll!(&mut first).is_pending());
    assert!(
        send_with_timeout(&store, &lock(1), acquire(1), Duration::from_millis(200)).await.is_err()
    );
    proxy.swallow(false);
    next_token(&store, &lock(2)).await;
    assert_eq!(proxy.connections(), 2);
}

/// Some proxies look like one server, but refuse a script with keys of several shards.
#[tokio::test]
async fn after_crossslot_requests_are_sent_alone() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let mut taps = proxy.tap();
    tokio::spawn(async move {
        let mut tap = taps.recv().await.unwrap();
        while let Some(reply) = tap.from_server.recv().await {
            let reply = String::from_utf8(reply).unwrap().replace("-NOSCRIPT", "-CROSSSLOT");
            tap.to_client.send(reply.into()).unwrap();
        }
    });
    let store = connect(proxy.url()).await;
    run(&server, "SCRIPT FLUSH").await;
    server.raw::<()>(&["SCRIPT", "LOAD", Script::ACQUIRE.source]).await;
    let grants = send_all(&store, acquire(1)).await;
    assert_eq!(tokens(&grants).len(), COUNT);
    let before = script_count(&server).await;
    assert_eq!(send_all(&store, acquire(1)).await, grants);
    assert_eq!(script_count(&server).await - before, COUNT as u64);
}
