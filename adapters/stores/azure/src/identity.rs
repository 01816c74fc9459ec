use std::{error::Error, pin::Pin};

/// A source of Microsoft Entra tokens, such as a managed identity.
///
/// It is called before each request, so it should cache tokens until shortly before they expire.
/// The credentials of the `azure_identity` crate do:
///
/// ```
/// # mod azure_identity {
/// #     pub struct Token { pub token: Secret }
/// #     pub struct Secret;
/// #     impl Secret { pub fn secret(&self) -> &str { "" } }
/// #     pub struct ManagedIdentityCredential;
/// #     impl ManagedIdentityCredential {
/// #         pub async fn get_token(&self, _: &[&str], _: Option<()>) -> Result<Token, std::fmt::Error> {
/// #             Ok(Token { token: Secret })
/// #         }
/// #     }
/// # }
/// use azure_identity::ManagedIdentityCredential;
/// use tenure_azure::{Identity, TokenFuture};
///
/// struct Managed(ManagedIdentityCredential);
///
/// impl Identity for Managed {
///     fn token<'a>(&'a self, scope: &'a str) -> TokenFuture<'a> {
///         Box::pin(async move {
///             let token = self.0.get_token(&[scope], None).await?;
///             Ok(token.token.secret().to_owned())
///         })
///     }
/// }
/// ```
pub trait Identity: Send + Sync + 'static {
    /// Returns a token for `scope`, such as `https://storage.azure.com/.default`.
    fn token<'a>(&'a self, scope: &'a str) -> TokenFuture<'a>;
}

/// The future that [`Identity::token`] returns. Its error is printed, so it must contain no secret.
pub type TokenFuture<'a> =
    Pin<Box<dyn Future<Output = Result<String, Box<dyn Error + Send + Sync>>> + Send + 'a>>;
