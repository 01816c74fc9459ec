//! `etcds://` with mutual TLS.

use std::{fs, path::Path};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, Issuer, KeyPair};
use tenure_core::Reply;
use tenure_etcd::EtcdStore;
use tenure_servers::etcd;
use tenure_store::{ConnectError, ErrorKind};

use crate::asking::*;

/// Writes `{name}.pem` and `{name}.key`: a certificate for `host`, with the common name `name`.
fn sign(folder: &Path, name: &str, host: &str, issuer: &Issuer<'_, KeyPair>) {
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::new([host.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    let certificate = params.signed_by(&key, issuer).unwrap();
    fs::write(folder.join(format!("{name}.pem")), certificate.pem()).unwrap();
    fs::write(folder.join(format!("{name}.key")), key.serialize_pem()).unwrap();
}

#[tokio::test]
async fn mutual_tls_authenticates_client_and_explains_errors() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    fs::write(file("ca.pem"), authority.pem()).unwrap();
    sign(folder.path(), "server", "127.0.0.1", &authority);
    sign(folder.path(), "client", "app", &authority);

    let server = etcd::start(&[
        &format!("--cert-file={}", file("server.pem")),
        &format!("--key-file={}", file("server.key")),
        &format!("--trusted-ca-file={}", file("ca.pem")),
        "--client-cert-auth",
    ])
    .unwrap();
    let host = format!("127.0.0.1:{}", server.port());
    let ca = file("ca.pem");
    let cert = file("client.pem");
    let key = file("client.key");

    // With all three files, locking works.
    let full_url = format!("etcds://{host}?cacert={ca}&cert={cert}&key={key}");
    let store = EtcdStore::connect(&full_url).await.unwrap();
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TTL }));
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Released));

    // The certificate's common name is the user, once there are users.
    for args in [
        &["user", "add", "root:hunter1"][..],
        &["user", "grant-role", "root", "root"],
        &["role", "add", "client"],
        &["role", "grant-permission", "client", "readwrite", "--prefix", "jobs/"],
        &["user", "add", "client:hunter2"],
        &["user", "grant-role", "client", "client"],
        &["auth", "enable"],
    ] {
        let mut etcdctl = std::process::Command::new("etcdctl");
        etcdctl.env("ETCDCTL_API", "3").args(["--endpoints", &format!("https://{host}")]);
        etcdctl.args(["--cacert", &ca, "--cert", &cert, "--key", &key]);
        stdout_of(etcdctl.args(args));
    }
    let store = EtcdStore::connect(&full_url).await.unwrap();
    grant(send(&store, &name("jobs/nightly"), enqueue(2)).await);
    assert_eq!(send(&store, &name("others"), enqueue(3)).await, Err(REFUSED));

    // A missing CA, a missing client certificate and the wrong scheme each get their own advice.
    for (url, kind, remedy) in [
        (format!("etcds://{host}?cert={cert}&key={key}"), ErrorKind::Tls, "cacert=FILE"),
        (format!("etcds://{host}?cacert={ca}"), ErrorKind::Tls, "client certificate"),
        (format!("etcd://{host}"), ErrorKind::Unreachable, "etcds://"),
    ] {
        let error = EtcdStore::connect(&url).await.unwrap_err();
        assert!(matches!(error, ConnectError::Unreachable(_)), "{url}: {error:?}");
        assert_eq!(error.kind(), kind, "{url}: {error:?}");
        assert!(error.to_string().contains(remedy), "{url}: {error}");
    }

    // A malformed CA file is an invalid address.
    let garbage = file("garbage");
    fs::write(&garbage, "-----BEGIN CERTIFICATE-----").unwrap();
    let refused = EtcdStore::connect(&format!("etcds://{host}?cacert={garbage}")).await;
    assert!(matches!(refused, Err(ConnectError::Invalid(_))), "{refused:?}");
}
