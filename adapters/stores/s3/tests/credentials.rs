//! Tests the order in which sources of credentials are tried. The test changes the environment, so
//! it is the only one in this program.
#![expect(clippy::unwrap_used, reason = "these are tests")]

use std::{
    env,
    ffi::OsStr,
    fs,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use reqsign_core::time::Timestamp;
use tenure_asking::*;
use tenure_core::{Failure, Reply};
use tenure_s3::{S3Store, init};
use tenure_servers::{
    Proxy,
    s3::{self, KEY_ID, SECRET},
};
use tenure_store::ErrorKind;
use tokio::time::sleep;

const PAUSE: Duration = Duration::from_millis(100);

#[test]
fn credentials_come_from_the_chain_and_are_loaded_again_when_they_expire() {
    let home_folder = tempfile::tempdir().unwrap();
    let minio = s3::start_minio().unwrap();
    let home = home_folder.path();
    let port = minio.port();

    // Start from an environment without credentials.
    let set = |name: &str, value: &dyn AsRef<OsStr>| {
        // SAFETY: no other thread of this program uses the environment.
        unsafe { env::set_var(name, value) }
    };
    for (name, _) in env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("AWS_")) {
        // SAFETY: as above.
        unsafe { env::remove_var(name) }
    }
    #[cfg(unix)]
    set("LATIN_1", &<OsStr as std::os::unix::ffi::OsStrExt>::from_bytes(b"\xe9"));
    set("HOME", &home);
    set("AWS_CONFIG_FILE", &home.join("config"));
    set("AWS_SHARED_CREDENTIALS_FILE", &home.join("credentials"));
    set("AWS_EC2_METADATA_DISABLED", &"true");
    set("AWS_ENDPOINT_URL", &format!("http://127.0.0.1:{port}"));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(init(&s3::url(port, "test"))).unwrap();

    // Without any source, the error says which variable to set.
    let error = runtime.block_on(S3Store::connect("s3://test")).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Authentication);
    assert!(error.to_string().contains("AWS_ACCESS_KEY_ID"), "{error}");

    // A proxy acts as a container's credential endpoint.
    let container = runtime.block_on(Proxy::start(port)).unwrap();
    let json = format!(
        r#"{{"AccessKeyId":"{KEY_ID}","SecretAccessKey":"{SECRET}","Token":"","Expiration":"2999-01-01T00:00:00Z"}}"#
    );
    container.respond("GET /role ", usize::MAX, "200 OK", &json);
    let role = format!("http://127.0.0.1:{}/role", container.port());
    set("AWS_CONTAINER_CREDENTIALS_FULL_URI", &role);
    runtime.block_on(S3Store::connect("s3://test")).unwrap();

    // A configured source that fails is reported, and the container's role does not replace it.
    let connections_before = container.connections();
    fs::write(home.join("token"), "jwt-s3cr3t").unwrap();
    set("AWS_ROLE_ARN", &"arn:aws:iam::000000000000:role/pod");
    set("AWS_WEB_IDENTITY_TOKEN_FILE", &home.join("token"));
    for (status, code, kind) in [
        ("503 No", "ServiceUnavailable", ErrorKind::Unreachable),
        ("400 No", "ThrottlingException", ErrorKind::Unreachable),
        ("400 No", "IDPCommunicationError", ErrorKind::Unreachable),
        ("403 No", "AccessDenied", ErrorKind::Authentication),
    ] {
        let sts = runtime.block_on(Proxy::start(port)).unwrap();
        let body =
            format!("<R><Error><Code>{code}</Code><Message>jwt-s3cr3t</Message></Error></R>");
        sts.respond("POST /", usize::MAX, status, &body);
        set("AWS_ENDPOINT_URL_STS", &format!("http://127.0.0.1:{}", sts.port()));
        let error = runtime.block_on(S3Store::connect("s3://test")).unwrap_err();
        let text = error.to_string();
        assert!(error.kind() == kind && text.contains(code) && !text.contains("s3cr3t"), "{text}");
    }
    assert_eq!(container.connections(), connections_before);
    fs::remove_file(home.join("token")).unwrap();
    let error = runtime.block_on(S3Store::connect("s3://test")).unwrap_err();
    assert!(error.to_string().contains("/token: No such file"), "{error}");
    set("AWS_ROLE_ARN", &"");

    // Two profiles get their credentials from a script, which each of the next steps rewrites.
    let profile = |name: &str| {
        format!("[profile {name}]\ncredential_process = sh {}\n", home.join(name).display())
    };
    fs::write(home.join("config"), profile("failing") + &profile("slow")).unwrap();
    runtime.block_on(a_failing_source_is_not_replaced(home, port, &container));
    runtime.block_on(a_slow_refresh_delays_no_request(home, port));
    runtime.block_on(a_denial_loads_the_credentials_file_again(home, port));

    // A key in the environment takes precedence, so the container's endpoint is not asked.
    set("AWS_ACCESS_KEY_ID", &KEY_ID);
    set("AWS_SECRET_ACCESS_KEY", &SECRET);
    let connections_before = container.connections();
    runtime.block_on(S3Store::connect("s3://test")).unwrap();
    assert_eq!(container.connections(), connections_before);
}

/// Returns a shell command that prints a key as a `credential_process` does. The key expires after
/// `seconds`.
fn print_key(id: &str, seconds: u64) -> String {
    let expiry = (Timestamp::now() + Duration::from_secs(seconds)).format_rfc3339_zulu();
    format!(
        r#"echo '{{"Version":1,"AccessKeyId":"{id}","SecretAccessKey":"{SECRET}","Expiration":"{expiry}"}}'"#
    )
}

/// Connects through a proxy, and acquires the lock that is named after the profile.
async fn holder(port: u16, profile: &str) -> (Proxy, S3Store) {
    let proxy = Proxy::start(port).await.unwrap();
    let url = format!("s3://test?profile={profile}&endpoint=http://127.0.0.1:{}", proxy.port());
    let store = S3Store::connect(&url).await.unwrap();
    execute(&store, &name(profile), acquire(1)).await.unwrap();
    (proxy, store)
}

/// Rejects the requests that are signed with [`KEY_ID`]. Returns a flag that is set once a request
/// is signed with another key.
fn reject_the_key(proxy: &Proxy, status: u16, code: &'static str) -> Arc<AtomicBool> {
    let saw_another = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&saw_another);
    proxy.intercept(move |request| {
        let request = String::from_utf8_lossy(request);
        let is_old = request.split_once("Credential=")?.1.starts_with(KEY_ID);
        if !is_old {
            flag.store(true, Ordering::Relaxed);
        }
        let body = format!("<Error><Code>{code}</Code></Error>");
        is_old.then(|| format!("HTTP/1.1 {status} No\r\nconnection: close\r\n\r\n{body}").into())
    });
    saw_another
}

async fn a_failing_source_is_not_replaced(home: &Path, port: u16, container: &Proxy) {
    let script = home.join("failing");
    let lock = name("failing");
    fs::write(&script, print_key(KEY_ID, 3_600)).unwrap();
    let (proxy, store) = holder(port, "failing").await;
    let connections_before = container.connections();
    fs::write(&script, "echo >> $0.runs; exit 1").unwrap();
    reject_the_key(&proxy, 400, "ExpiredToken");
    // Wait for the script's second run, by which time the first failure has had all its effects.
    in_time(async {
        while fs::read(home.join("failing.runs")).unwrap_or_default().len() < 2 {
            let error = execute(&store, &lock, renew(1)).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::Authentication);
            assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
            sleep(PAUSE).await;
        }
    })
    .await;
    assert_eq!(container.connections(), connections_before);
    proxy.intercept(|_| None);
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
}

async fn a_slow_refresh_delays_no_request(home: &Path, port: u16) {
    let script = home.join("slow");
    let lock = name("slow");
    fs::write(&script, print_key(KEY_ID, 30)).unwrap();
    let (_proxy, store) = holder(port, "slow").await;
    let wait = "touch $0.busy; for _ in $(seq 600); do [ -e $0.busy ] && sleep 0.1; done";
    fs::write(&script, format!("{wait}; {}", print_key("next", 3_600))).unwrap();
    let busy = home.join("slow.busy");
    in_time(async {
        while !busy.exists() {
            execute(&store, &lock, renew(1)).await.unwrap();
            sleep(PAUSE).await;
        }
        execute(&store, &lock, renew(1)).await.unwrap();
    })
    .await;

    // No request is waiting for the new key, which the server does not know.
    fs::remove_file(busy).unwrap();
    let error = in_time(async {
        loop {
            match execute(&store, &lock, renew(1)).await {
                Ok(_) => sleep(PAUSE).await,
                Err(error) => break error,
            }
        }
    });
    assert_eq!(error.await.code(), Some("InvalidAccessKeyId"));
}

async fn a_denial_loads_the_credentials_file_again(home: &Path, port: u16) {
    let write = |id: &str| {
        let keys = format!("[file]\naws_access_key_id = {id}\naws_secret_access_key = {SECRET}\n");
        fs::write(home.join("credentials"), keys).unwrap();
    };
    write(KEY_ID);
    let (proxy, store) = holder(port, "file").await;
    let lock = name("file");
    let saw_another = reject_the_key(&proxy, 403, "AccessDenied");
    // A waiter must not wait for a permission that the same key will never have.
    let failure = execute(&store, &lock, renew(1)).await.unwrap_err().failure();
    assert_eq!(failure, Failure::Refused { permanent: true, retry_after: None });
    write("next");
    in_time(async {
        while !saw_another.load(Ordering::Relaxed) {
            execute(&store, &lock, renew(1)).await.unwrap_err();
            sleep(PAUSE).await;
        }
    })
    .await;
}
