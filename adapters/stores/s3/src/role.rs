//! Assumes the roles of a profile, as botocore does.
//!
//! The chain in `reqsign` needs a region in the profile, refuses a role that is its own source, and
//! ignores a configured endpoint.

use std::collections::HashSet;

use reqsign_aws_v4::{
    AssumeRoleCredentialProvider, Credential, RequestSigner, StaticCredentialProvider,
};
use reqsign_core::{Context, ProvideCredential as _, Signer};

use crate::settings::Settings;

/// The session name that `reqsign` uses by default. Users' trust policies may depend on it.
const DEFAULT_SESSION_NAME: &str = "reqsign";

/// A role that a profile asks for.
pub(crate) struct Role {
    arn: String,
    session_name: String,
    external_id: Option<String>,
    duration_seconds: Option<u32>,
}

/// Returns the roles of the selected profile, in the order in which they are assumed. Afterwards,
/// `settings` selects the profile whose key starts the chain, which asks for no role.
pub(crate) fn follow_chain(settings: &mut Settings) -> Result<Vec<Role>, String> {
    let mut roles = Vec::new();
    let mut sources = HashSet::new();
    while let Some(arn) = settings.get("role_arn") {
        for key in ["credential_source", "web_identity_token_file"] {
            if let Some(setting) = settings.get(key) {
                return Err(format!("{}: {key} is not supported", setting.origin));
            }
        }
        let Some(source) = settings.get("source_profile").cloned() else {
            return Err(format!("{}: role_arn needs source_profile", arn.origin));
        };
        if !sources.insert(source.value.clone()) {
            return Err(format!(
                "{}: source_profile leads to a cycle, not to a key",
                source.origin
            ));
        }
        roles.push(Role::new(&arn.value, settings)?);

        settings.select(&source.value);
        settings.require_profile()?;
        // A source's own key ends the chain, so a profile can be its own source.
        if settings.get("aws_access_key_id").is_some() {
            settings.remove(&["role_arn"]);
        }
    }
    roles.reverse();
    Ok(roles)
}

impl Role {
    fn new(arn: &str, settings: &Settings) -> Result<Self, String> {
        let value = |key| settings.get(key).map(|setting| setting.value.clone());
        let duration_seconds = settings.get("duration_seconds").map(|setting| {
            let invalid = |_| format!("{}: duration_seconds is not a number", setting.origin);
            setting.value.parse().map_err(invalid)
        });
        Ok(Self {
            arn: arn.to_owned(),
            session_name: value("role_session_name").unwrap_or_else(|| DEFAULT_SESSION_NAME.into()),
            external_id: value("external_id"),
            duration_seconds: duration_seconds.transpose()?,
        })
    }

    /// Exchanges `key` for the role's, at the STS endpoint that `context` configures, or else at that
    /// of `region`.
    pub(crate) async fn assume(
        self,
        key: &Credential,
        context: &Context,
        region: &str,
    ) -> reqsign_core::Result<Option<Credential>> {
        let mut source = StaticCredentialProvider::new(&key.access_key_id, &key.secret_access_key);
        if let Some(token) = &key.session_token {
            source = source.with_session_token(token);
        }
        let signer = Signer::new(context.clone(), source, RequestSigner::new("sts", region));

        let mut provider = AssumeRoleCredentialProvider::new(self.arn, signer)
            .with_role_session_name(self.session_name)
            .with_region(region.to_owned())
            .with_regional_sts_endpoint();
        if let Some(id) = self.external_id {
            provider = provider.with_external_id(id);
        }
        if let Some(seconds) = self.duration_seconds {
            provider = provider.with_duration_seconds(seconds);
        }
        provider.provide_credential(context).await
    }
}
