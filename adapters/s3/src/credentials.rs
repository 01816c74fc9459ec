//! Finds the source of the credentials, and keeps to it.

use std::{error::Error, iter, sync::Arc, time::Duration};

use reqsign_aws_v4::{
    AssumeRoleWithWebIdentityCredentialProvider, Credential,
    DefaultCredentialProviderBuilder as Chain, ECSCredentialProvider, EnvCredentialProvider,
    IMDSv2CredentialProvider, ProcessCredentialProvider,
};
use reqsign_core::{Context, ProvideCredentialDyn, time::Timestamp};
use tenure_store::{ErrorKind, StoreError};
use tenure_support::{
    http::{Credentials, Validity},
    server_text,
};

use crate::{address::Address, context::Variables};

/// What requests are signed with.
pub(crate) struct AccessKey(pub(crate) Credential);

/// One source of the AWS chain, and the validity of a key from it that has no expiry.
type Source = (Provider, Validity);
type Provider = Arc<dyn ProvideCredentialDyn<Credential = Credential>>;

/// Returns the key in `url`, which `address` was parsed from, or else that of the first source of the
/// AWS chain that has one. Asking the chain again could give another role after a single failure.
pub(crate) async fn find(
    url: &str,
    address: &Address,
    context: &Context,
) -> Result<Credentials<AccessKey>, StoreError> {
    if let Some(key) = address.credentials.clone() {
        let validity = if address.has_password_file {
            Validity::UntilChanged
        } else {
            Validity::UntilRejected
        };
        let (url, context): (Arc<str>, _) = (url.into(), context.clone());
        return Ok(Credentials::new((AccessKey(key), validity), move || {
            let (url, context) = (Arc::clone(&url), context.clone());
            async move {
                let address =
                    Address::resolve(&url, &context).await.map_err(StoreError::refused)?;
                Ok((AccessKey(address.credentials.ok_or_else(|| missing(None))?), validity))
            }
        }));
    }
    let context = context.clone().with_env(Variables { profile: address.profile.clone() });
    for (name, source) in chain(address.profile.as_deref()) {
        match load(&source, &context).await {
            Ok(Some(first)) => {
                return Ok(Credentials::new(first, move || {
                    reload(source.clone(), context.clone())
                }));
            }
            Ok(None) => {}
            Err(error) => {
                return Err(name.map_or_else(|| missing(Some(&error)), |name| failed(name, &error)));
            }
        }
    }
    Err(missing(None))
}

/// Returns the sources in the order of `reqsign`'s default chain, which would hide their errors. Those
/// with a name fail only if they are configured.
fn chain(profile: Option<&str>) -> Vec<(Option<&'static str>, Source)> {
    // The profile's keys, assumed role or SSO session.
    let files = Chain::new().no_env().no_web_identity().no_process().no_ecs().no_imds();
    let files: Provider = Arc::new(profile.into_iter().fold(files, Chain::with_profile).build());
    let process = ProcessCredentialProvider::default();
    let process = profile.into_iter().fold(process, ProcessCredentialProvider::with_profile);
    let source = |provider: Provider| (provider, Validity::UntilRejected);
    let all = [
        (Some("the variables"), source(Arc::new(EnvCredentialProvider::new()))),
        (Some("the profile"), (files, Validity::UntilChanged)),
        (
            Some("the web identity"),
            source(Arc::new(AssumeRoleWithWebIdentityCredentialProvider::new())),
        ),
        (Some("the profile's credential_process"), source(Arc::new(process))),
        (Some("the container's endpoint"), source(Arc::new(ECSCredentialProvider::default()))),
        (None, source(Arc::new(IMDSv2CredentialProvider::default()))),
    ];
    // As with the AWS CLI, a profile that is asked for takes precedence over the variables.
    all.into_iter().skip(profile.is_some().into()).collect()
}

async fn load(
    (provider, without_expiry): &Source,
    context: &Context,
) -> reqsign_core::Result<Option<(AccessKey, Validity)>> {
    let Some(key) = provider.provide_credential_dyn(context).await? else { return Ok(None) };
    let validity = key.expires_in.map_or(*without_expiry, |expiry| {
        let left = expiry.as_system_time().duration_since(Timestamp::now().as_system_time());
        Validity::For(left.unwrap_or(Duration::ZERO))
    });
    Ok(Some((AccessKey(key), validity)))
}

async fn reload(source: Source, context: Context) -> Result<(AccessKey, Validity), StoreError> {
    let loaded = load(&source, &context).await.map_err(|error| error.to_string());
    let loaded = loaded.and_then(|key| key.ok_or_else(|| "their source gave none".to_owned()));
    loaded.map_err(|cause| {
        StoreError::refused(format!(
            "cannot renew the AWS credentials: {}",
            server_text(&cause, [])
        ))
    })
}

fn failed(source: &str, error: &reqsign_core::Error) -> StoreError {
    let causes = iter::successors(Some(error as &dyn Error), |error| (*error).source());
    // A parser's error may quote a secret.
    let causes =
        causes.filter(|cause| cause.is::<reqsign_core::Error>() || cause.is::<std::io::Error>());
    let cause = server_text(&causes.map(ToString::to_string).collect::<Vec<_>>().join(": "), []);
    let text = format!("cannot get AWS credentials from {source}: {cause}");
    // `reqsign` knows only some of the temporary errors, and drops their HTTP status.
    let words = ["IDPCommunication", "Throttl", "Service", "Internal", "NotInitialized"];
    let is_temporary = |detail: &String| match detail.strip_prefix("error_code: ") {
        Some(code) => words.iter().any(|word| code.contains(word)),
        None => detail.starts_with("http_status: 429"),
    };
    if error.is_retryable() || error.context().iter().any(is_temporary) {
        return StoreError::not_sent(text);
    }
    StoreError::refused(text).with_kind(ErrorKind::Authentication)
}

fn missing(cause: Option<&reqsign_core::Error>) -> StoreError {
    let detail = cause.map(|cause| format!(" ({})", server_text(&cause.to_string(), [])));
    let text = format!(
        "no usable AWS credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, \
         name a profile, or attach a role{}",
        detail.unwrap_or_default()
    );
    let may_pass = cause.is_some_and(reqsign_core::Error::is_retryable);
    let error = if may_pass { StoreError::not_sent(text) } else { StoreError::refused(text) };
    error.with_kind(ErrorKind::Authentication)
}

impl PartialEq for AccessKey {
    fn eq(&self, Self(other): &Self) -> bool {
        self.0.access_key_id == other.access_key_id
            && self.0.secret_access_key == other.secret_access_key
            && self.0.session_token == other.session_token
    }
}
