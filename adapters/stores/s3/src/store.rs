use std::sync::Arc;

use http::Method;
use tenure_store::{
    ConnectError, ErrorKind, Failover, Fairness, Fencing, Finding, Guarantees, StoreError, Tenancy,
};
use tenure_support::record::{Backend as _, RecordStore, probe};

use crate::bucket::Bucket;

/// The domains of Tigris, an S3-compatible service that by default checks conditions only within
/// one region.
const TIGRIS: [&str; 3] = [".t3.storage.dev", ".t3.storageapi.dev", ".tigris.dev"];

/// A store that keeps each lock as an object in S3 or a compatible service. Clones share up to four
/// connections.
#[derive(Clone, Debug)]
pub struct S3Store(Arc<RecordStore<Bucket>>);

impl S3Store {
    /// Connects to `s3://BUCKET/PREFIX`, and checks that the server enforces conditional writes.
    ///
    /// The options `endpoint` and `region` select the server. Credentials are `KEY_ID:SECRET@`
    /// before the bucket, or else come from the AWS credential chain. This and all other methods
    /// require a tokio runtime.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if the URL is malformed; [`ConnectError::Unreachable`] if there are
    /// no credentials, or the server does not respond in time, denies access or has no such
    /// bucket (see [`init`]); [`ConnectError::Unsafe`] if it ignores conditions, or refuses true ones.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let bucket = Bucket::new(url).await?;
        let mut guarantees = guarantees_at(&bucket.address.host);
        guarantees.findings.extend(check(&bucket).await?);
        let scope = format!("bucket {bucket}");
        Ok(Self(Arc::new(RecordStore::new(bucket, guarantees, scope))))
    }

    pub(crate) fn bucket(&self) -> &Bucket {
        self.0.backend()
    }
}

tenure_support::delegate_record_store!(S3Store);

/// Creates the URL's bucket unless it exists, which needs `s3:CreateBucket`, and checks the server.
///
/// # Errors
///
/// As for [`S3Store::connect`], or if the bucket cannot be created.
pub async fn init(url: &str) -> Result<(), ConnectError> {
    let bucket = Bucket::new(url).await?;

    // Only a missing bucket needs to be created. Any other result of the check is final.
    match check(&bucket).await {
        Err(error) if error.kind() == ErrorKind::NotInitialised => {}
        checked => return checked.map(drop),
    }
    let body = match &*bucket.address.region {
        "us-east-1" | "auto" => String::new(),
        region => format!(
            "<CreateBucketConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">\
             <LocationConstraint>{region}</LocationConstraint></CreateBucketConfiguration>"
        ),
    };
    let created = bucket.background(bucket.send(Method::PUT, "", None, body.into())).await;
    let response = created.map_err(ConnectError::Unreachable)?;
    // Status 409 means that another client has just created the bucket.
    if !matches!(response.status, 200 | 409) {
        return Err(ConnectError::Unreachable(bucket.error(&response, false, None)));
    }
    check(&bucket).await.map(drop)
}

/// Probes the server. If the address has a warning about an ignored AWS setting, that warning
/// becomes a finding, or is added to the error as its likely cause.
async fn check(bucket: &Bucket) -> Result<Vec<Finding>, ConnectError> {
    let probed = probe(bucket).await.map(Vec::from_iter);
    let Some(warning) = &bucket.address.warning else { return probed };
    match probed {
        Ok(mut findings) => {
            findings.push(Finding::about_address(warning));
            Ok(findings)
        }
        Err(ConnectError::Unreachable(error)) => {
            let text = format!("{error}; {warning}");
            let mut explained = StoreError::new(error.failure(), text).with_kind(error.kind());
            if let Some(code) = error.code() {
                explained = explained.with_code(code);
            }
            Err(ConnectError::Unreachable(explained))
        }
        Err(ConnectError::Unsafe(text)) => Err(ConnectError::Unsafe(format!("{text}; {warning}"))),
        Err(error) => Err(error),
    }
}

/// Returns the guarantees of the service at `host`. No probe can detect them, so they follow from
/// the host's name.
fn guarantees_at(host: &str) -> Guarantees {
    let name = host.split(':').next().unwrap_or_default().trim_end_matches('.');
    let name = format!(".{}", name.to_ascii_lowercase());
    if !TIGRIS.iter().any(|domain| name.ends_with(domain)) {
        return Guarantees::new(Fencing::Durable, Tenancy::Term, Failover::Keeps, Fairness::None);
    }
    let mut guarantees =
        Guarantees::new(Fencing::LostWithData, Tenancy::Term, Failover::MayLose, Fairness::None);
    guarantees.findings.push(Finding::new(
        "Tigris checks conditions only within one region on global (the default) and dual-region \
         buckets, so clients in two regions can hold one lock with the same token: use a \
         single-region or multi-region bucket",
    ));
    guarantees
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tigris_gets_a_warning_and_lower_guarantees() {
        for host in ["t3.storage.dev", "b.T3.storage.dev.:443", "fly.storage.tigris.dev"] {
            let guarantees = guarantees_at(host);
            assert_eq!(guarantees.failover, Failover::MayLose, "{host}");
            assert_eq!(guarantees.fencing, Fencing::LostWithData, "{host}");
            assert!(guarantees.findings[0].text.contains("single-region"), "{guarantees}");
        }
        for host in ["tigris.dev.s3.us-east-1.amazonaws.com", "nottigris.dev", "[::1]:9000"] {
            let guarantees = guarantees_at(host);
            assert_eq!((guarantees.failover, guarantees.findings), (Failover::Keeps, vec![]));
        }
    }
}
