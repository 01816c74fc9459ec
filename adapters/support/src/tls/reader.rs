//! The reader of every certificate and key file.
//!
//! Client libraries differ in the formats that they accept, and their errors may quote a key. So they
//! get only the plain PEM that this module writes, and no parser's error is passed on.

use std::fmt;

use rustls::{
    crypto::CryptoProvider,
    pki_types::{
        CertificateDer, PrivateKeyDer,
        pem::{self as parser, PemObject, SectionKind},
    },
    sign::CertifiedKey,
};
use tenure_store::{ConnectError, FileText, TlsFile};
use x509_cert::der::{
    AnyRef, Decode as _, Reader as _, SliceReader, Tag, TagNumber, Tagged as _,
    oid::db::rfc5280::{ANY_EXTENDED_KEY_USAGE, ID_KP_SERVER_AUTH},
};

use super::certificate::Certificate;

/// The contents of a certificate or key file, as PEM or DER.
#[derive(Clone, PartialEq, Eq)]
pub struct Contents {
    name: String,
    bytes: Vec<u8>,
}

/// The kind and the DER bytes of one PEM section.
type Section = (SectionKind, Vec<u8>);

/// The fields of a certificate (RFC 5280) and of an encrypted key (RFC 5958).
const CERTIFICATE: &[Tag] = &[Tag::Sequence, Tag::Sequence, Tag::BitString];
const ENCRYPTED_KEY: &[Tag] = &[Tag::Sequence, Tag::OctetString];

impl Contents {
    /// Wraps the contents of a file, which errors refer to as `name`.
    pub fn new(name: impl Into<String>, bytes: Vec<u8>) -> Self {
        Self { name: name.into(), bytes }
    }

    /// Reads `file`, without parsing it.
    pub fn read(file: &TlsFile) -> Result<Self, ConnectError> {
        Ok(Self::new(file.to_string(), file.read()?))
    }

    /// Returns the CAs as plain PEM, with any revocation lists, which ZooKeeper's client applies.
    pub fn ca_pem(&self) -> Result<Vec<u8>, ConnectError> {
        let lists = self.sections().into_iter().flatten().filter(|it| it.0 == SectionKind::Crl);
        Ok([certificates_pem(&self.authorities()?), encode(lists)].concat())
    }

    /// Returns the first certificate as plain PEM, whatever follows it.
    pub fn first_certificate_pem(&self) -> Result<Vec<u8>, ConnectError> {
        let first = self.entries().next().ok_or_else(|| self.lacks("certificate"))?;
        Ok(certificates_pem(&[first.0]))
    }

    /// Returns this client certificate and its `key` as plain PEM, if they can be used together.
    pub fn identity_pem(
        &self,
        key: &Self,
        provider: &CryptoProvider,
    ) -> Result<[Vec<u8>; 2], ConnectError> {
        let chain = self.identity(key, provider)?.cert;
        Ok([certificates_pem(&chain), encode(key.sections().into_iter().flatten())])
    }

    pub(super) fn identity(
        &self,
        key: &Self,
        provider: &CryptoProvider,
    ) -> Result<CertifiedKey, ConnectError> {
        let private = key.private_key()?;
        let chain = self.certificates()?;
        let leaf = chain.first().and_then(Certificate::parse);
        CertifiedKey::from_der(chain, private, provider).map_err(|error| {
            let cause = match (leaf, error) {
                (Some(leaf), _) if leaf.is_v1() => {
                    "X.509 v1 is not supported; issue it again with an extension, such as \
                     extendedKeyUsage=clientAuth"
                }
                (Some(leaf), _) if leaf.has_p521_key() => {
                    "P-521 keys are not supported; use RSA, P-256, P-384 or Ed25519"
                }
                (_, rustls::Error::InvalidCertificate(_)) => {
                    "it is malformed, or has an unknown critical extension"
                }
                (_, rustls::Error::InconsistentKeys(_)) => {
                    &format!("it does not match the key in {}", key.name)
                }
                _ => {
                    return key.error(
                        "has a malformed or unsupported private key; use RSA of 2048 to 4096 bits, \
                         P-256, P-384 or Ed25519, and not PKCS #12",
                    );
                }
            };
            let name = &self.name;
            ConnectError::Invalid(format!("{name}: the client certificate cannot be used: {cause}"))
        })
    }

    pub(super) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, ConnectError> {
        let all: Vec<_> = self.entries().map(|(certificate, _)| certificate).collect();
        // A bundle that is only half written must not replace a whole one.
        if all.is_empty() || self.sections().iter().any(Result::is_err) {
            return Err(self.lacks("certificate"));
        }
        Ok(all)
    }

    pub(super) fn authorities(&self) -> Result<Vec<CertificateDer<'static>>, ConnectError> {
        // This call only checks that the file is complete.
        self.certificates()?;
        let authorities = self.intact_authorities();
        if authorities.is_empty() {
            return Err(self.error("has no valid certificate that is trusted for servers"));
        }
        Ok(authorities)
    }

    /// Returns the CAs that may sign for servers, and skips whatever is damaged.
    pub(super) fn intact_authorities(&self) -> Vec<CertificateDer<'static>> {
        self.entries()
            .filter(|(der, for_servers)| {
                *for_servers && webpki::anchor_from_trusted_cert(der).is_ok()
            })
            .map(|(der, _)| der)
            .collect()
    }

    pub(super) fn is_der(&self) -> bool {
        split_der(&self.bytes)
            .is_some_and(|(der, rest)| rest.trim_ascii().is_empty() || has_fields(der, CERTIFICATE))
            && !self.text().contains("-----BEGIN ")
    }

    /// Returns each certificate, and whether its trust settings allow servers.
    fn entries(&self) -> impl Iterator<Item = (CertificateDer<'static>, bool)> {
        self.sections().into_iter().flatten().filter_map(|(kind, bytes)| {
            let (der, settings) = split_der(&bytes)?;
            (kind == SectionKind::Certificate && has_fields(der, CERTIFICATE))
                .then(|| (der.to_vec().into(), allows_servers(settings) == Some(true)))
        })
    }

    fn private_key(&self) -> Result<PrivateKeyDer<'static>, ConnectError> {
        let mut sections = self.sections().into_iter().flatten();
        sections.find_map(|(kind, der)| PrivateKeyDer::from_pem(kind, der)).ok_or_else(|| {
            if self.text().contains("ENCRYPTED") || has_fields(&self.bytes, ENCRYPTED_KEY) {
                self.error(
                    "has an encrypted private key, which is not supported; remove its passphrase \
                     with `openssl pkey`",
                )
            } else {
                self.lacks("private key")
            }
        })
    }

    fn sections(&self) -> Vec<Result<Section, parser::Error>> {
        if !self.is_der() {
            return Section::pem_slice_iter(self.text().as_bytes()).collect();
        }
        let kind = match PrivateKeyDer::try_from(&*self.bytes) {
            Ok(PrivateKeyDer::Pkcs1(_)) => SectionKind::RsaPrivateKey,
            Ok(PrivateKeyDer::Sec1(_)) => SectionKind::EcPrivateKey,
            Ok(_) => SectionKind::PrivateKey,
            Err(_) => SectionKind::Certificate,
        };
        vec![Ok((kind, self.bytes.clone()))]
    }

    /// Returns the text in the form that the parser knows.
    fn text(&self) -> String {
        let text = FileText::decode(&self.bytes).text;
        // Each file that was joined into a bundle may start with a mark, and lack its last line end.
        text.replace('\u{feff}', "\n")
            .replace("----------BEGIN ", "-----\n-----BEGIN ")
            .replace('\t', " ")
            .replace(" TRUSTED CERTIFICATE-", " CERTIFICATE-")
            .replace(" X509 CERTIFICATE-", " CERTIFICATE-")
    }

    /// Explains why no `item` could be taken from the file.
    fn lacks(&self, item: &str) -> ConnectError {
        let text = self.text();
        let is_joined = |line: &str| line.contains("-----BEGIN ") && line.contains("-----END ");
        self.error(&if text.trim().is_empty() {
            format!("is empty; it must have a {item} in PEM or DER format")
        } else if text.split(['\r', '\n']).any(is_joined) {
            "has lost its line ends; PEM needs real line breaks, not spaces or \\n".into()
        } else if self.sections().iter().any(Result::is_err) {
            "has a PEM section that is incomplete or malformed".into()
        } else {
            format!("has no {item} in PEM or DER format")
        })
    }

    fn error(&self, cause: &str) -> ConnectError {
        ConnectError::Invalid(format!("{} {cause}", self.name))
    }
}

impl fmt::Debug for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Contents").finish_non_exhaustive()
    }
}

/// Splits `bytes` after their first DER value.
fn split_der(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    bytes.split_at_checked(SliceReader::new(bytes).ok()?.tlv_bytes().ok()?.len())
}

fn has_fields(der: &[u8], tags: &[Tag]) -> bool {
    Vec::<AnyRef<'_>>::from_der(der)
        .is_ok_and(|fields| fields.iter().map(AnyRef::tag).eq(tags.iter().copied()))
}

/// Reads OpenSSL's `X509_CERT_AUX`, which follows a `TRUSTED CERTIFICATE` and may list the trusted and
/// the rejected uses. Distributions ship the CAs that they distrust in this form too.
fn allows_servers(settings: &[u8]) -> Option<bool> {
    const TRUSTED_USES_TAG: Tag = Tag::Sequence;
    const REJECTED_USES_TAG: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(0) };

    if settings.trim_ascii().is_empty() {
        return Some(true);
    }
    for field in Vec::<AnyRef<'_>>::from_der(settings).ok()? {
        let lists_trusted = field.tag() == TRUSTED_USES_TAG;
        if !lists_trusted && field.tag() != REJECTED_USES_TAG {
            continue;
        }
        let uses: Vec<_> = AnyRef::new(Tag::Sequence, field.value()).ok()?.decode_as().ok()?;
        let is_listed = uses.contains(&ID_KP_SERVER_AUTH) || uses.contains(&ANY_EXTENDED_KEY_USAGE);
        if is_listed != lists_trusted {
            return Some(false);
        }
    }
    Some(true)
}

fn certificates_pem(certificates: &[CertificateDer<'_>]) -> Vec<u8> {
    encode(certificates.iter().map(|der| (SectionKind::Certificate, der.to_vec())))
}

fn encode(sections: impl Iterator<Item = Section>) -> Vec<u8> {
    const LABELS: [(SectionKind, &str); 5] = [
        (SectionKind::Certificate, "CERTIFICATE"),
        (SectionKind::Crl, "X509 CRL"),
        (SectionKind::PrivateKey, "PRIVATE KEY"),
        (SectionKind::RsaPrivateKey, "RSA PRIVATE KEY"),
        (SectionKind::EcPrivateKey, "EC PRIVATE KEY"),
    ];
    let encoded = sections.filter_map(|(kind, der)| {
        let (_, label) = LABELS.iter().find(|it| it.0 == kind)?;
        Some(pem::encode(&pem::Pem::new(label, der)))
    });
    encoded.collect::<String>().into()
}

#[cfg(test)]
mod tests;
