//! Tests that every store reads certificate and key files in the same way. The module `rotation`
//! tests the files' formats against real servers.

use std::{
    fs,
    io::Read as _,
    net::TcpListener,
    sync::{Arc, mpsc},
    thread,
};

use rustls::{
    ServerConfig, ServerConnection, StreamOwned,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
};
use tenure_servers::{kubernetes::write_kubeconfig, postgres};
use tenure_support::tls::provider;

use crate::{
    certificate_files::{in_each_form, issue},
    sql_clients::succeed,
    support::{Home, stderr},
};

/// The variables and address of each store that can present a client certificate. The kubeconfig
/// names the same three files as the addresses.
const WITH_IDENTITY: [&str; 8] = [
    "TENURE_STORE='kubernetes://?kubeconfig=config'",
    "TENURE_STORE='rediss://HOST?cacert=ca.pem&cert=app.pem&key=app.key'",
    "TENURE_STORE='postgres://u:pw0@HOST/d?sslrootcert=ca.pem&sslcert=app.pem&sslkey=app.key'",
    "TENURE_STORE=postgres://u:pw0@HOST/d PGSSLROOTCERT=ca.pem PGSSLCERT=app.pem PGSSLKEY=app.key",
    "TENURE_STORE='mysql://u:pw0@HOST/d?ssl-ca=ca.pem&ssl-cert=app.pem&ssl-key=app.key'",
    "TENURE_STORE='etcds://HOST?cacert=ca.pem&cert=app.pem&key=app.key'",
    "TENURE_STORE='zookeepers://HOST?ca=ca.pem&cert=app.pem&key=app.key'",
    "TENURE_STORE='s3://u:pw0@locks?endpoint=https://HOST&region=r&cacert=ca.pem&cert=app.pem&key=app.key'",
];
const KUBERNETES: &str = WITH_IDENTITY[0];
const AZURE: [&str; 2] = [
    "TENURE_STORE=azure-blob://account:a2V5@HOST/locks SSL_CERT_FILE=ca.pem",
    "TENURE_STORE=cosmos://:a2V5@HOST/d/locks SSL_CERT_FILE=ca.pem",
];
const SQL_SERVER: &str =
    "TENURE_STORE='sqlserver://u:pw0@HOST/d?encrypt=strict&serverCertificate=server.pem'";

/// A folder with certificates, and a TLS server that closes each connection at its first request.
struct Fixture {
    home: Home,
    host: String,
    /// For each connection, whether the client has sent a request.
    requests: mpsc::Receiver<bool>,
}

impl Fixture {
    fn new() -> Self {
        let home = Home::new();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let folder = home.folder.path();
        let host = listener.local_addr().unwrap().to_string();
        issue(folder);
        let chain = vec![CertificateDer::from_pem_file(folder.join("server.pem")).unwrap()];
        let key = PrivateKeyDer::from_pem_file(folder.join("server.key")).unwrap();
        let config = ServerConfig::builder_with_provider(provider());
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let config = Arc::new(config.with_single_cert(chain, key).unwrap());

        // Accept connections, and report for each whether a request arrives.
        let (seen, requests) = mpsc::channel();
        thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let connection = ServerConnection::new(Arc::clone(&config)).unwrap();
                let mut stream = StreamOwned::new(connection, socket);
                let has_request = stream.read_exact(&mut [0]).is_ok();
                if seen.send(has_request).is_err() {
                    break;
                }
            }
        });
        Self { home, host, requests }
    }

    /// Runs the command in `folder`, and returns its error unless it has sent a request.
    #[expect(clippy::unwrap_in_result, reason = "a failed set-up is no refusal")]
    fn connect(&self, folder: &str, store: &str) -> Result<(), String> {
        let cluster = format!("server: 'https://{}', certificate-authority: ca.pem", self.host);
        let path = self.home.folder.path().join(folder).join("config");
        let user = "client-certificate: app.pem, client-key: app.key";
        write_kubeconfig(&path, &cluster, user).unwrap();
        let line = format!("cd {folder}; {} tenure status n", store.replace("HOST", &self.host));
        let output = self.home.shell(&line).output().unwrap();
        // This drains the channel, so that the next call sees only its own connections.
        let connections: Vec<bool> = self.requests.try_iter().collect();
        if connections.contains(&true) { Ok(()) } else { Err(stderr(&output)) }
    }

    /// Checks that each store refuses a bad `file`. A case is a shell command whose output replaces
    /// the file, and the cause that the error must name. The error must not quote the private key.
    fn refuses(&self, stores: &[&str], file: &str, cases: &[(&str, &str)]) {
        // A piece of the key could leak as text, or as a list of byte values.
        let key = fs::read_to_string(self.home.folder.path().join("app.key")).unwrap();
        let piece = &key.lines().nth(1).unwrap()[50..60];
        let numbers = format!("{:?}", piece.as_bytes()).replace(['[', ']'], "");

        for (command, cause) in cases {
            let line = format!("mkdir -p bad; cp *.pem *.key bad; {command} >bad/{file}");
            succeed(&mut self.home.shell(&line));
            for store in stores {
                let error = self.connect("bad", store).expect_err(store);
                let is_quoted = error.contains(piece) || error.contains(&numbers);
                let is_named = error.contains(file) && error.contains(cause);
                assert!(is_named && !is_quoted, "{store} after {command}: {error}");
            }
        }
    }
}

#[test]
fn an_unusable_key_is_named_with_its_cause_and_never_quoted() {
    let cases = [
        ("echo $(cat app.key)", "lost its line ends"),
        (r#"awk '{printf "%s\\n", $0}' app.key"#, "lost its line ends"),
        ("head -n 3 app.key", "incomplete"),
        ("sed 3d app.key", "malformed"),
        ("openssl pkcs8 -topk8 -passout pass:word -in app.key", "encrypted"),
        ("openssl pkcs8 -topk8 -passout pass:word -outform der -in app.key", "encrypted"),
        ("openssl ec -aes128 -passout pass:word -in app.key", "encrypted"),
        ("cat app.pem", "no private key"),
        ("cat server.key", "does not match"),
    ];
    Fixture::new().refuses(&WITH_IDENTITY, "app.key", &cases);
}

#[test]
fn an_unusable_certificate_file_is_not_blamed_on_the_server() {
    let cases = [
        ("true", "is empty"),
        ("echo '<html>'", "no certificate"),
        ("cat app.key", "no certificate"),
        ("echo $(cat app.key)", "lost its line ends"),
        ("head -n 3 ca.pem", "incomplete"),
    ];
    let fixture = Fixture::new();
    fixture.refuses(&[&WITH_IDENTITY[..], &AZURE].concat(), "ca.pem", &cases);
    fixture.refuses(&WITH_IDENTITY, "app.pem", &cases);
    fixture.refuses(&[SQL_SERVER], "server.pem", &cases);
}

#[test]
fn kubernetes_azure_and_sql_server_accept_each_form() {
    let fixture = Fixture::new();
    let forms = in_each_form(&fixture.home);
    fixture.connect("trusted", &SQL_SERVER.replace("server.pem", "app.pem")).unwrap_err();
    for form in forms {
        for store in [KUBERNETES, SQL_SERVER].into_iter().chain(AZURE) {
            assert_eq!(fixture.connect(form, store), Ok(()), "{form}: {store}");
        }
    }
    fixture.connect("marked", &AZURE[0].replace("FILE=ca.pem", "DIR=.")).unwrap();
}

#[test]
fn a_login_of_etcdctl_or_the_aws_tools_comes_with_their_ca() {
    let fixture = Fixture::new();
    let keys = "aws_access_key_id = u\naws_secret_access_key = pw0";
    let config = format!("[default]\n{keys}\n[profile own]\n{keys}\nca_bundle = ca.pem");
    succeed(&mut fixture.home.shell(&format!("mkdir .aws; echo '{config}' >.aws/config")));
    // etcd's client sends no request in any case, because the server does not offer HTTP/2.
    let distrusts =
        |store: &str| fixture.connect(".", store).is_err_and(|it| it.contains("no trusted CA"));

    let etcd = "ETCDCTL_USER=u:pw0 TENURE_STORE=etcds://HOST";
    let s3 = "TENURE_STORE='s3://locks?endpoint=https://HOST&region=r'";
    for (store, setting) in
        [(etcd, "ETCDCTL_CACERT=ca.pem"), (s3, "AWS_CA_BUNDLE=ca.pem"), (s3, "AWS_PROFILE=own")]
    {
        assert!(distrusts(store), "{store}");
        assert!(!distrusts(&format!("{setting} {store}")), "{setting}");

        let own_login = format!("{setting} {}", store.replacen("://", "://u:pw0@", 1));
        assert!(distrusts(&own_login), "{own_login}");
    }
}

#[test]
fn the_reader_refuses_nothing_that_a_client_can_do_without() {
    let fixture = Fixture::new();
    fixture
        .connect(".", "TENURE_STORE='rediss://HOST?ssl_cert_reqs=none&cacert=/dev/null'")
        .unwrap();
    fixture.connect(".", &format!("TMPDIR=missing {SQL_SERVER}")).unwrap();
    succeed(&mut fixture.home.shell("text=$(cat ca.pem); echo $text >ca.pem"));
    fixture.connect(".", KUBERNETES).unwrap();
}

#[test]
fn postgres_checks_the_name_unless_the_ca_is_the_users_own() {
    let home = Home::new();
    issue(home.folder.path());
    let [certificate, key] = ["server.pem", "server.key"]
        .map(|it| fs::read_to_string(home.folder.path().join(it)).unwrap());
    let files = [("server.crt", &*certificate), ("server.key", &*key)];
    let server = postgres::start_with(&files, &[("ssl", "on")]).unwrap();
    let init = |host: &str, options: &str| {
        let url = format!("postgres://postgres@{host}:{}/postgres?{options}", server.port());
        home.shell(&format!("SSL_CERT_FILE=ca.pem tenure store init '{url}&hostaddr=127.0.0.1'"))
    };
    for options in [
        "sslmode=verify-ca",
        "sslmode=verify-ca&sslrootcert=system",
        "sslmode=require&sslrootcert=system",
        "sslmode=prefer&sslrootcert=system",
    ] {
        succeed(&mut init("127.0.0.1", options));
        let error = stderr(&init("localhost", options).output().unwrap());
        assert!(error.contains("private CA, named with sslrootcert=FILE"), "{options}: {error}");
    }
    for options in ["sslmode=require", "sslmode=verify-ca&sslrootcert=ca.pem"] {
        succeed(&mut init("localhost", options));
    }
}
