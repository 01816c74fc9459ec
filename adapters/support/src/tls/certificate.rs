//! Reads certificates that rustls refuses to read or to check: X.509 v1, and a CA that is its own server.

use rustls::{
    CertificateError, Error,
    client::verify_server_name,
    pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime},
    server::ParsedCertificate,
};
use x509_cert::{
    TbsCertificate, Version,
    der::{
        Decode as _, Encode as _,
        oid::db::{rfc4519::COMMON_NAME, rfc5280::ID_KP_SERVER_AUTH, rfc5912::SECP_521_R_1},
    },
    ext::pkix::{ExtendedKeyUsage, SubjectAltName},
};

pub(super) struct Certificate(TbsCertificate);

impl Certificate {
    pub(super) fn parse(der: &CertificateDer<'_>) -> Option<Self> {
        Some(Self(x509_cert::Certificate::from_der(der).ok()?.tbs_certificate().clone()))
    }

    pub(super) fn is_v1(&self) -> bool {
        self.0.version() == Version::V1
    }

    pub(super) fn is_self_issued(&self) -> bool {
        self.0.subject() == self.0.issuer()
    }

    pub(super) fn has_p521_key(&self) -> bool {
        let curve = self.0.subject_public_key_info().algorithm.parameters.as_ref();
        curve.is_some_and(|curve| curve.decode_as() == Ok(SECP_521_R_1))
    }

    pub(super) fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'static>> {
        self.0.subject_public_key_info().to_der().ok().map(Into::into)
    }

    /// Checks the dates, the purpose and the name of a server's certificate that is trusted
    /// directly, without a CA. `der` is what it was parsed from.
    pub(super) fn check(
        &self,
        der: &CertificateDer<'_>,
        name: Option<&ServerName<'_>>,
        time: UnixTime,
    ) -> Result<(), Error> {
        let [not_before, not_after] = [self.0.validity().not_before, self.0.validity().not_after]
            .map(|date| UnixTime::since_unix_epoch(date.to_unix_duration()));
        if time < not_before {
            return Err(CertificateError::NotValidYetContext { time, not_before }.into());
        }
        if time > not_after {
            return Err(CertificateError::ExpiredContext { time, not_after }.into());
        }

        // This rejects unknown critical extensions.
        let parsed = if self.is_v1() { None } else { Some(ParsedCertificate::try_from(der)?) };
        let usage = self
            .0
            .get_extension::<ExtendedKeyUsage>()
            .map_err(|_| CertificateError::BadEncoding)?;
        if usage.is_some_and(|(_, usage)| !usage.0.contains(&ID_KP_SERVER_AUTH)) {
            return Err(CertificateError::InvalidPurpose.into());
        }

        // A v1 certificate has no extensions, so only its common name can match.
        match (name.filter(|name| !self.has_only_common_name(name)), parsed) {
            (None, _) => Ok(()),
            (Some(name), Some(parsed)) => verify_server_name(&parsed, name),
            (Some(_), None) => Err(CertificateError::NotValidForName.into()),
        }
    }

    /// Returns whether the common name is `name` and there is no `subjectAltName`. As in libpq, the
    /// common name counts only then.
    fn has_only_common_name(&self, name: &ServerName<'_>) -> bool {
        let mut attributes = self.0.subject().iter();
        let common_name = attributes.find(|attribute| attribute.oid == COMMON_NAME);
        matches!(self.0.get_extension::<SubjectAltName>(), Ok(None))
            && common_name
                .is_some_and(|it| it.value.value().eq_ignore_ascii_case(name.to_str().as_bytes()))
    }
}
