//! `rediss://`: server verification and client certificates.

use std::{env, fs, net::TcpListener, process::Command, time::Duration};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tempfile::TempDir;
use tenure_core::Reply;
use tenure_redis::RedisStore;
use tenure_servers::{Server, redis, redis_cluster};
use tenure_store::{ConnectError, ErrorKind, Store as _};

use crate::asking::*;

/// The variable that gives the server's URL to the child process that trusts the certificate.
const URL: &str = "TENURE_TEST_REDISS_URL";

/// A folder with a CA and the certificates it signed: `authority.pem`, `NAME.pem` and `NAME.key`.
struct Certificates(TempDir);

impl Certificates {
    fn new(names: &[&str]) -> Self {
        let certificates = Self(tempfile::tempdir().unwrap());
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        fs::write(certificates.path("authority.pem"), issuer.pem()).unwrap();

        for name in names {
            let key = KeyPair::generate().unwrap();
            let mut params = CertificateParams::new([(*name).to_owned()]).unwrap();
            // The default name equals the CA's, so the certificate would look self-signed.
            params.distinguished_name.push(DnType::CommonName, *name);
            let signed = params.signed_by(&key, &issuer).unwrap();
            fs::write(certificates.path(&format!("{name}.pem")), signed.pem()).unwrap();
            fs::write(certificates.path(&format!("{name}.key")), key.serialize_pem()).unwrap();
        }
        certificates
    }

    fn path(&self, file: &str) -> String {
        self.0.path().join(file).to_str().unwrap().to_owned()
    }

    /// Starts a server for `localhost`. `auth_clients` is whether it requires client certificates.
    fn server(&self, auth_clients: &str) -> Server {
        let [cert, key, authority] =
            ["localhost.pem", "localhost.key", "authority.pem"].map(|file| self.path(file));
        let files =
            ["--tls-cert-file", &cert, "--tls-key-file", &key, "--tls-ca-cert-file", &authority];
        redis::start_tls(&[&files[..], &["--tls-auth-clients", auth_clients]].concat()).unwrap()
    }
}

/// Returns the kind and text of an `Unreachable` error, and panics on any other result.
fn unreachable(outcome: Result<RedisStore, ConnectError>) -> String {
    match outcome {
        Err(ConnectError::Unreachable(error)) => format!("{}: {error}", error.kind()),
        other => panic!("expected a certificate error: {other:?}"),
    }
}

#[tokio::test]
async fn only_a_trusted_certificate_is_accepted() {
    // This branch runs in the child process that is started below.
    if let Ok(url) = env::var(URL) {
        let store = RedisStore::connect(&url).await.unwrap();
        let reply = send(&store, &name("nightly"), acquire(1)).await;
        assert!(matches!(reply, Ok(Reply::Granted { .. })), "{reply:?}");
        return;
    }

    let certificates = Certificates::new(&["localhost"]);
    let server = certificates.server("no");
    let url = format!("rediss://localhost:{}", server.peer_port());
    let error = unreachable(RedisStore::connect(&url).await);
    assert!(error.starts_with("tls: ") && error.contains("cacert=FILE"), "{error}");

    // The trusted certificates come from the environment, which a multi-threaded process cannot
    // change. So this test runs itself again in a child process.
    let trusting = Command::new(env::current_exe().unwrap())
        .args(["--exact", "tls::only_a_trusted_certificate_is_accepted", "--nocapture"])
        .env("SSL_CERT_FILE", certificates.path("authority.pem"))
        .env(URL, &url)
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&trusting.stdout);
    assert!(trusting.status.success() && output.contains("1 passed"), "{output}");
}

/// Redis requires client certificates by default.
#[tokio::test]
async fn mutual_tls_requires_trusted_client_certificate() {
    let ours = Certificates::new(&["localhost", "app"]);
    let others = Certificates::new(&["app"]);
    let server = ours.server("yes");
    let url = format!("rediss://localhost:{}", server.peer_port());
    let authority = ours.path("authority.pem");
    let url_with_cert = |certificates: &Certificates| {
        let cert = certificates.path("app.pem");
        let key = certificates.path("app.key");
        format!("{url}?cacert={authority}&cert={cert}&key={key}")
    };

    // A certificate from the server's CA is accepted.
    let store = RedisStore::connect(&url_with_cert(&ours)).await.unwrap();
    let reply = send(&store, &name("nightly"), acquire(1)).await;
    assert!(matches!(reply, Ok(Reply::Granted { .. })), "{reply:?}");

    // A missing certificate is refused, and so is one from another CA.
    let error = unreachable(RedisStore::connect(&format!("{url}?cacert={authority}")).await);
    assert!(error.contains("client certificate"), "{error}");
    unreachable(RedisStore::connect(&url_with_cert(&others)).await);
}

#[tokio::test]
async fn the_tls_options_of_other_clients_are_honoured() {
    let certificates = Certificates::new(&["localhost"]);
    let server = certificates.server("no");
    let port = server.peer_port();
    let authority = certificates.path("authority.pem");
    let by_address = format!("rediss://127.0.0.1:{port}?ssl_ca_certs={authority}");

    // These URLs connect. Those that turn off a check of the certificate cause a warning.
    for (url, warns) in [
        (format!("redis://localhost:{port}?ssl=True&ssl_ca_certs={authority}"), false),
        (format!("rediss://localhost:{port}?ssl_cert_reqs=none"), true),
        (format!("{by_address}&ssl_check_hostname=false"), true),
    ] {
        let store = connect(&url).await;
        let findings = &store.guarantees().findings;
        assert_eq!(findings.iter().any(|finding| finding.text.contains("pose as")), warns, "{url}");
    }

    // These fail: the first for the wrong host name, and the second for the untrusted CA.
    for url in [by_address, format!("rediss://localhost:{port}?ssl_check_hostname=false")] {
        assert_eq!(RedisStore::connect(&url).await.unwrap_err().kind(), ErrorKind::Tls, "{url}");
    }
}

#[tokio::test]
async fn a_port_of_the_wrong_kind_is_explained() {
    let certificates = Certificates::new(&["localhost"]);
    let server = certificates.server("no");
    for (url, remedy) in [
        (format!("redis://localhost:{}", server.peer_port()), "rediss://"),
        (format!("rediss://localhost:{}", server.port()), "use TLS on this port"),
    ] {
        let error = unreachable(RedisStore::connect(&url).await);
        assert!(error.starts_with("tls: ") && error.contains(remedy), "{error}");
    }
}

#[tokio::test]
async fn sentinels_and_their_primary_can_use_tls() {
    let certificates = Certificates::new(&["localhost", "127.0.0.1"]);
    let [cert, key, authority] =
        ["127.0.0.1.pem", "127.0.0.1.key", "authority.pem"].map(|file| certificates.path(file));
    let files = ["--tls-cert-file", &cert, "--tls-key-file", &key, "--tls-auth-clients", "no"];
    let primary = redis::start_tls(&files).unwrap();
    let settings = format!(
        "tls-port PEER_PORT\ntls-cert-file {cert}\ntls-key-file {key}\ntls-ca-cert-file {authority}\n\
         tls-auth-clients no\ntls-replication yes"
    );
    let sentinel = redis::start_sentinel_with(primary.peer_port(), &settings).unwrap();
    for (port, option) in [(sentinel.peer_port(), ""), (sentinel.port(), "&sentinel_tls=false")] {
        let url = format!("rediss+sentinel://127.0.0.1:{port}/watched?cacert={authority}{option}");
        next_token(&connect_counting(url).await, &name("nightly")).await;
    }
    assert_eq!(redis::cli(&primary, &["GET", "__tenure:1:token"]).unwrap(), "2");
}

#[tokio::test]
async fn a_discovered_node_may_have_a_certificate_for_its_address_or_the_urls_host() {
    let ours = Certificates::new(&["localhost", "127.0.0.1", "other.invalid"]);
    let nodes = redis_cluster::start(2, &["--tls-auth-clients", "no"]).unwrap();
    let set = |node, words: [&str; 4]| redis::cli(node, &[&["CONFIG", "SET"], &words[..]].concat());
    let install = |node, certificates: &Certificates, host: &str| {
        let [cert, key] = ["pem", "key"].map(|it| certificates.path(&format!("{host}.{it}")));
        set(node, ["tls-cert-file", &cert, "tls-key-file", &key]).unwrap();
    };

    let [first, second] = [&nodes[0], &nodes[1]].map(|node| {
        install(node, &ours, "localhost");
        let free =
            |_| TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port().to_string();
        (0..10)
            .map(free)
            .find(|port| set(node, ["tls-port", port, "cluster-announce-port", port]).is_ok())
            .unwrap()
    });

    tokio::time::timeout(Duration::from_secs(120), async {
        while !redis::cli(&nodes[0], &["CLUSTER", "NODES"])
            .unwrap()
            .contains(&format!(":{second}@"))
        {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    })
    .await
    .unwrap();

    let url = format!("rediss://localhost:{first}?cacert={}", ours.path("authority.pem"));
    for (certificates, host, error) in [
        (&ours, "localhost", None),
        (&ours, "127.0.0.1", None),
        (&ours, "other.invalid", Some(ErrorKind::Tls)),
        (&Certificates::new(&["localhost"]), "localhost", Some(ErrorKind::Tls)),
    ] {
        install(&nodes[1], certificates, host);
        // This name's slot is on the second node.
        let reply = send(&RedisStore::connect(&url).await.unwrap(), &name("a"), acquire(1)).await;
        assert_eq!(reply.err().map(|error| error.kind()), error, "{host}");
    }
}
