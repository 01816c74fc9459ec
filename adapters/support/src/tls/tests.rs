use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, CustomExtension, DnType,
    ExtendedKeyUsagePurpose, IsCa, KeyPair, SigningKey as _, date_time_ymd,
};
use rustls::{
    ALL_VERSIONS, ServerConfig,
    pki_types::PrivateKeyDer,
    sign::{CertifiedKey, SingleCertAndKey},
};
use tokio::{io::duplex, join};
use tokio_rustls::TlsAcceptor;
use x509_cert::{
    der::{Any, Decode as _, Encode as _, asn1::BitString, oid::db::rfc5912::SECP_521_R_1},
    spki::SubjectPublicKeyInfoOwned,
};

use super::*;

const HOST: &str = "db.test";

// Positions among the signed fields of a v3 certificate.
const VERSION: usize = 0;
const SERIAL_NUMBER: usize = 1;
const PUBLIC_KEY: usize = 6;
const EXTENSIONS: usize = 7;

struct Server {
    certificate: CertificateDer<'static>,
    key: KeyPair,
}

fn params(change: impl FnOnce(&mut CertificateParams)) -> CertificateParams {
    let mut params = CertificateParams::new([HOST.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, HOST);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    change(&mut params);
    params
}

impl Server {
    /// Creates a server with a self-signed certificate that is marked as a CA, as `openssl req
    /// -x509` makes them.
    fn self_signed(change: impl FnOnce(&mut CertificateParams)) -> Self {
        let key = KeyPair::generate().unwrap();
        Self { certificate: params(change).self_signed(&key).unwrap().into(), key }
    }

    /// Applies `change` to the signed fields of the certificate, and signs them again.
    fn rewritten(self, change: impl FnOnce(&mut Vec<Any>)) -> Self {
        let parts = Vec::<Any>::from_der(&self.certificate).unwrap();
        let mut fields = parts[0].decode_as().unwrap();
        change(&mut fields);
        let signed = Any::encode_from(&fields).unwrap();
        let signature = self.key.sign(&signed.to_der().unwrap()).unwrap();
        let signature = Any::encode_from(&BitString::from_bytes(&signature).unwrap()).unwrap();
        Self { certificate: [signed, parts[1].clone(), signature].to_der().unwrap().into(), ..self }
    }

    fn v1(self) -> Self {
        self.rewritten(|fields| {
            fields.remove(EXTENSIONS);
            fields.remove(VERSION);
        })
    }

    fn pem(&self) -> Vec<u8> {
        pem::encode(&pem::Pem::new("CERTIFICATE", self.certificate.to_vec())).into()
    }

    /// Connects with each version of TLS, and asserts that the client's error contains `expected`.
    /// A successful handshake counts as the text "accepted".
    async fn expect(&self, verify: Verify, ca: &[u8], host: &'static str, expected: &str) {
        let client = Settings::default().with_verify(verify).with_ca(Some(ca.into()));
        for version in ALL_VERSIONS {
            let key = PrivateKeyDer::try_from(self.key.serialize_der()).unwrap();
            let key = provider().key_provider.load_private_key(key).unwrap();
            let key =
                SingleCertAndKey::from(CertifiedKey::new(vec![self.certificate.clone()], key));
            let server = ServerConfig::builder_with_provider(provider())
                .with_protocol_versions(&[version])
                .unwrap()
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(key));
            let connector = TlsConnector::from(Arc::new(client.client_config().unwrap()));
            let (near, far) = duplex(1 << 16);
            let (connected, _) = join!(
                connector.connect(host.try_into().unwrap(), near),
                TlsAcceptor::from(Arc::new(server)).accept(far)
            );
            let refusal = connected.err().map(|error| explain(find_error(&error).unwrap(), "ca="));
            let outcome = refusal.unwrap_or_else(|| "accepted".into());
            assert!(outcome.contains(expected), "{verify:?}, {host}, {version:?}: {outcome}");
        }
    }
}

#[tokio::test]
async fn v1_is_accepted_unverified_but_not_by_a_ca() {
    let server = Server::self_signed(|_| {}).v1();
    let ca = Server::self_signed(|_| {}).pem();
    server.expect(Verify::Nothing, &ca, HOST, "accepted").await;
    server.expect(Verify::Chain, &ca, HOST, "the server's certificate is X.509 v1").await;
}

#[tokio::test]
async fn a_server_without_the_certificates_key_is_refused_in_every_mode() {
    for server in [Server::self_signed(|_| {}), Server::self_signed(|_| {}).v1()] {
        let server = Server { key: KeyPair::generate().unwrap(), ..server };
        for verify in [Verify::Nothing, Verify::Chain, Verify::ChainAndName] {
            server.expect(verify, &server.pem(), HOST, "BadSignature").await;
        }
    }
}

#[tokio::test]
async fn a_self_signed_certificate_in_the_ca_file_is_trusted_for_its_name() {
    let other = Server::self_signed(|_| {});
    let common_name_only = Server::self_signed(|it| it.subject_alt_names.clear());
    for server in [Server::self_signed(|_| {}), common_name_only, Server::self_signed(|_| {}).v1()]
    {
        let ca = [other.pem(), server.pem()].concat();
        server.expect(Verify::ChainAndName, &ca, HOST, "accepted").await;
        server.expect(Verify::ChainAndName, &ca, "other.test", "connect with a host name").await;
        server.expect(Verify::Chain, &ca, "other.test", "accepted").await;
    }

    // The common name does not count if there is an alternative name.
    let server =
        Server::self_signed(|it| it.distinguished_name.push(DnType::CommonName, "cn.test"));
    server.expect(Verify::ChainAndName, &server.pem(), "cn.test", "connect with a host name").await;
}

#[tokio::test]
async fn a_listed_certificate_is_checked_before_its_name() {
    let mut critical = CustomExtension::from_oid_content(&[1, 3, 6, 1, 4, 1, 32473, 1], vec![5, 0]);
    critical.set_criticality(true);
    let client_only = vec![ExtendedKeyUsagePurpose::ClientAuth];
    for (server, cause) in [
        (Server::self_signed(|it| it.not_after = date_time_ymd(2001, 1, 1)), "expired"),
        (Server::self_signed(|it| it.not_after = date_time_ymd(2001, 1, 1)).v1(), "expired"),
        (Server::self_signed(|it| it.not_before = date_time_ymd(4000, 1, 1)), "not valid yet"),
        (Server::self_signed(|it| it.extended_key_usages = client_only), "serverAuth"),
        (Server::self_signed(|it| it.custom_extensions.push(critical)), "CriticalExtension"),
    ] {
        for verify in [Verify::Chain, Verify::ChainAndName] {
            server.expect(verify, &server.pem(), "other.test", cause).await;
        }
    }
}

#[tokio::test]
async fn only_the_same_bytes_are_trusted_and_only_if_self_signed() {
    // A certificate with the same key and name, but another serial number, is not the listed one.
    let listed = Server::self_signed(|_| {});
    let ca = listed.pem();
    let reissued =
        listed.rewritten(|fields| fields[SERIAL_NUMBER] = Any::encode_from(&7_u8).unwrap());
    reissued.expect(Verify::Chain, &ca, HOST, "marked as a CA").await;

    // Listing a certificate that a CA has signed does not make it trusted.
    let ca = params(|it| it.distinguished_name.push(DnType::CommonName, "CA"));
    let ca = CertifiedIssuer::self_signed(ca, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let leaf = params(|it| {
        it.is_ca = IsCa::ExplicitNoCa;
        it.subject_alt_names = Vec::new();
    });
    let leaf = Server { certificate: leaf.signed_by(&key, &ca).unwrap().into(), key };
    leaf.expect(Verify::Chain, &leaf.pem(), HOST, "no trusted CA").await;
    leaf.expect(Verify::Chain, ca.pem().as_bytes(), HOST, "accepted").await;
    leaf.expect(Verify::ChainAndName, ca.pem().as_bytes(), HOST, "subjectAltName").await;
}

#[test]
fn an_unsupported_client_certificate_is_named_as_the_clients() {
    let p521 = Server::self_signed(|_| {}).rewritten(|fields| {
        let mut key: SubjectPublicKeyInfoOwned = fields[PUBLIC_KEY].decode_as().unwrap();
        key.algorithm.parameters = Some(SECP_521_R_1.into());
        fields[PUBLIC_KEY] = Any::encode_from(&key).unwrap();
    });
    for (client, cause) in [(Server::self_signed(|_| {}).v1(), "X.509 v1"), (p521, "P-521")] {
        let identity = [client.pem(), client.key.serialize_pem().into()];
        let settings =
            Settings::default().with_verify(Verify::Nothing).with_identity(Some(identity));
        let error = settings.client_config().unwrap_err().to_string();
        assert!(
            error.contains(&format!("the client certificate cannot be used: {cause}")),
            "{error}"
        );
    }
}
