//! Finds the source of the credentials, and keeps to it.

use std::{sync::Arc, time::Duration};

use reqsign_aws_v4::{
    Credential, DefaultCredentialProvider, DefaultCredentialProviderBuilder as Chain,
    ECSCredentialProvider, EnvCredentialProvider, IMDSv2CredentialProvider,
    ProcessCredentialProvider,
};
use reqsign_core::{Context, ProvideCredentialDyn, time::Timestamp};
use tenure_store::{ErrorKind, StoreError};
use tenure_support::{
    http::{Credentials, Validity},
    server_text,
};

use crate::address::Address;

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
    let mut first_error = None;
    for (source, is_final) in chain(address.profile.as_deref()) {
        match load(&source, context).await {
            Ok(Some(first)) => {
                let context = context.clone();
                return Ok(Credentials::new(first, move || {
                    reload(source.clone(), context.clone())
                }));
            }
            Ok(None) => {}
            Err(error) if is_final => return Err(missing(Some(&error))),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    Err(missing(first_error.as_ref()))
}

/// Returns the sources in the order of `reqsign`'s default chain, each with whether its error ends
/// the search.
fn chain(profile: Option<&str>) -> Vec<(Source, bool)> {
    let of_profile = |chain: Chain| -> DefaultCredentialProvider {
        let chain = chain.no_env().no_process().no_ecs().no_imds();
        profile.into_iter().fold(chain, Chain::with_profile).build()
    };
    let process = ProcessCredentialProvider::default();
    let process = profile.into_iter().fold(process, ProcessCredentialProvider::with_profile);
    let source = |provider: Provider| ((provider, Validity::UntilRejected), false);
    // As with the AWS CLI, a profile that is asked for takes precedence over the variables.
    let variables = profile.is_none().then(|| source(Arc::new(EnvCredentialProvider::new())));
    let others = [
        // The profile's keys, assumed role or SSO session.
        (
            (
                Arc::new(of_profile(Chain::new().no_web_identity())) as Provider,
                Validity::UntilChanged,
            ),
            true,
        ),
        source(Arc::new(of_profile(Chain::new().no_profile().no_sso()))),
        source(Arc::new(process)),
        source(Arc::new(ECSCredentialProvider::default())),
        source(Arc::new(IMDSv2CredentialProvider::default())),
    ];
    variables.into_iter().chain(others).collect()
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
