use rcgen::{CertifiedKey, KeyPair};
use x509_cert::der::{Encode as _, oid::db::rfc5280::ID_KP_EMAIL_PROTECTION};

use super::*;

fn issue() -> CertifiedKey<KeyPair> {
    rcgen::generate_simple_self_signed(["db.test".to_owned()]).unwrap()
}

fn file(bytes: impl Into<Vec<u8>>) -> Contents {
    Contents::new("FILE", bytes.into())
}

fn section(label: &str, der: &[u8]) -> String {
    pem::encode(&pem::Pem::new(label, der))
}

#[test]
fn a_bundle_yields_all_its_cas_however_it_was_saved() {
    let issued = [issue().cert, issue().cert];
    let [a, b] = issued.each_ref().map(rcgen::Certificate::pem);
    let marked = format!("\u{feff}{a}\u{feff}{b}");
    let bundles: [Vec<u8>; _] = [
        // UTF-16 in both byte orders, with byte order marks.
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        // Other line endings, and an older label.
        marked.replace('\n', "\r").into(),
        marked.replace('\n', " \t\r\n").into(),
        marked.replace(" CERT", " X509 CERT").into(),
        // No line break between the certificates.
        format!("{}{b}", a.trim()).into(),
        format!("{}\u{feff}{b}", a.trim()).into(),
        // Other sections, a commented-out certificate, and text that is not UTF-8.
        format!("{a}{}{b}", section("CERTIFICATE", b"other")).into(),
        format!("{a}{}{b}", section("ENCRYPTED PRIVATE KEY", b"other")).into(),
        format!("{a}#{}{b}", issue().cert.pem()).into(),
        [b"Z\xfcrich\n", a.as_bytes(), b.as_bytes()].concat(),
    ];
    let expected = certificates_pem(&issued.map(Into::into));
    for (index, bundle) in bundles.into_iter().enumerate() {
        assert_eq!(file(bundle).ca_pem().unwrap(), expected, "{index}");
    }
}

#[test]
fn a_half_written_bundle_serves_only_for_its_first_certificate() {
    let bundle = file(issue().cert.pem() + &issue().cert.pem()[..99]);
    assert!(bundle.ca_pem().unwrap_err().to_string().contains("incomplete"));
    bundle.first_certificate_pem().unwrap();
}

#[test]
fn a_revocation_list_stays_with_its_ca() {
    let bundle = section("CERTIFICATE", issue().cert.der()) + &section("X509 CRL", b"list");
    assert_eq!(file(&*bundle).ca_pem().unwrap(), bundle.as_bytes());
}

#[test]
fn trust_settings_decide_whether_a_ca_may_sign_for_servers() {
    let ca = issue().cert;
    // The DER tags of OpenSSL's lists of trusted and of rejected usages.
    let trusted = 0x30;
    let rejected = 0xa0;
    for (tag, usage, expected) in [
        (trusted, ID_KP_SERVER_AUTH, true),
        (trusted, ANY_EXTENDED_KEY_USAGE, true),
        (trusted, ID_KP_EMAIL_PROTECTION, false),
        (rejected, ID_KP_SERVER_AUTH, false),
        (rejected, ANY_EXTENDED_KEY_USAGE, false),
        (rejected, ID_KP_EMAIL_PROTECTION, true),
    ] {
        let mut settings = vec![vec![usage]].to_der().unwrap();
        // Byte 2 is the tag of the inner list.
        settings[2] = tag;
        let text = section("TRUSTED CERTIFICATE", &[ca.der(), &*settings].concat());
        let expected = expected.then(|| vec![ca.der().clone()]);
        assert_eq!(file(text).authorities().ok(), expected, "{tag:x} {usage}");
    }
}

#[test]
fn one_file_may_have_both_the_key_and_the_certificate() {
    let CertifiedKey { cert, signing_key } = issue();
    let both =
        file(section("EC PARAMETERS", b"curve") + &signing_key.serialize_pem() + &cert.pem());
    both.identity_pem(&both, &crate::tls::provider()).unwrap();
}
