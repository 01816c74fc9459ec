//! Tests the store on a real API server, directly and through a proxy.
//!
//! In `acquire(n)` and `granted(n, token)`, `n` identifies an attempt and determines its nonce.
#![expect(clippy::unwrap_used, reason = "these are tests")]

use std::{
    fs,
    net::Ipv4Addr,
    path::PathBuf,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, SystemTime},
};

use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};
use tempfile::TempDir;
use tenure_asking::*;
use tenure_core::{Failure, Reply, RequestKind};
use tenure_kubernetes::{KubernetesStore, init};
use tenure_servers::{
    Proxy, Server,
    kubernetes::{self as k8s, ADMIN, GUEST, LOCKER},
};
use tenure_store::{BreakOutcome, ConnectError, ErrorKind, Inspection, Store as _};
use tenure_support::tls;
use tokio::{
    net::{TcpListener, TcpStream},
    time::sleep,
};

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/locks/leases";
const PAUSE: Duration = Duration::from_millis(100);

/// The shared cluster, and a separate kubeconfig for each test.
struct Cluster {
    /// The cluster's etcd and its API server, in that order.
    servers: Arc<[Server; 2]>,
    folder: TempDir,
}

impl Cluster {
    fn new() -> Self {
        static SERVERS: Mutex<Weak<[Server; 2]>> = Mutex::new(Weak::new());
        let mut shared = SERVERS.lock().unwrap();
        let servers = shared.upgrade().unwrap_or_else(|| Arc::new(k8s::start().unwrap()));
        *shared = Arc::downgrade(&servers);
        Self { servers, folder: tempfile::tempdir().unwrap() }
    }

    fn port(&self) -> u16 {
        self.servers[1].port()
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes the kubeconfig, and returns an address that takes its namespace from there.
    fn url(&self, cluster: &str, user: &str) -> String {
        k8s::write_kubeconfig(&self.file("config"), cluster, user).unwrap();
        format!("k8s://?kubeconfig={}", self.file("config").display())
    }

    /// Returns an address that logs in with this bearer token.
    fn url_as(&self, token: &str) -> String {
        self.url(&k8s::cluster(self.port()), &format!("token: {token}"))
    }

    /// Returns an address whose credentials come from the shell script `plugin`.
    fn url_with_plugin(&self) -> String {
        let version = "apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never";
        let args = format!("['{}']", self.file("plugin").display());
        let user = format!("exec: {{{version}, command: sh, args: {args}}}");
        self.url(&k8s::cluster(self.port()), &user)
    }

    async fn store(&self) -> KubernetesStore {
        KubernetesStore::connect(&self.url_as(LOCKER)).await.unwrap()
    }

    /// Reads the Lease object with this name directly from the API server.
    fn lease(&self, name: &str) -> Value {
        let body = k8s::request(self.port(), "GET", &format!("{LEASES}/{name}"), "").unwrap();
        serde_json::from_str(&body).unwrap()
    }

    /// Starts a proxy that receives plain HTTP, and forwards it to the API server over TLS. Returns
    /// it with the `cluster` entry of a kubeconfig that uses it.
    async fn proxy(&self) -> (Proxy, String) {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let proxy = Proxy::start(listener.local_addr().unwrap().port()).await.unwrap();
        let config = tls::Settings::default().with_verify(tls::Verify::Nothing).client_config();
        let tls = tokio_rustls::TlsConnector::from(Arc::new(config.unwrap()));
        let port = self.port();
        tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                let server = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.unwrap();
                let mut server = tls.connect(Ipv4Addr::LOCALHOST.into(), server).await.unwrap();
                tokio::spawn(async move {
                    tokio::io::copy_bidirectional(&mut client, &mut server).await
                });
            }
        });
        let cluster = format!("server: 'http://127.0.0.1:{}'", proxy.port());
        (proxy, cluster)
    }

    async fn proxied(&self) -> (Proxy, KubernetesStore) {
        let (proxy, cluster) = self.proxy().await;
        let url = self.url(&cluster, &format!("token: {LOCKER}"));
        (proxy, KubernetesStore::connect(&url).await.unwrap())
    }
}

#[tokio::test]
async fn a_lock_is_a_lease_as_client_go_reads_it() {
    let cluster = Cluster::new();
    let lock = name("layout");
    let store = cluster.store().await;
    let term = Duration::from_millis(20_001);
    let request = RequestKind::Acquire { nonce: nonce(1), term, block: false };
    execute(&store, &lock, request).await.unwrap();

    // The TTL is rounded up to whole seconds, and the holder's identity ends with the nonce.
    let spec = cluster.lease("layout")["spec"].take();
    assert_eq!((&spec["leaseDurationSeconds"], &spec["leaseTransitions"]), (&json!(21), &json!(0)));
    assert!(spec["holderIdentity"].as_str().unwrap().ends_with(&nonce(1).to_string()));

    // The first 19 characters are the time in whole seconds, which is all that client-go compares.
    let mut second = spec["renewTime"].as_str().unwrap()[..19].to_owned();
    for _ in 0..4 {
        execute(&store, &lock, renew(1)).await.unwrap();
        let next = cluster.lease("layout")["spec"]["renewTime"].as_str().unwrap()[..19].to_owned();
        assert!(next > second, "{next} after {second}");
        second = next;
    }

    // A release empties the holder's identity, and the next grant counts one transition.
    execute(&store, &lock, release(1)).await.unwrap();
    assert_eq!(cluster.lease("layout")["spec"]["holderIdentity"], "");
    assert_eq!(execute(&cluster.store().await, &lock, acquire(2)).await.unwrap(), granted(2, 2));
    assert_eq!(cluster.lease("layout")["spec"]["leaseTransitions"], 1);
}

#[tokio::test]
async fn another_programs_lease_is_respected_shown_and_kept() {
    let cluster = Cluster::new();
    let lock = name("foreign");
    let lease = "metadata: {name: foreign, labels: {team: a}, annotations: {note: b}}\n\
        spec: {holderIdentity: pod-7, leaseDurationSeconds: 3600, leaseTransitions: 41, \
        renewTime: '2001-01-01T00:00:00.000000Z'}";
    k8s::request(cluster.port(), "POST", LEASES, lease).unwrap();

    // The other program's Lease is busy. Its token is its 41 transitions plus one.
    let store = cluster.store().await;
    let busy = execute(&store, &lock, acquire(1)).await.unwrap();
    assert!(matches!(busy, Reply::Busy { holder, .. } if holder == Some(token(42))), "{busy:?}");
    let admin = store.admin().unwrap();
    // The Leases of other tests can fill the first page.
    let listed = sql::list_all(&store, b"foreign").await;
    assert_eq!(listed[0].grants[0].holder.as_deref(), Some("pod-7"));
    assert_eq!(store.leaders().unwrap().look(&lock).await.unwrap().unwrap().value, b"pod-7");

    // After a break, Tenure gets the next token.
    assert_ne!(admin.break_lock(&lock, token(42)).await.unwrap(), BreakOutcome::NotHeld);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 43));
    let metadata = cluster.lease("foreign")["metadata"].take();
    assert_eq!(
        (&metadata["labels"]["team"], &metadata["annotations"]["note"]),
        (&json!("a"), &json!("b"))
    );
}

#[tokio::test]
async fn a_renewal_does_not_recreate_a_deleted_lease() {
    let cluster = Cluster::new();
    let lock = name("deleted");
    let store = cluster.store().await;
    execute(&store, &lock, acquire(1)).await.unwrap();
    k8s::request(cluster.port(), "DELETE", &format!("{LEASES}/deleted"), "").unwrap();
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
}

#[tokio::test]
async fn an_exhausted_token_counter_is_refused_and_does_not_wrap() {
    let cluster = Cluster::new();
    let lease = "metadata: {name: full}\nspec: {leaseTransitions: 2147483647}";
    k8s::request(cluster.port(), "POST", LEASES, lease).unwrap();
    let error = execute(&cluster.store().await, &name("full"), acquire(1)).await.unwrap_err();
    assert!(error.to_string().contains("2^31 tokens"), "{error}");
}

#[tokio::test]
async fn a_leases_age_comes_from_the_servers_timestamp() {
    let cluster = Cluster::new();
    let lock = name("aged");
    execute(&cluster.store().await, &lock, acquire(1)).await.unwrap();
    let stamp = |lease: Value| lease["metadata"]["managedFields"][0]["time"].to_string();
    let first = stamp(cluster.lease("aged"));
    sleep(Duration::from_millis(1_100)).await;
    execute(&cluster.store().await, &lock, renew(1)).await.unwrap();
    assert!(stamp(cluster.lease("aged")) > first);

    let (proxy, store) = cluster.proxied().await;
    let head = "200 OK\r\ndate: Fri, 01 Jan 2100 00:00:00 GMT";
    proxy.respond("GET", 1, head, &cluster.lease("aged").to_string());
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));
}

#[tokio::test]
async fn the_timestamp_is_trusted_only_on_a_server_known_to_update_it() {
    let cluster = Cluster::new();
    let versions = [
        ("200 OK", r#"{"major":"1","minor":"24","gitVersion":"v1.24.17"}"#, false),
        ("200 OK", r#"{"major":"1","minor":"24+","gitVersion":"v1.24.17-eks-5e0fdde"}"#, false),
        ("200 OK", r#"{"major":"1","minor":"9"}"#, false),
        ("200 OK", r#"{"major":"","minor":"","gitVersion":"v0.0.0-master"}"#, false),
        ("200 OK", "<html>", false),
        ("403 Forbidden", r#"{"major":"1","minor":"30"}"#, false),
        ("200 OK", r#"{"major":"1","minor":"25+"}"#, true),
        ("200 OK", r#"{"major":"","minor":"","gitVersion":"v1.30.2-gke.100"}"#, true),
    ];
    for (number, (status, version, is_trusted)) in versions.into_iter().enumerate() {
        let lease = format!("versioned-{number}");
        execute(&cluster.store().await, &name(&lease), acquire(1)).await.unwrap();
        let (proxy, server) = cluster.proxy().await;
        proxy.respond("GET /version", usize::MAX, status, version);
        let url = cluster.url(&server, &format!("token: {LOCKER}"));
        let store = KubernetesStore::connect(&url).await.unwrap();

        let head = "200 OK\r\ndate: Fri, 01 Jan 2100 00:00:00 GMT";
        proxy.respond("GET", 1, head, &cluster.lease(&lease).to_string());
        let reply = execute(&store, &name(&lease), acquire(2)).await.unwrap();
        assert_eq!(reply == granted(2, 2), is_trusted, "{version}: {reply:?}");
        assert_eq!(store.guarantees().findings.is_empty(), is_trusted, "{version}");
        let status = store.admin().unwrap().status(&name(&lease)).await.unwrap();
        assert_eq!(status.grants[0].lingers == Duration::MAX, !is_trusted, "{version}");
    }
}

#[tokio::test]
async fn permissions_and_the_namespace_are_checked_when_connecting() {
    let cluster = Cluster::new();
    let refused = async |url: String| KubernetesStore::connect(&url).await.unwrap_err();
    assert_eq!(refused(cluster.url_as(GUEST)).await.kind(), ErrorKind::Permission);
    let error = refused(cluster.url_as("wrong-s3cr3t")).await;
    assert_eq!(error.kind(), ErrorKind::Authentication);
    assert!(!format!("{error:?} {:?}", cluster.store().await).contains("s3cr3t"));

    let elsewhere = cluster.url_as(ADMIN).replace("//?", "//new?");
    assert_eq!(refused(elsewhere.clone()).await.kind(), ErrorKind::NotInitialised);
    init(&elsewhere).await.unwrap();
    let store = KubernetesStore::connect(&elsewhere).await.unwrap();
    assert!(store.scope().unwrap().starts_with("namespace new at 127.0.0.1:"));

    let rule = "rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get]}]";
    k8s::grant(cluster.port(), "guest", &format!("metadata: {{name: reader}}\n{rule}")).unwrap();
    let reader = KubernetesStore::connect(&cluster.url_as(GUEST)).await.unwrap();
    assert!(reader.guarantees().findings[0].text.contains("may not write"));
    assert_eq!(reader.inspect(&name("rights")).await.unwrap(), Inspection::Free);
    let denied = execute(&reader, &name("rights"), acquire(1)).await.unwrap_err();
    assert_eq!(denied.kind(), ErrorKind::Permission);
}

#[tokio::test]
async fn the_certificate_is_verified_and_a_plugin_logs_in() {
    let cluster = Cluster::new();
    let ca = cluster.servers[1].folder().join("apiserver.crt");
    let server = format!("server: 'https://127.0.0.1:{}'", cluster.port());
    let trusted = format!("{server}, certificate-authority: '{}'", ca.display());
    let credential = json!({
        "apiVersion": "client.authentication.k8s.io/v1",
        "kind": "ExecCredential",
        "status": { "token": LOCKER },
    });
    fs::write(cluster.file("token"), credential.to_string()).unwrap();
    let plugin = |script: &str| {
        let version = "apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never";
        let args = format!("[-c, '{script}', '{}']", cluster.file("token").display());
        format!("exec: {{{version}, command: sh, args: {args}}}")
    };
    let connect =
        async |server: &str, user: &str| KubernetesStore::connect(&cluster.url(server, user)).await;
    connect(&trusted, &plugin("cat $0")).await.unwrap();
    let misnamed = format!("{trusted}, tls-server-name: other.invalid");
    assert_eq!(connect(&misnamed, &plugin("cat $0")).await.unwrap_err().kind(), ErrorKind::Tls);
    let failed = connect(&trusted, &plugin("cat $0; echo log in first >&2; exit 1")).await;
    let text = failed.unwrap_err().to_string();
    assert!(text.contains("log in first") && !text.contains("s3cr3t"), "{text}");
}

#[tokio::test]
async fn expired_credentials_are_loaded_again() {
    let cluster = Cluster::new();
    let lock = name("expired");
    let (proxy, server) = cluster.proxy().await;
    let url = cluster.url(&server, &format!("token: {LOCKER}"));
    let store = KubernetesStore::connect(&url).await.unwrap();
    execute(&store, &lock, acquire(1)).await.unwrap();
    proxy.intercept(|request| {
        let expired = "HTTP/1.1 401 Unauthorized\r\nconnection: close\r\n\r\n";
        String::from_utf8_lossy(request).contains(LOCKER).then(|| expired.into())
    });
    let error = execute(&store, &lock, renew(1)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Authentication);
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
    cluster.url(&server, &format!("token: {ADMIN}"));
    in_time(async { while execute(&store, &lock, renew(1)).await.is_err() {} }).await;
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
}

#[tokio::test]
async fn throttling_and_conflicts_cost_no_lease() {
    let cluster = Cluster::new();
    let lock = name("throttled");
    let (proxy, store) = cluster.proxied().await;
    proxy.respond("POST", 2, "409 Conflict", "{}");
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    proxy.respond("PUT", 1, "429 Too Many Requests\r\nretry-after: 600", "");
    let error = execute(&store, &lock, renew(1)).await.unwrap_err();
    let retry_after = Some(Duration::from_secs(600));
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after });
    assert_eq!(error.kind(), ErrorKind::Overloaded);

    proxy.respond("PUT", 1, "503 Service Unavailable\r\nretry-after: 600", "");
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap_err().failure(), Failure::Unknown);
    let failure = execute(&store, &lock, renew(1)).await.unwrap_err().failure();
    assert!(matches!(failure, Failure::Refused { permanent: false, retry_after: Some(_) }));
    proxy.respond("PUT", 2, "409 Conflict", "{}");
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
}

#[tokio::test]
async fn a_denial_by_a_server_that_is_starting_is_temporary() {
    let cluster = Cluster::new();
    let (proxy, server) = cluster.proxy().await;
    let url = cluster.url(&server, &format!("token: {LOCKER}"));
    for (denial, readiness, kind) in [
        (403, 403, ErrorKind::Unreachable),
        (403, 500, ErrorKind::Unreachable),
        (401, 500, ErrorKind::Unreachable),
        (401, 429, ErrorKind::Unreachable),
        (403, 200, ErrorKind::Permission),
        (401, 200, ErrorKind::Authentication),
        (401, 401, ErrorKind::Authentication),
    ] {
        proxy.intercept(move |request| {
            let is_rejected = denial == 401 && String::from_utf8_lossy(request).contains(LOCKER);
            let asks_readiness = request.starts_with(b"GET /readyz") && !is_rejected;
            let status = if asks_readiness { readiness } else { denial };
            Some(format!("HTTP/1.1 {status} X\r\nconnection: close\r\n\r\n").into())
        });
        let refused = KubernetesStore::connect(&url).await;
        let Err(ConnectError::Unreachable(error)) = refused else { panic!("{refused:?}") };
        let failure =
            Failure::Refused { permanent: kind != ErrorKind::Unreachable, retry_after: None };
        assert_eq!((error.kind(), error.failure()), (kind, failure), "{denial} {readiness}");
    }
}

#[tokio::test]
async fn a_denial_just_before_the_server_is_ready_is_not_reported() {
    let cluster = Cluster::new();
    let (proxy, store) = cluster.proxied().await;
    proxy.respond("GET", 1, "403 Forbidden", "{}");
    assert_eq!(execute(&store, &name("ready"), acquire(1)).await.unwrap(), granted(1, 1));
}

#[tokio::test]
async fn a_denial_names_the_lease_and_its_lock() {
    let cluster = Cluster::new();
    let (proxy, store) = cluster.proxied().await;
    let lease = r#"the Lease 902ede952d98fb7b54e6f53ee616df87eb129958d28f4df5dcaf2c79f3dc1912.lock-hash.tenure (the lock "job~slot~0")"#;
    for method in ["GET /apis", "POST"] {
        proxy.respond(method, usize::MAX, "403 Forbidden", "{}");
        let text = execute(&store, &name("job~slot~0"), acquire(1)).await.unwrap_err().to_string();
        assert!(text.contains(lease), "{text}");
    }
}

#[expect(clippy::disallowed_methods, reason = "credentials expire by the wall clock")]
fn in_seconds(seconds: u64) -> SystemTime {
    SystemTime::now() + Duration::from_secs(seconds)
}

/// Returns a shell command that prints `status` as a credential plugin does.
fn print_credential(mut status: Value, expiry: SystemTime) -> String {
    status["expirationTimestamp"] = Timestamp::try_from(expiry).unwrap().to_string().into();
    let version = "client.authentication.k8s.io/v1";
    let output = json!({ "apiVersion": version, "kind": "ExecCredential", "status": status });
    format!("printf %s '{output}'")
}

#[tokio::test]
async fn a_slow_plugin_delays_no_request() {
    let cluster = Cluster::new();
    let lock = name("slow-plugin");
    let script = cluster.file("plugin");
    let busy = cluster.file("plugin.busy");
    fs::write(&script, print_credential(json!({ "token": LOCKER }), in_seconds(30))).unwrap();
    let store = KubernetesStore::connect(&cluster.url_with_plugin()).await.unwrap();
    let wait = "touch $0.busy; for _ in $(seq 600); do [ -e $0.busy ] && sleep 0.1; done";
    let next = print_credential(json!({ "token": "unknown" }), in_seconds(3_600));
    fs::write(&script, format!("{wait}; {next}")).unwrap();
    in_time(async {
        execute(&store, &lock, acquire(1)).await.unwrap();
        while !busy.exists() {
            execute(&store, &lock, renew(1)).await.unwrap();
            sleep(PAUSE).await;
        }
        execute(&store, &lock, renew(1)).await.unwrap();
    })
    .await;

    // No request is waiting for the new token, which the server does not know.
    fs::remove_file(busy).unwrap();
    let error = in_time(async {
        loop {
            match execute(&store, &lock, renew(1)).await {
                Ok(_) => sleep(PAUSE).await,
                Err(error) => break error,
            }
        }
    });
    assert_eq!(error.await.code(), Some("401"));
}

/// Replaces a client certificate by calling `install`, and renews until the first one has expired.
async fn outlives_its_certificate(
    cluster: &Cluster,
    url: &str,
    lock: &str,
    install: impl Fn([String; 2], SystemTime),
) {
    let issue =
        |expiry| install(k8s::client_certificate(&cluster.servers[1], expiry).unwrap(), expiry);
    let lock = name(lock);
    let expiry = in_seconds(15);
    issue(expiry);
    let store = KubernetesStore::connect(url).await.unwrap();
    issue(in_seconds(3_600));
    execute(&store, &lock, acquire(1)).await.unwrap();
    // The renewals keep a connection with the old certificate open.
    while in_seconds(0) < expiry + Duration::from_secs(1) {
        let _ = execute(&store, &lock, renew(1)).await;
        sleep(PAUSE).await;
    }
    in_time(async { while execute(&store, &lock, renew(1)).await.is_err() {} }).await;
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
}

#[tokio::test]
async fn a_plugins_certificate_is_renewed() {
    let cluster = Cluster::new();
    let install = |[certificate, key]: [String; 2], expiry| {
        let status = json!({ "clientCertificateData": certificate, "clientKeyData": key });
        fs::write(cluster.file("plugin"), print_credential(status, expiry)).unwrap();
    };
    outlives_its_certificate(&cluster, &cluster.url_with_plugin(), "issued", install).await;
}

#[tokio::test]
async fn certificate_files_are_read_again() {
    let cluster = Cluster::new();
    let user = "client-certificate: client.crt, client-key: client.key";
    let install = |[certificate, key]: [String; 2], _| {
        fs::write(cluster.file("client.crt"), certificate).unwrap();
        fs::write(cluster.file("client.key"), key).unwrap();
    };
    let url = cluster.url(&k8s::cluster(cluster.port()), user);
    outlives_its_certificate(&cluster, &url, "mounted", install).await;
}

#[tokio::test]
async fn a_denial_reads_the_token_file_of_the_same_context_again() {
    let cluster = Cluster::new();
    let lock = name("token-file");
    let (proxy, server) = cluster.proxy().await;
    fs::write(cluster.file("token"), LOCKER).unwrap();
    let store = KubernetesStore::connect(&cluster.url(&server, "tokenFile: token")).await.unwrap();
    execute(&store, &lock, acquire(1)).await.unwrap();
    proxy.intercept(|request| {
        let request = String::from_utf8_lossy(request);
        let denied = "HTTP/1.1 403 Forbidden\r\nconnection: close\r\n\r\n";
        (request.contains("/leases") && request.contains(LOCKER)).then(|| denied.into())
    });
    let config = fs::read_to_string(cluster.file("config")).unwrap();
    let switched = config.replace("current-context: test", "current-context: other");
    fs::write(cluster.file("next"), ADMIN).unwrap();
    fs::write(cluster.file("config"), switched.replace("File: token", "File: next")).unwrap();
    in_time(async { while execute(&store, &lock, renew(1)).await.is_err() {} }).await;
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
}

#[tokio::test]
async fn a_listing_has_pages_and_hashed_names() {
    let cluster = Cluster::new();
    let store = cluster.store().await;
    for number in 0..105 {
        execute(&store, &name(&format!("Job/{number}")), acquire(1)).await.unwrap();
    }
    let mut count = 0;
    let mut cursor = None;
    let mut pages = 0;
    while pages == 0 || cursor.is_some() {
        let page = store.admin().unwrap().list(b"Job/", cursor.as_deref()).await.unwrap();
        count += page.locks.len();
        cursor = page.next;
        pages += 1;
    }
    assert_eq!((count, pages), (105, 2));
}

/// The server accepts every `PUT`, and returns the new version to later reads.
#[tokio::test]
async fn a_server_that_ignores_the_version_is_refused() {
    let unused = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let proxy = Proxy::start(unused.local_addr().unwrap().port()).await.unwrap();
    let version = AtomicU64::new(1);
    proxy.intercept(move |request| {
        if request.starts_with(b"PUT") {
            version.fetch_add(1, Ordering::Relaxed);
        }
        let lease = json!({ "metadata": {
            "resourceVersion": version.load(Ordering::Relaxed).to_string(),
            "annotations": { "tenure-record": r#"{"tenure":1,"token":"0"}"# },
        } });
        let status = if request.starts_with(b"POST") { 409 } else { 200 };
        Some(format!("HTTP/1.1 {status} X\r\nconnection: close\r\n\r\n{lease}").into())
    });
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("config");
    let server = format!("server: 'http://127.0.0.1:{}'", proxy.port());
    k8s::write_kubeconfig(&path, &server, &format!("token: {LOCKER}")).unwrap();
    let url = format!("kubernetes://locks?kubeconfig={}", path.display());
    let refused = KubernetesStore::connect(&url).await;
    assert!(
        matches!(&refused, Err(ConnectError::Unsafe(text)) if text.contains("outdated version")),
        "{refused:?}"
    );
}

#[tokio::test]
async fn a_malformed_kubeconfig_is_refused_with_its_file_and_line_and_no_content() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("config");
    let url = format!("kubernetes://locks?kubeconfig={}", path.display());

    let user = b"kind: Config\nusers:\n- name: a\n  user:\n    token: s3cr3t\n";
    let cases: [(&str, &[u8], u32); 9] = [
        ("indentation", b"      username: s3cr3t\n", 6),
        ("a tab", b"\tusername: s3cr3t\n", 6),
        ("an escape", b"    password: \"s3cr3t\\q\"\n", 6),
        ("an alias", b"    password: *s3cr3t\n", 6),
        ("a type", b"clusters: s3cr3t\n", 6),
        ("a variant", b"    exec:\n      interactiveMode: s3cr3t\n", 7),
        ("Latin-1", b"\n    password: s3cr3t\xe9\n", 7),
        ("syntax after a repeated key", b"kind: Config\n\nclusters: ]s3cr3t\n", 8),
        ("a second document", b"---\nkind: Config\nclusters: s3cr3t\n", 8),
    ];
    for (fault, rest, line) in cases {
        fs::write(&path, [user, rest].concat()).unwrap();
        let error = KubernetesStore::connect(&url).await.unwrap_err();

        let expected =
            format!("cannot use the kubeconfig {}: it is malformed at line {line}", path.display());
        assert_eq!(error.to_string(), expected, "{fault}");
        assert!(!format!("{error:?}").contains("s3cr3t"), "{fault}: {error:?}");
    }
}

#[tokio::test]
async fn a_bad_address_or_kubeconfig_names_the_cause_and_no_secret() {
    let folder = tempfile::tempdir().unwrap();
    let broken = folder.path().join("broken");
    fs::write(&broken, "users: [{name: a, user: {token: s3cr3t}\n").unwrap();
    let options = format!("?kubeconfig={}", broken.display());
    for (url, cause) in [
        (format!("kubernetes://locks{options}"), "malformed"),
        (format!("kubernetes://locks{options}-missing"), "failed to read"),
        (format!("kubernetes://Locks{options}"), "lower-case"),
        (format!("kubernetes://locks/name{options}"), "only a namespace"),
        (format!("kubernetes://a:s3cr3t@locks{options}"), "credentials come from"),
        (format!("kubernetes://locks{options}&token=s3cr3t"), "`token` is not supported"),
    ] {
        let text = KubernetesStore::connect(&url).await.unwrap_err().to_string();
        assert!(text.contains(cause) && !text.contains("s3cr3t"), "{url}: {text}");
    }
}
