//! Tests the store on MinIO, directly and through a proxy, and on moto, an emulator of S3.
//!
//! In `acquire(n)` and `granted(n, token)`, `n` identifies an attempt and determines its nonce.
#![expect(clippy::unwrap_used, reason = "these are tests")]

use std::{
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use tenure_asking::*;
use tenure_core::{Failure, Reply, RequestKind};
use tenure_s3::{S3Store, init};
use tenure_servers::{Proxy, Server, s3};
use tenure_store::{ConnectError, ErrorKind, FenceError, Store as _};

/// A separate bucket for one test.
struct Bucket {
    server: Arc<Server>,
    name: String,
}

impl Bucket {
    /// Names a bucket that does not exist yet, on the server that concurrent tests share.
    fn missing() -> Self {
        static MINIO: Mutex<Weak<Server>> = Mutex::new(Weak::new());
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let mut shared = MINIO.lock().unwrap();
        let server = shared.upgrade().unwrap_or_else(|| Arc::new(s3::start_minio().unwrap()));
        *shared = Arc::downgrade(&server);
        Self { server, name: format!("test{}", COUNT.fetch_add(1, Ordering::Relaxed)) }
    }

    async fn new() -> Self {
        let bucket = Self::missing();
        init(&bucket.url()).await.unwrap();
        bucket
    }

    fn url(&self) -> String {
        s3::url(self.server.port(), &self.name)
    }

    async fn store(&self) -> S3Store {
        S3Store::connect(&self.url()).await.unwrap()
    }

    /// Starts a proxy to the server, and returns it with the bucket's URL through it.
    async fn proxy(&self) -> (Proxy, String) {
        let proxy = Proxy::start(self.server.port()).await.unwrap();
        let url = s3::url(proxy.port(), &self.name);
        (proxy, url)
    }

    /// Returns a new proxy and a store that is connected through it.
    async fn proxied(&self) -> (Proxy, S3Store) {
        let (proxy, url) = self.proxy().await;
        (proxy, S3Store::connect(&url).await.unwrap())
    }
}

fn error_body(code: &str) -> String {
    format!("<Error><Code>{code}</Code><Message>It&apos;s injected.</Message></Error>")
}

/// Checks that every renewal writes a different body (S41). The server's `ETag` is a hash of the
/// body, and a waiter reclaims a lock whose `ETag` has not changed for a whole TTL.
async fn renewals_keep_a_waiter_out(bucket: &Bucket) {
    let holder = bucket.store().await;
    let waiter = bucket.store().await;
    let lock = name("nightly");
    let term = Duration::from_millis(200);
    let nonce = nonce(1);
    execute(&holder, &lock, RequestKind::Acquire { nonce, term, block: false }).await.unwrap();

    // The waiter polls less often than once per TTL, but sees a new `ETag` each time.
    for _ in 0..3 {
        let reply = execute(&waiter, &lock, acquire(2)).await.unwrap();
        assert!(matches!(reply, Reply::Busy { .. }), "{reply:?}");
        tokio::time::sleep(2 * term).await;
        let renewed = execute(&holder, &lock, RequestKind::Renew { nonce, term }).await.unwrap();
        assert_eq!(renewed, Reply::Renewed { term });
    }

    // The renewals stop. One poll shows the waiter the last `ETag`. The next one finds it
    // unchanged, and is granted the lock with token 2.
    execute(&waiter, &lock, acquire(2)).await.unwrap();
    tokio::time::sleep(2 * term).await;
    assert_eq!(execute(&waiter, &lock, acquire(2)).await.unwrap(), granted(2, 2));
    assert_eq!(execute(&holder, &lock, renew(1)).await.unwrap(), Reply::Gone);
}

async fn an_object_is_fenced(bucket: &Bucket) {
    let store = bucket.store().await;
    let key = "state/a b+é.json";
    store.change(key, token(1), |data| data.extend(b"one\n")).await.unwrap();
    // The newer holder only reads, between the older one's read and its write.
    let overtake = |data: &mut Vec<u8>| {
        let read = store.change(key, token(2), |_| {});
        tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(read)).unwrap();
        data.clear();
    };
    let stale = store.change(key, token(1), overtake).await.unwrap_err();
    assert_eq!(stale.kind(), ErrorKind::StaleToken);
    store.change(key, token(2), |data| assert_eq!(data, b"one\n")).await.unwrap();

    // Keys that belong to Tenure or are malformed are refused, and so is an object of 4 MiB.
    for key in ["nightly.lock", "tenure~probe", "../x", ""] {
        let refused = store.change(key, token(2), |_| {}).await.unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::InvalidArgument, "{key}");
    }
    let large = store.change(key, token(2), |data| data.resize(4 << 20, 0)).await.unwrap_err();
    assert!(large.to_string().contains("4 MiB"), "{large}");
}

async fn held_locks_are_listed_in_pages(bucket: &Bucket) {
    let store = bucket.store().await;
    for number in 0..105 {
        execute(&store, &name(&format!("job-{number}")), acquire(1)).await.unwrap();
    }
    execute(&store, &name("job-0"), release(1)).await.unwrap();
    execute(&store, &name("job/hashed"), acquire(1)).await.unwrap();
    execute(&store, &name("other"), acquire(1)).await.unwrap();

    // The prefix matches 105 held locks: all but the released one, plus the one with a hashed name.
    let admin = store.admin().unwrap();
    let first = admin.list(b"job", None).await.unwrap();
    let second = admin.list(b"job", Some(&first.next.unwrap())).await.unwrap();
    assert_eq!((first.locks.len() + second.locks.len(), second.next), (105, None));
    assert!(second.locks.iter().any(|lock| lock.name == name("job/hashed")));
}

#[tokio::test]
async fn a_renewal_changes_the_etag() {
    renewals_keep_a_waiter_out(&Bucket::new().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_rejects_a_write_with_a_stale_token() {
    an_object_is_fenced(&Bucket::new().await).await;
}

#[tokio::test]
async fn a_listing_has_pages_and_hashed_names() {
    held_locks_are_listed_in_pages(&Bucket::new().await).await;
}

mod moto {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn renewals_fences_and_listings_work_on_moto() {
        let bucket = Bucket { server: Arc::new(s3::start_moto().unwrap()), name: "test".into() };
        init(&bucket.url().replace("us-east-1", "eu-west-1")).await.unwrap();
        renewals_keep_a_waiter_out(&bucket).await;
        an_object_is_fenced(&bucket).await;
        held_locks_are_listed_in_pages(&bucket).await;
    }
}

#[tokio::test]
async fn errors_identify_a_missing_bucket_and_a_wrong_key() {
    let bucket = Bucket::missing();
    let missing = S3Store::connect(&bucket.url()).await.unwrap_err();
    assert_eq!((missing.kind(), missing.code()), (ErrorKind::NotInitialised, Some("NoSuchBucket")));
    for _ in 0..2 {
        init(&bucket.url()).await.unwrap();
    }
    let wrong = S3Store::connect(&bucket.url().replace("tests@", "tests/2@")).await.unwrap_err();
    assert_eq!(wrong.kind(), ErrorKind::Authentication);
    let shown = format!("{wrong} {wrong:?} {:?}", bucket.store().await);
    assert!(shown.contains("SignatureDoesNotMatch") && !shown.contains("s3cr3t"), "{shown}");
}

#[tokio::test]
async fn many_clients_probe_at_once() {
    let bucket = Bucket::new().await;
    let mut clients = tokio::task::JoinSet::new();
    for _ in 0..8 {
        let url = bucket.url().replace("/app?", "/new?");
        clients.spawn(async move { S3Store::connect(&url).await.unwrap() });
    }
    assert!(clients.join_all().await.iter().all(|store| store.guarantees().findings.is_empty()));
}

#[tokio::test]
async fn a_server_that_ignores_a_condition_is_refused() {
    let bucket = Bucket::new().await;
    for (header, cause) in [("if-none-match:", "overwrote"), ("\nif-match:", "outdated version")] {
        let (proxy, url) = bucket.proxy().await;
        proxy.intercept(move |request| {
            let accepted = "HTTP/1.1 200 OK\r\netag: \"1\"\r\nconnection: close\r\n\r\n";
            String::from_utf8_lossy(request).contains(header).then(|| accepted.into())
        });
        let Err(ConnectError::Unsafe(text)) = S3Store::connect(&url).await else { panic!() };
        assert!(text.contains(cause), "{text}");
    }
}

/// Answers 412 to each request that contains `text`.
fn reject(proxy: &Proxy, text: &'static str) {
    proxy.intercept(move |request| {
        let rejected = "HTTP/1.1 412 Precondition Failed\r\nconnection: close\r\n\r\n";
        String::from_utf8_lossy(request).contains(text).then(|| rejected.into())
    });
}

/// Ceph RGW accepts only a bare `ETag`, and other servers may accept only a quoted one.
#[tokio::test]
async fn the_etag_is_sent_in_the_form_that_the_server_accepts() {
    let bucket = Bucket::new().await;
    let lock = name("nightly");
    let (proxy, url) = bucket.proxy().await;
    reject(&proxy, "\nif-match: \"");
    let store = S3Store::connect(&url).await.unwrap();
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);

    // One conflict does not change the form.
    proxy.intercept({
        let count = AtomicUsize::new(0);
        move |request| {
            let request = String::from_utf8_lossy(request);
            let (_, version) = request.split_once("\nif-match: ")?;
            let conflict = "HTTP/1.1 409 Conflict\r\nconnection: close\r\n\r\n";
            let is_first = count.fetch_add(1, Ordering::Relaxed) == 0;
            let is_bare = !version.starts_with('"');
            (is_first || is_bare).then(|| conflict.into())
        }
    });
    let store = S3Store::connect(&url).await.unwrap();
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));
}

#[tokio::test]
async fn a_server_that_enforces_neither_form_of_the_etag_is_refused() {
    let bucket = Bucket::new().await;
    for (bare, cause) in [("412 No", "current version"), ("200 OK\r\netag: 1", "outdated version")]
    {
        let (proxy, url) = bucket.proxy().await;
        proxy.intercept(move |request| {
            let request = String::from_utf8_lossy(request);
            let (_, version) = request.split_once("\nif-match: ")?;
            let status = if version.starts_with('"') { "412 No" } else { bare };
            Some(format!("HTTP/1.1 {status}\r\nconnection: close\r\n\r\n").into())
        });
        let Err(ConnectError::Unsafe(text)) = S3Store::connect(&url).await else { panic!() };
        assert!(text.contains(cause), "{text}");
    }
}

#[tokio::test]
async fn throttling_is_temporary_and_its_delay_is_kept() {
    let bucket = Bucket::new().await;
    let lock = name("nightly");
    let (proxy, url) = bucket.proxy().await;
    proxy.respond("PUT", 2, "429 Too Many Requests\r\nretry-after: 0", "");
    let store = S3Store::connect(&url).await.unwrap();
    execute(&store, &lock, acquire(1)).await.unwrap();
    let throttled =
        Failure::Refused { permanent: false, retry_after: Some(Duration::from_secs(600)) };

    proxy.respond("PUT", 1, "429 Too Many Requests\r\nretry-after: 600", "");
    let error = execute(&store, &lock, renew(1)).await.unwrap_err();
    assert_eq!((error.failure(), error.kind()), (throttled, ErrorKind::Overloaded));

    let slow_down = "503 Slow Down\r\nretry-after: 600";
    proxy.respond("GET", 1, slow_down, &error_body("SlowDown"));
    let error = execute(&store, &name("other"), acquire(1)).await.unwrap_err();
    assert_eq!((error.failure(), error.code()), (throttled, Some("SlowDown")));
    assert!(error.to_string().ends_with("(HTTP 503 SlowDown: It's injected.)"), "{error}");

    // The write may have been executed, so the delay comes with the next request.
    proxy.respond("PUT", 1, slow_down, &error_body("SlowDown"));
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap_err().failure(), Failure::Unknown);
    let failure = execute(&store, &lock, renew(1)).await.unwrap_err().failure();
    assert!(matches!(failure, Failure::Refused { permanent: false, retry_after: Some(_) }));
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
}

#[tokio::test]
async fn conflicts_are_retried_a_limited_number_of_times() {
    let bucket = Bucket::new().await;
    let lock = name("nightly");
    let (proxy, store) = bucket.proxied().await;
    proxy.respond("PUT", 2, "409 Conflict", &error_body("ConditionalRequestConflict"));
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    proxy.respond("PUT", 1, "404 Not Found", &error_body("NoSuchKey"));
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    proxy.respond("PUT", usize::MAX, "412 Precondition Failed", "");
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap_err().kind(), ErrorKind::Overloaded);
}

#[tokio::test]
async fn an_expired_token_in_the_address_is_permanent_and_never_shown() {
    let bucket = Bucket::new().await;
    let (proxy, url) = bucket.proxy().await;
    let body = "<Error><Code>ExpiredToken</Code><Message>t0ken has expired</Message></Error>";
    proxy.respond("GET", 1, "400 Bad Request", body);
    let refused = S3Store::connect(&format!("{url}&session_token=t0ken")).await;
    let Err(ConnectError::Unreachable(error)) = refused else { panic!("{refused:?}") };
    assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
    assert_eq!(error.kind(), ErrorKind::Authentication);
    assert!(error.to_string().contains("*** has expired"), "{error}");
}

#[tokio::test]
async fn a_single_attempt_reclaims_a_lock_whose_object_is_old() {
    let bucket = Bucket::new().await;
    let lock = name("nightly");
    let record = format!(r#"{{"tenure":1,"token":"7","nonce":"{}","term":"30000000"}}"#, nonce(9));
    for (date, is_free) in [("08:01:25", false), ("08:01:35", true)] {
        let (proxy, store) = bucket.proxied().await;
        let record = record.clone();
        let day = "Sun, 20 Dec 2026";
        proxy.intercept(move |request| {
            let (etag, body) = if request.starts_with(b"GET") { (1, &*record) } else { (2, "") };
            let times = format!("last-modified: {day} 08:00:00 GMT\r\ndate: {day} {date} GMT");
            Some(
                format!(
                    "HTTP/1.1 200 OK\r\netag: {etag}\r\n{times}\r\nconnection: close\r\n\r\n{body}"
                )
                .into(),
            )
        });
        assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap() == granted(1, 8), is_free);
    }
}

#[tokio::test]
async fn an_object_of_another_program_is_not_replaced() {
    let bucket = Bucket::new().await;
    let (proxy, store) = bucket.proxied().await;
    proxy.respond("GET", 1, "200 OK\r\netag: 1", r#"{"ID":"terraform"}"#);
    let error = execute(&store, &name("state"), acquire(1)).await.unwrap_err();
    assert!(error.to_string().contains("state.lock is not a valid Tenure record"), "{error}");
}

#[tokio::test]
async fn a_rotated_password_file_is_read_again() {
    let mut minio = s3::start_minio().unwrap();
    let lock = name("nightly");
    let file = minio.folder().join("password");
    std::fs::write(&file, s3::SECRET).unwrap();
    let url = s3::url(minio.port(), "test").replace(&format!(":{}", s3::SECRET), "");
    let url = format!("{url}&password_file={}", file.display());
    init(&url).await.unwrap();
    let store = S3Store::connect(&url).await.unwrap();
    execute(&store, &lock, acquire(1)).await.unwrap();

    s3::rotate_secret(&mut minio, "an0ther-s3cr3t").unwrap();
    let rejected = in_time(async {
        loop {
            // The first request may meet a connection to the old process.
            let error = execute(&store, &lock, renew(1)).await.unwrap_err();
            if error.kind() == ErrorKind::Authentication {
                break error.failure();
            }
        }
    });
    assert_eq!(rejected.await, Failure::Refused { permanent: false, retry_after: None });
    std::fs::write(&file, "an0ther-s3cr3t").unwrap();
    in_time(async { while execute(&store, &lock, renew(1)).await.is_err() {} }).await;
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
}

#[tokio::test]
async fn a_denial_names_the_object_and_its_lock() {
    let bucket = Bucket::new().await;
    let narrow = s3::documented_policy(&bucket.name).unwrap().replace("app/*", "app/tenure*");
    let url = s3::url_with_policy(bucket.server.port(), &bucket.name, &narrow).unwrap();
    let store = S3Store::connect(&url).await.unwrap();
    let slot = execute(&store, &name("job~slot~0"), acquire(1)).await.unwrap_err();
    let done = store.fences().unwrap().install(b"job~done", token(1)).await.unwrap_err();
    let state = store.change("state", token(1), |_| {}).await.unwrap_err();
    assert_eq!([slot.kind(), done.kind(), state.kind()], [ErrorKind::Permission; 3]);
    let slot_hash = "902ede952d98fb7b54e6f53ee616df87eb129958d28f4df5dcaf2c79f3dc1912";
    let done_hash = "fac2b442b645d70b837b84554e6d658c379c50c4f6952db78dd28a4a5678d324";
    for (text, object) in [
        (slot.to_string(), format!(r#"app/~{slot_hash}.lock (the lock "job~slot~0")"#)),
        (done.to_string(), format!(r#"app/~{done_hash}~fence (the fence "job~done")"#)),
        (state.to_string(), "app/state".into()),
    ] {
        assert!(text.contains(&format!("the object {object}")), "{text}");
    }
}

#[tokio::test]
async fn throttled_fence_writes_are_retried_within_a_bound() {
    let bucket = Bucket::new().await;
    let (proxy, store) = bucket.proxied().await;
    let too_many = "429 No\r\nretry-after: 0";
    let slow_down = error_body("SlowDown");
    let append = async || store.change("state", token(1), |data| data.push(b'x')).await;
    proxy.respond("PUT", 2, too_many, "");
    append().await.unwrap();
    proxy.respond("PUT", 1, "503 Slow Down", &slow_down);
    append().await.unwrap();
    proxy.respond("PUT", 2, too_many, "");
    store.fences().unwrap().install(b"orders", token(1)).await.unwrap();
    proxy.respond("PUT", usize::MAX, too_many, "");
    assert_eq!(in_time(append()).await.unwrap_err().kind(), ErrorKind::Overloaded);

    // A conflict after a 503 may be with that very write, so the change is not made again.
    let count = AtomicUsize::new(0);
    proxy.intercept(move |request| {
        if !request.starts_with(b"PUT") {
            return None;
        }
        let status = ["503 Slow Down", "412 No"].get(count.fetch_add(1, Ordering::Relaxed))?;
        Some(format!("HTTP/1.1 {status}\r\nconnection: close\r\n\r\n{slow_down}").into())
    });
    let Err(FenceError::Store(error)) = append().await else { panic!() };
    assert_eq!(error.failure(), Failure::Unknown);
    store.change("state", token(1), |data| assert_eq!(data, b"xx")).await.unwrap();
}

#[tokio::test]
async fn a_bucket_with_object_lock_is_explained() {
    let bucket = Bucket::new().await;
    let (proxy, url) = bucket.proxy().await;
    let amazon = "<Error><Code>InvalidRequest</Code><Message>A checksum is required with Object \
                  Lock parameters</Message></Error>";
    for body in [amazon, &error_body("MissingContentMD5")] {
        proxy.respond("PUT", 1, "400 Bad Request", body);
        let text = S3Store::connect(&url).await.unwrap_err().to_string();
        assert!(text.contains("use a bucket without a default retention"), "{text}");
    }
}
