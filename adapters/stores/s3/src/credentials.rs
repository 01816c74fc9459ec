//! Finds the source of the credentials, and then uses only that source. The *AWS chain* is the list
//! of sources that the AWS tools try in order.
//!
//! A configured source's error is reported. An outage or throttling of the token service is
//! temporary, so a caller that waits for a lock keeps trying.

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

use crate::{
    address::Address,
    context::{context, context_of},
    role,
    settings::{PROFILE, Settings, Variables},
};

/// The key with which requests are signed.
pub(crate) struct AccessKey(pub(crate) Credential);

/// One source of the AWS chain.
#[derive(Clone)]
struct Source {
    kind: Kind,
    provider: Arc<dyn ProvideCredentialDyn<Credential = Credential>>,
    /// The profile that the URL names.
    profile: Option<String>,
    /// The bucket's region, in which a role is assumed unless the AWS settings name one.
    region: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Environment,
    /// The profile's keys, assumed role or SSO session.
    Profile,
    WebIdentity,
    Process,
    Container,
    Instance,
}

/// Returns the credentials in `url`, which `address` was parsed from, or else those of the first
/// source of the AWS chain that has any. Refreshes use the same source, because asking the whole
/// chain again could give another role after a single failure.
pub(crate) async fn find(
    url: &str,
    address: &Address,
) -> Result<Credentials<AccessKey>, StoreError> {
    if let Some(key) = address.credentials.clone() {
        let validity = if address.has_password_file {
            Validity::UntilChanged
        } else {
            Validity::UntilRejected
        };
        let url: Arc<str> = url.into();
        return Ok(Credentials::new((AccessKey(key), validity), move || {
            let url = Arc::clone(&url);
            async move {
                let address =
                    Address::resolve(&url, Variables::of_process()).map_err(StoreError::refused)?;
                Ok((AccessKey(address.credentials.ok_or_else(|| missing(None))?), validity))
            }
        }));
    }
    for kind in chain(address.profile.is_some()) {
        let source = Source::new(*kind, address);
        match load(&source).await {
            Ok(Some(first)) => return Ok(Credentials::new(first, move || reload(source.clone()))),
            Ok(None) => {}
            Err(error) => {
                return Err(match kind.name() {
                    Some(name) => failed(name, &error),
                    None => missing(Some(&error)),
                });
            }
        }
    }
    Err(missing(None))
}

/// Returns the sources in order. `reqsign`'s default chain would hide their errors.
const fn chain(url_names_profile: bool) -> &'static [Kind] {
    use Kind::{Container, Environment, Instance, Process, Profile, WebIdentity};
    // As with the AWS CLI, a profile that is asked for takes precedence over the variables.
    if url_names_profile {
        &[Profile, Process, WebIdentity, Container, Instance]
    } else {
        &[Environment, Profile, WebIdentity, Process, Container, Instance]
    }
}

impl Kind {
    /// Returns the source's name for errors. The instance's metadata service has none: it is tried
    /// without being configured, so its failure is reported as missing credentials.
    const fn name(self) -> Option<&'static str> {
        match self {
            Self::Environment => Some("the variables"),
            Self::Profile => Some("the profile"),
            Self::WebIdentity => Some("the web identity"),
            Self::Process => Some("the profile's credential_process"),
            Self::Container => Some("the container's endpoint"),
            Self::Instance => None,
        }
    }
}

impl Source {
    fn new(kind: Kind, address: &Address) -> Self {
        let provider: Arc<dyn ProvideCredentialDyn<Credential = _>> = match kind {
            Kind::Environment => Arc::new(EnvCredentialProvider::new()),
            Kind::Profile => Arc::new(
                Chain::new().no_env().no_web_identity().no_process().no_ecs().no_imds().build(),
            ),
            Kind::WebIdentity => Arc::new(AssumeRoleWithWebIdentityCredentialProvider::new()),
            Kind::Process => Arc::new(ProcessCredentialProvider::default()),
            Kind::Container => Arc::new(ECSCredentialProvider::default()),
            Kind::Instance => Arc::new(IMDSv2CredentialProvider::default()),
        };
        Self { kind, provider, profile: address.profile.clone(), region: address.region.clone() }
    }

    /// Loads the source's key. Returns `None` only if the source is not configured. A configured
    /// source that fails is an error, because the next source would give another identity.
    async fn key(&self) -> reqsign_core::Result<Option<Credential>> {
        let variables = Variables::of_process().with(PROFILE, self.profile.as_deref());
        let (context, unusable) = match self.kind {
            Kind::Environment => {
                let cause = "AWS_ACCESS_KEY_ID is set without AWS_SECRET_ACCESS_KEY";
                let unusable = variables.get("AWS_ACCESS_KEY_ID").map(|_| cause.into());
                (context().with_env(variables), unusable)
            }
            Kind::Profile => {
                return self.key_of_profile(Settings::read(variables).map_err(invalid)?).await;
            }
            Kind::WebIdentity | Kind::Process => {
                (context_of(&Settings::read(variables).map_err(invalid)?), None)
            }
            Kind::Container | Kind::Instance => (context().with_env(variables), None),
        };
        self.provide(&context, unusable).await
    }

    async fn key_of_profile(
        &self,
        mut settings: Settings,
    ) -> reqsign_core::Result<Option<Credential>> {
        settings.require_profile().map_err(invalid)?;
        let sts_context = context_of(&settings);
        let region = settings.region().map_or_else(|| self.region.clone(), |it| it.value);
        let source = settings.get("source_profile").map(|setting| setting.origin.clone());
        let roles = role::follow_chain(&mut settings).map_err(invalid)?;
        settings.require_intact_key().map_err(invalid)?;
        remove_sso_of_process(&mut settings);

        let mut unusable = unusable_login(&settings);
        if !roles.is_empty() && unusable.is_none() {
            unusable =
                source.map(|it| format!("{it}: source_profile leads to no key or SSO login"));
        }
        let mut key = self.provide(&context_of(&settings), unusable).await?;
        for role in roles {
            let Some(source_key) = &key else { break };
            key = role.assume(source_key, &sts_context, &region).await?;
        }
        Ok(key)
    }

    /// Asks the provider. `unusable` is the error if it has no key.
    async fn provide(
        &self,
        context: &Context,
        unusable: Option<String>,
    ) -> reqsign_core::Result<Option<Credential>> {
        match (self.provider.provide_credential_dyn(context).await?, unusable) {
            (None, Some(cause)) => Err(invalid(cause)),
            (key, _) => Ok(key),
        }
    }
}

fn invalid(cause: String) -> reqsign_core::Error {
    reqsign_core::Error::config_invalid(cause)
}

/// SSO settings without an account and a role are no login: the `credential_process` reads them.
fn remove_sso_of_process(settings: &mut Settings) {
    let has = |key| settings.get(key).is_some();
    if has("credential_process") && !has("sso_account_id") && !has("sso_role_name") {
        settings.remove(&[
            "sso_session",
            "sso_start_url",
            "sso_region",
            "sso_account_id",
            "sso_role_name",
        ]);
    }
}

/// Returns what is wrong with a profile that yields no key, unless it leaves that to a later source.
fn unusable_login(settings: &Settings) -> Option<String> {
    if settings.get("credential_process").is_some() {
        return None;
    }
    let has_web_identity = settings.variables.get("AWS_WEB_IDENTITY_TOKEN_FILE").is_some();
    let fault = |key, cause| settings.get(key).map(|it| format!("{}: {key} {cause}", it.origin));
    let found =
        fault("aws_access_key_id", "needs aws_secret_access_key, with the same indentation")
            .or_else(|| fault("login_session", "is not supported"));
    if found.is_some() || has_web_identity {
        return found;
    }
    fault("web_identity_token_file", "is not supported")
}

async fn load(source: &Source) -> reqsign_core::Result<Option<(AccessKey, Validity)>> {
    let Some(key) = source.key().await? else { return Ok(None) };
    let without_expiry =
        if source.kind == Kind::Profile { Validity::UntilChanged } else { Validity::UntilRejected };
    let validity = key.expires_in.map_or(without_expiry, |expiry| {
        let left = expiry.as_system_time().duration_since(Timestamp::now().as_system_time());
        Validity::For(left.unwrap_or(Duration::ZERO))
    });
    Ok(Some((AccessKey(key), validity)))
}

async fn reload(source: Source) -> Result<(AccessKey, Validity), StoreError> {
    let loaded = load(&source).await.map_err(|error| error.to_string());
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
    let is_temporary = cause.is_some_and(reqsign_core::Error::is_retryable);
    let error = if is_temporary { StoreError::not_sent(text) } else { StoreError::refused(text) };
    error.with_kind(ErrorKind::Authentication)
}

impl PartialEq for AccessKey {
    fn eq(&self, Self(other): &Self) -> bool {
        self.0.access_key_id == other.access_key_id
            && self.0.secret_access_key == other.secret_access_key
            && self.0.session_token == other.session_token
    }
}
