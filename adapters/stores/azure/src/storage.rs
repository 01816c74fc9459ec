//! Addresses and authentication for Azure Storage accounts.

use std::{
    env,
    fmt::{self, Display},
    sync::Arc,
};

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Request, header};
use tenure_store::{ConnectError, Finding, Rotating, Secret, StoreAddress, StoreError, StoreUrl};
use tenure_support::http::Response as Answer;

use crate::{
    address::Address,
    error::identity_error,
    identity::Identity,
    key::{Key, date, dated},
    link::Link,
    sas,
};

/// The scope for which Entra tokens are requested.
const SCOPE: &str = "https://storage.azure.com/.default";

/// A service of a storage account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Service {
    /// Blobs, in containers.
    Blob,
    /// Entities, in tables.
    Table,
}

impl Service {
    const fn name(self) -> &'static str {
        match self {
            Self::Blob => "blob",
            Self::Table => "table",
        }
    }
}

/// The endpoint and credentials of one service of an account. Never prints a secret.
pub struct Account {
    service: Service,
    name: String,
    /// The connection pool for the host.
    pub link: Link,
    /// The prefix of each path: the account's name, unless that is part of the host name.
    base: String,
    credential: Rotating<Arc<Credential>>,
    findings: Vec<Finding>,
}

enum Credential {
    Key(Key),
    /// A shared access signature, which is appended to each query.
    Signature(Secret),
    Identity(Arc<dyn Identity>),
}

impl Credential {
    /// Parses the contents of `password_file`, which are an account key or a signature. `start` has
    /// the signature's fields that the URL itself gives, and is put before the file's.
    fn read(start: &Secret, text: &Secret) -> Option<Self> {
        let text = text.expose();
        if !text.contains("sig=") {
            return Key::read(text).map(Self::Key);
        }
        let query = format!("{}{}", start.expose(), text.trim_start_matches('?'));
        sas::check_options(StoreUrl::parse(&format!("azure://account?{query}")).ok()?.options())
            .ok()?;
        Some(Self::Signature(Secret::new(query)))
    }

    /// Returns a credential that is parsed again whenever `file` changes. `self` was parsed from
    /// the file's current contents, and `query` is the signature that resulted.
    fn reloaded_from(
        self,
        file: Rotating<Secret>,
        query: &Secret,
        service: Service,
    ) -> Result<Rotating<Arc<Self>>, ConnectError> {
        // The URL may have other fields of a signature, to which the file's were added.
        let contents = file.current();
        let url_fields = query.expose().strip_suffix(contents.expose().trim_start_matches('?'));
        let url_fields = Secret::new(url_fields.unwrap_or_default());

        // The first call returns `self`. Later calls parse the file's new contents.
        let mut initial = Some(self);
        let parse = move |text: &Secret| {
            let credential = initial.take().or_else(|| Self::read(&url_fields, text));
            credential.map(Arc::new).ok_or_else(|| missing_credentials(service))
        };
        Rotating::new(move || Ok(file.current()), parse)
    }
}

/// A request to a service.
#[expect(clippy::exhaustive_structs, reason = "the stores build it")]
#[expect(missing_debug_implementations, reason = "it is built where it is sent")]
pub struct ServiceRequest<'a> {
    /// The method.
    pub method: &'a str,
    /// The escaped path, relative to the account.
    pub path: &'a str,
    /// The query, without the question mark.
    pub query: &'a str,
    /// The headers, one `name: value` on each line.
    pub headers: &'a (dyn Display + Sync),
    /// The body.
    pub body: Bytes,
}

impl Account {
    /// Parses `azure-SERVICE://ACCOUNT/NAME`, and returns the account and the name of the container
    /// or table. The URL may have `ACCOUNT:KEY@` before the host or a shared access signature as
    /// its query; with neither, `identity` is used. The host may be a full name.
    /// `azure-SERVICE+http` selects plain HTTP, for emulators.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`], which does not repeat the address: it may hold a secret.
    pub fn parse(
        service: Service,
        url: &str,
        identity: Option<Arc<dyn Identity>>,
    ) -> Result<(Self, String), ConnectError> {
        let (scheme, domain) = match service {
            Service::Blob => ("azure-blob", "blob.core.windows.net"),
            Service::Table => ("azure-table", "table.core.windows.net"),
        };
        let (url, password_file) = StoreAddress::resolve_rotating(scheme, url)?;
        let (mut url, connect_timeout) = sas::split_connect_timeout(url)?;
        // The environment is used only if the caller gave no credentials. Its key takes precedence.
        let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());
        let has_credentials = identity.is_some() || url.expose().contains(['@', '?']);
        let key_variable = if has_credentials { None } else { variable("AZURE_STORAGE_KEY") };
        if let Some(signature) = variable("AZURE_STORAGE_SAS_TOKEN")
            && !has_credentials
            && key_variable.is_none()
        {
            url = Secret::new(format!(
                "{}?{}",
                url.expose(),
                signature.trim().trim_start_matches('?')
            ));
        }

        let (Address { link, host, name, key, path }, mut parsed) =
            Address::try_parse(url.expose(), scheme, domain)
                .map_err(|cause| malformed(service, cause))?;
        let read = |key: String| {
            Key::read(key.trim())
                .ok_or_else(|| malformed(service, "AZURE_STORAGE_KEY is not Base64"))
        };
        let key = key_variable.map(read).transpose()?.or(key);
        let (owner, resource) = match *path {
            [resource] => (None, resource),
            [owner, resource] => (Some(owner), resource),
            _ => return Err(malformed(service, "the path has too many segments")),
        };
        let name = name.filter(|name| !name.is_empty()).or(owner).unwrap_or(host).to_owned();

        let mut findings = Vec::new();
        let credential = if parsed.raw_query().expose().is_empty() {
            let credential =
                key.map(Credential::Key).or_else(|| identity.map(Credential::Identity));
            credential.ok_or_else(|| missing_credentials(service))?
        } else {
            let checked = sas::check_options(parsed.options());
            findings = checked.map_err(|cause| malformed(service, cause))?;
            if key.is_some() {
                return Err(malformed(service, "it has both a key and a shared access signature"));
            }
            Credential::Signature(parsed.raw_query().clone())
        };
        let credential = match password_file {
            Some(file) => credential.reloaded_from(file, parsed.raw_query(), service)?,
            None => Rotating::fixed(Arc::new(credential)),
        };

        let link = link.with_connect_timeout(connect_timeout);
        let base = owner.map(|owner| format!("/{owner}")).unwrap_or_default();
        Ok((Self { service, name, link, base, credential, findings }, resource.to_owned()))
    }

    /// Returns a warning for each option of the address that is no part of a signature.
    #[must_use]
    pub fn findings(&self) -> &[Finding] {
        &self.findings
    }

    /// Authenticates a request and sends it once.
    ///
    /// # Errors
    ///
    /// See [`Link::ask`].
    pub async fn ask(&self, request: ServiceRequest<'_>) -> Result<Answer, StoreError> {
        let mut headers = HeaderMap::new();
        for line in request.headers.to_string().lines() {
            let (name, value) = line.split_once(": ").unwrap_or((line, ""));
            insert_header(&mut headers, name, value)?;
        }
        let date = date();
        insert_header(&mut headers, "x-ms-date", &date)?;

        let path = format!("{}{}", self.base, request.path);
        let mut query = request.query.to_owned();
        let credential = self.credential.current();
        match &*credential {
            Credential::Key(key) => {
                let signed = match self.service {
                    Service::Blob => self.blob_string_to_sign(&request, &path, &headers),
                    Service::Table => self.table_string_to_sign(&request, &path, &headers),
                };
                let signature = format!("SharedKey {}:{}", self.name, key.sign(&signed));
                insert_header(&mut headers, "authorization", &signature)?;
            }
            Credential::Signature(signature) => {
                if !query.is_empty() {
                    query.push('&');
                }
                query.push_str(signature.expose());
            }
            Credential::Identity(identity) => {
                let token = identity
                    .token(SCOPE)
                    .await
                    .map_err(|error| identity_error(&self.link, &error))?;
                insert_header(&mut headers, "authorization", &format!("Bearer {token}"))?;
            }
        }

        if !query.is_empty() {
            query.insert(0, '?');
        }
        let builder = Request::builder().method(request.method).uri(path + &query);
        // The error is discarded because its text may contain the signature.
        let mut http_request = builder.body(request.body).map_err(|_| unsendable())?;
        *http_request.headers_mut() = headers;
        let answer = self.link.ask(http_request).await?;
        // Clock skew does not affect a shared access signature.
        if let Credential::Signature(_) = *credential { Ok(answer) } else { dated(&date, answer) }
    }

    /// Returns the text that a Blob request signs. See
    /// <https://learn.microsoft.com/rest/api/storageservices/authorize-with-shared-key>.
    fn blob_string_to_sign(
        &self,
        request: &ServiceRequest<'_>,
        path: &str,
        headers: &HeaderMap,
    ) -> String {
        let length = match request.body.len() {
            0 => String::new(),
            length => length.to_string(),
        };
        let text = |name| text(headers, name);
        let mut signed = format!(
            "{}\n\n\n{length}\n\n{}\n\n\n{}\n{}\n\n\n",
            request.method,
            text(header::CONTENT_TYPE),
            text(header::IF_MATCH),
            text(header::IF_NONE_MATCH),
        );

        let names = headers.keys().filter(|name| name.as_str().starts_with("x-ms-"));
        let mut names: Vec<_> = names.cloned().collect();
        names.sort_unstable_by(|a, b| a.as_str().cmp(b.as_str()));
        for name in names {
            let value = text(name.clone());
            signed.push_str(&format!("{name}:{value}\n"));
        }

        signed.push_str(&format!("/{}{path}", self.name));
        let mut parameters: Vec<_> =
            request.query.split('&').filter(|one| !one.is_empty()).collect();
        parameters.sort_unstable();
        for parameter in parameters {
            signed.push_str(&format!("\n{}", parameter.replacen('=', ":", 1)));
        }
        signed
    }

    /// Returns the text that a Table request signs, which has fewer fields than a Blob request's.
    fn table_string_to_sign(
        &self,
        request: &ServiceRequest<'_>,
        path: &str,
        headers: &HeaderMap,
    ) -> String {
        let date = text(headers, HeaderName::from_static("x-ms-date"));
        let kind = text(headers, header::CONTENT_TYPE);
        format!("{}\n\n{kind}\n{date}\n/{}{path}", request.method, self.name)
    }
}

fn insert_header(headers: &mut HeaderMap, name: &str, value: &str) -> Result<(), StoreError> {
    let name = HeaderName::try_from(name).map_err(|_| unsendable())?;
    let value = HeaderValue::from_str(value).map_err(|_| unsendable())?;
    headers.insert(name, value);
    Ok(())
}

fn text(headers: &HeaderMap, name: HeaderName) -> &str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

fn unsendable() -> StoreError {
    StoreError::refused(
        "the request has a character that HTTP does not allow: check the signature or the token",
    )
}

fn malformed(service: Service, cause: impl Display) -> ConnectError {
    let scheme = format!("azure-{}", service.name());
    let resource = resource(service);
    let forms = format!(
        "{scheme}://ACCOUNT/{resource}?SIGNATURE or {scheme}://ACCOUNT:KEY@HOST/{resource}"
    );
    ConnectError::invalid_url(&scheme, cause, &forms)
}

fn missing_credentials(service: Service) -> ConnectError {
    let name = service.name();
    let resource = resource(service);
    ConnectError::Invalid(format!(
        "the address has neither a key nor a shared access signature: write \
         azure-{name}://ACCOUNT/{resource}?SIGNATURE or azure-{name}://ACCOUNT:KEY@HOST/{resource}, \
         add ?password_file=FILE, set AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, or connect \
         with an Entra identity"
    ))
}

const fn resource(service: Service) -> &'static str {
    match service {
        Service::Blob => "CONTAINER",
        Service::Table => "TABLE",
    }
}

impl Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.link, self.base)
    }
}

impl fmt::Debug for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Account({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "c2VjcmV0";

    fn parse(url: &str) -> Result<(Account, String), ConnectError> {
        Account::parse(Service::Blob, url, None)
    }

    #[test]
    fn valid_addresses_are_parsed() {
        let with_key = format!("azure-blob+http://me:{KEY}@127.0.0.1:10000/me/locks");
        let custom_host = format!("azure-blob://me:{KEY}@storage.example.org/locks/");
        for (url, shown, name) in [
            ("azure-blob://me/locks?sv=2021&sig=secret", "me.blob.core.windows.net", "me"),
            (&with_key, "127.0.0.1:10000/me", "me"),
            ("azure-blob://me:c2Vj/mV0@me/locks", "me.blob.core.windows.net", "me"),
            ("azure-blob://:c2Vj%2FmV0@me/locks?", "me.blob.core.windows.net", "me"),
            ("azure-blob+http://[::1]:10000/me/locks?sig=secret", "[::1]:10000/me", "me"),
            (&custom_host, "storage.example.org", "me"),
            ("azure-blob+http://localhost/me/locks?sig=secret", "localhost/me", "me"),
        ] {
            let (account, container) = parse(url).unwrap();
            assert_eq!(
                (&*account.to_string(), &*account.name, &*container),
                (shown, name, "locks")
            );
            let debug = format!("{account:?}");
            assert!(!debug.contains("secret") && !debug.contains(KEY), "{debug}");
        }
    }

    #[test]
    fn invalid_address_error_shows_the_syntax_and_hides_the_input() {
        for url in [
            "",
            "secret",
            "ftp://me/locks?sig=secret",
            "azure-table://me/locks?sig=secret",
            "azure-blob://me",
            "azure-blob://me/locks",
            "azure-blob://me/locks?secret",
            "azure-blob://me/lo%63ks?sig=secret",
            "azure-blob://me/a/b/secret?sig=secret",
            "azure-blob://me:secret!@host.x/locks",
            "azure-blob://me:c2Vjcm/V0secret@host.x/locks?sig=secret",
            "azure-blob://ho st.x/locks?sig=secret",
        ] {
            let Err(ConnectError::Invalid(text)) = parse(url) else { panic!("{url}") };
            assert!(text.contains("azure-blob://ACCOUNT") && !text.contains("secret"), "{text}");
        }
    }
}
