//! Logins, access control lists and TLS.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use tenure_core::Failure;
use tenure_servers::{Server, zookeeper::ZooKeeper};
use tenure_store::{ConnectError, ErrorKind, StoreError};
use tenure_zookeeper::ZooKeeperStore;

use crate::asking::*;

fn with_login(port: u16, login: &str, query: &str) -> String {
    format!("zookeeper://{login}@127.0.0.1:{port}/locks?{query}")
}

#[tokio::test]
async fn login_makes_nodes_private() {
    let server = server(&[]);
    let lock = name("nightly");
    let alice = ZooKeeperStore::connect(&with_login(server.port(), "alice:s%40cret", "")).await;
    let alice = alice.unwrap();
    token(send(&alice, &lock, enqueue(1)).await.unwrap());
    assert_eq!(send(&alice, &lock, renew(1)).await.unwrap(), RENEWED);

    // Alice created the chroot, so only she has access to it.
    for login in ["bob:secret", "alice:other"] {
        let bob = ZooKeeperStore::connect(&with_login(server.port(), login, "")).await;
        let error = bob.unwrap_err();
        assert!(matches!(&error, ConnectError::Unsafe(text) if text.contains("setAcl")), "{error}");
        assert!(!error.to_string().contains("secret"), "{error}");
    }
    let client = client(server.port()).await;
    let error = client.list_children("/locks/nightly").await.unwrap_err();
    assert_eq!(error, zookeeper_client::Error::NoAuth);
}

#[tokio::test]
async fn open_acl_lets_users_share_locks() {
    let server = server(&[]);
    let lock = name("nightly");
    let [alice, bob] =
        ["alice:a", "bob:b"].map(|login| with_login(server.port(), login, "acl=open"));
    let alice = ZooKeeperStore::connect(&alice).await.unwrap();
    let bob = ZooKeeperStore::connect(&bob).await.unwrap();
    token(send(&alice, &lock, enqueue(1)).await.unwrap());
    assert_eq!(send(&bob, &lock, enqueue(2)).await.unwrap(), enqueued(2));
}

#[tokio::test]
async fn existing_chroot_needs_no_permission_on_its_parent() {
    use zookeeper_client::{Acl, Acls, AuthId, CreateMode, Permission};
    let server = server(&[]);
    let client = client(server.port()).await;
    let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
    client.create("/locks", b"", &options).await.unwrap();
    let no_create = [Acl::new(Permission::READ | Permission::ADMIN, AuthId::anyone())];
    client.set_acl("/", &no_create, None).await.unwrap();
    let url = format!("zookeeper://127.0.0.1:{}/locks", server.port());
    ZooKeeperStore::connect(&url).await.unwrap();
}

/// The permissions are revoked after the store has connected. It must neither invent a grant nor
/// forget an entry.
#[tokio::test]
async fn unreadable_queue_fails_as_unknown() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    send(&store, &lock, enqueue(1)).await.unwrap();
    send(&store, &lock, release(1)).await.unwrap();
    let failure = |error: StoreError| error.failure();
    let acls =
        |permission| [zookeeper_client::Acl::new(permission, zookeeper_client::AuthId::anyone())];

    use zookeeper_client::Permission;
    // The entry can be created, but the queue cannot be read.
    let no_read = acls(Permission::CREATE | Permission::DELETE | Permission::ADMIN);
    client.set_acl("/nightly", &no_read, None).await.unwrap();
    assert_eq!(failure(send(&store, &lock, enqueue(2)).await.unwrap_err()), Failure::Unknown);

    // The entry cannot be created. The error names the permissions create, delete and read.
    let no_create = acls(Permission::READ | Permission::DELETE | Permission::ADMIN);
    client.set_acl("/nightly", &no_create, None).await.unwrap();
    let error = send(&store, &lock, enqueue(3)).await.unwrap_err();
    assert!(error.to_string().contains("cdr"), "{error}");
    assert_eq!((error.kind(), error.code()), (ErrorKind::Permission, Some("-102")));
    assert_eq!(failure(error), REFUSED);

    // The entry whose outcome was unknown can still be released.
    assert_eq!(send(&store, &lock, release(2)).await.unwrap(), tenure_core::Reply::Released);
    assert_eq!(client.list_children("/nightly").await.unwrap(), [""; 0]);
}

/// Starts a server that admits only alice and bob, by SASL.
fn sasl_server() -> Server {
    let users = "Server {\n  org.apache.zookeeper.server.auth.DigestLoginModule required\n  \
                 user_alice=\"s@cret\"\n  user_bob=\"b\";\n};\n";
    ZooKeeper::with(&[
        ALLOW_TTL,
        "authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
        "enforce.auth.enabled=true",
        "enforce.auth.schemes=sasl",
    ])
    .file("jaas.conf", users)
    .option("-Djava.security.auth.login.config=jaas.conf")
    .start()
    .unwrap()
}

#[tokio::test]
async fn sasl_requires_correct_password() {
    let server = sasl_server();
    let lock = name("nightly");
    let alice = with_login(server.port(), "alice:s%40cret", "auth=sasl");
    let alice = ZooKeeperStore::connect(&alice).await.unwrap();
    token(send(&alice, &lock, enqueue(1)).await.unwrap());
    assert_eq!(send(&alice, &lock, renew(1)).await.unwrap(), RENEWED);

    for url in [
        with_login(server.port(), "alice:wrong-one", "auth=sasl"),
        with_login(server.port(), "alice:s%40cret", "auth=digest"),
        url(server.port()),
    ] {
        let error = ZooKeeperStore::connect(&url).await.unwrap_err();
        assert!(matches!(error, ConnectError::Unreachable(_)), "{error}");
        assert_eq!(error.kind(), ErrorKind::Authentication, "{error}");
        assert!(!error.to_string().contains("cret") && !error.to_string().contains("wrong-one"));
    }
}

#[tokio::test]
async fn sasl_error_names_missing_permission() {
    use zookeeper_client::{Acl, AuthId, Client, Permission, SaslOptions};
    let server = sasl_server();
    let [alice, bob] =
        ["alice:s%40cret", "bob:b"].map(|login| with_login(server.port(), login, "auth=sasl"));
    ZooKeeperStore::connect(&alice).await.unwrap();
    let error = ZooKeeperStore::connect(&bob).await.unwrap_err().to_string();
    assert!(error.contains("setAcl /locks sasl:USER:cdra"), "{error}");

    // Bob can connect once he has the permissions that he needs.
    let admin = Client::connector().with_sasl(SaslOptions::digest_md5("alice", "s@cret"));
    let admin = admin.connect(&format!("127.0.0.1:{}", server.port())).await.unwrap();
    let acl = Acl::new(
        Permission::CREATE | Permission::DELETE | Permission::READ,
        AuthId::new("sasl", "bob"),
    );
    admin.set_acl("/locks", &[acl], None).await.unwrap();
    ZooKeeperStore::connect(&bob).await.unwrap();
}

#[tokio::test]
async fn tls_accepts_only_certificates_of_configured_ca() {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let issuer = || CertifiedIssuer::self_signed(params.clone(), KeyPair::generate().unwrap());
    let ours = issuer().unwrap();
    let another = issuer().unwrap();

    let signed = |name: &str| {
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new([name.to_owned()]).unwrap();
        (params.signed_by(&key, &ours).unwrap().pem(), key.serialize_pem())
    };

    let (certificate, key) = signed("localhost");
    let server = ZooKeeper::with(&[
        ALLOW_TTL,
        "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
        "ssl.keyStore.location=server.pem",
        "ssl.keyStore.type=PEM",
        "ssl.trustStore.location=authority.pem",
        "ssl.trustStore.type=PEM",
        "ssl.clientAuth=need",
    ])
    .file("server.pem", &format!("{key}{certificate}"))
    .file("authority.pem", &ours.pem())
    .secure()
    .start()
    .unwrap();

    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, content: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, content).unwrap();
        path.to_str().unwrap().to_owned()
    };

    let (certificate, key) = signed("app");
    let certificate = file("cert.pem", &certificate);
    let key = file("key.pem", &key);
    let ours = file("ours.pem", &ours.pem());
    let another = file("another.pem", &another.pem());
    let base = format!("zookeepers://localhost:{}", server.port());

    let url = format!("{base}?ca={ours}&cert={certificate}&key={key}");
    // The server's first handshake loads its TLS classes, which can outlast the connect timeout.
    let is_ready = async { while ZooKeeperStore::connect(&url).await.is_err() {} };
    let _ = tokio::time::timeout(LONG_TIMEOUT, is_ready).await;
    let store = ZooKeeperStore::connect(&url).await.unwrap();
    token(send(&store, &name("nightly"), enqueue(1)).await.unwrap());

    let refused = async |url: String, kind: ErrorKind, remedy: &str| {
        let error = ZooKeeperStore::connect(&url).await.unwrap_err();
        assert!(matches!(error, ConnectError::Unreachable(_)), "{error}");
        assert_eq!(error.kind(), kind, "{error}");
        assert!(error.to_string().contains(remedy), "{error}");
    };
    let plain = format!("zookeeper://localhost:{}", server.port());
    tokio::join!(
        refused(
            format!("{base}?ca={another}&cert={certificate}&key={key}"),
            ErrorKind::Tls,
            "ca=FILE"
        ),
        refused(format!("{base}?ca={ours}"), ErrorKind::Tls, "client certificate"),
        refused(plain, ErrorKind::Unreachable, "zookeepers://"),
    );
}
