//! A Redis server with a certificate from an authority of its own.

use std::fs;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tenure_servers::{Server, redis};

/// Returns a server that speaks TLS as `host` on its peer port, and its authority's certificate.
pub(crate) fn redis_as(host: &str) -> (Server, String) {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let mut params = CertificateParams::new([host.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, host);
    let key = KeyPair::generate().unwrap();
    let pem = params.signed_by(&key, &issuer).unwrap().pem() + &key.serialize_pem();
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, pem).unwrap();
    let file = file.path().to_str().unwrap();
    let options = ["--tls-cert-file", file, "--tls-key-file", file, "--tls-auth-clients", "no"];
    (redis::start_tls(&options).unwrap(), issuer.pem())
}
