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

// Released names.
#[doc(hidden)]
pub use self::ServiceRequest as Asked;

/// What a token of Entra is asked for.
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
    /// What each path begins with: the account, where it is not in the host's name.
    base: String,
    entry: Rotating<Arc<Entry>>,
    findings: Vec<Finding>,
}

enum Entry {
    Key(Key),
    /// A shared access signature: a part of each query.
    Signature(Secret),
    Identity(Arc<dyn Identity>),
}

impl Entry {
    /// Reads the contents of `password_file`. `start` is what the URL puts before a signature.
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
        let (mut url, connect_timeout) = sas::split_connect_timeout(url);
        let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());
        let has_credentials = identity.is_some() || url.expose().contains(['@', '?']);
        let key_variable = variable("AZURE_STORAGE_KEY").filter(|_| !has_credentials);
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
        let (owner, thing) = match *path {
            [thing] => (None, thing),
            [owner, thing] => (Some(owner), thing),
            _ => return Err(malformed(service, "the path has too many segments")),
        };
        let name = name.filter(|name| !name.is_empty()).or(owner).unwrap_or(host).to_owned();
        let mut findings = Vec::new();
        let entry = if parsed.raw_query().expose().is_empty() {
            let entry = key.map(Entry::Key).or_else(|| identity.map(Entry::Identity));
            entry.ok_or_else(|| no_entry(service))?
        } else {
            let checked = sas::check_options(parsed.options());
            findings = checked.map_err(|cause| malformed(service, cause))?;
            if key.is_some() {
                return Err(malformed(service, "it has both a key and a shared access signature"));
            }
            Entry::Signature(parsed.raw_query().clone())
        };
        let entry = match password_file {
            Some(file) => {
                // The URL may have other fields of a signature, to which the file's were added.
                let first = file.current();
                let mut initial = Some(entry);
                let own = parsed
                    .raw_query()
                    .expose()
                    .strip_suffix(first.expose().trim_start_matches('?'));
                let own = Secret::new(own.unwrap_or_default());
                let parse = move |text: &Secret| {
                    initial
                        .take()
                        .or_else(|| Entry::read(&own, text))
                        .map(Arc::new)
                        .ok_or_else(|| no_entry(service))
                };
                Rotating::new(move || Ok(file.current()), parse)?
            }
            None => Rotating::fixed(Arc::new(entry)),
        };
        let link = link.with_connect_timeout(connect_timeout);
        let base = owner.map(|owner| format!("/{owner}")).unwrap_or_default();
        Ok((Self { service, name, link, base, entry, findings }, thing.to_owned()))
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
    pub async fn ask(&self, asked: ServiceRequest<'_>) -> Result<Answer, StoreError> {
        let mut headers = HeaderMap::new();
        for line in asked.headers.to_string().lines() {
            let (name, value) = line.split_once(": ").unwrap_or((line, ""));
            put(&mut headers, name, value)?;
        }
        let date = date();
        put(&mut headers, "x-ms-date", &date)?;
        let path = format!("{}{}", self.base, asked.path);
        let mut query = asked.query.to_owned();
        let entry = self.entry.current();
        match &*entry {
            Entry::Key(key) => {
                let signed = match self.service {
                    Service::Blob => self.signed_of_blob(&asked, &path, &headers),
                    Service::Table => self.signed_of_table(&asked, &path, &headers),
                };
                let signature = format!("SharedKey {}:{}", self.name, key.sign(&signed));
                put(&mut headers, "authorization", &signature)?;
            }
            Entry::Signature(signature) => {
                if !query.is_empty() {
                    query.push('&');
                }
                query.push_str(signature.expose());
            }
            Entry::Identity(identity) => {
                let token = identity
                    .token(SCOPE)
                    .await
                    .map_err(|error| identity_error(&self.link, &error))?;
                put(&mut headers, "authorization", &format!("Bearer {token}"))?;
            }
        }
        if !query.is_empty() {
            query.insert(0, '?');
        }
        let request = Request::builder().method(asked.method).uri(path + &query);
        // The words of this error may repeat the signature.
        let mut request = request.body(asked.body).map_err(|_| unsendable())?;
        *request.headers_mut() = headers;
        let answer = self.link.ask(request).await?;
        // A shared access signature is worth the same at any date of ours.
        if let Entry::Signature(_) = *entry { Ok(answer) } else { dated(&date, answer) }
    }

    /// <https://learn.microsoft.com/rest/api/storageservices/authorize-with-shared-key>
    fn signed_of_blob(
        &self,
        asked: &ServiceRequest<'_>,
        path: &str,
        headers: &HeaderMap,
    ) -> String {
        let length = Some(asked.body.len()).filter(|length| *length > 0);
        let length = length.map(|length| length.to_string()).unwrap_or_default();
        let text = |name| text(headers, name);
        let mut signed = format!(
            "{}\n\n\n{length}\n\n{}\n\n\n{}\n{}\n\n\n",
            asked.method,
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
        let mut parameters: Vec<_> = asked.query.split('&').filter(|one| !one.is_empty()).collect();
        parameters.sort_unstable();
        for parameter in parameters {
            signed.push_str(&format!("\n{}", parameter.replacen('=', ":", 1)));
        }
        signed
    }

    /// The same page; a table signs less.
    fn signed_of_table(
        &self,
        asked: &ServiceRequest<'_>,
        path: &str,
        headers: &HeaderMap,
    ) -> String {
        let date = text(headers, HeaderName::from_static("x-ms-date"));
        let kind = text(headers, header::CONTENT_TYPE);
        format!("{}\n\n{kind}\n{date}\n/{}{path}", asked.method, self.name)
    }
}

fn put(headers: &mut HeaderMap, name: &str, value: &str) -> Result<(), StoreError> {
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
    let (scheme, thing) = (format!("azure-{}", service.name()), thing(service));
    let forms =
        format!("{scheme}://ACCOUNT/{thing}?SIGNATURE or {scheme}://ACCOUNT:KEY@HOST/{thing}");
    ConnectError::invalid_url(&scheme, cause, &forms)
}

fn no_entry(service: Service) -> ConnectError {
    let (name, thing) = (service.name(), thing(service));
    ConnectError::Invalid(format!(
        "the address has neither a key nor a shared access signature: write \
         azure-{name}://ACCOUNT/{thing}?SIGNATURE or azure-{name}://ACCOUNT:KEY@HOST/{thing}, add \
         ?password_file=FILE, set AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, or connect with an \
         Entra identity"
    ))
}

const fn thing(service: Service) -> &'static str {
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
    fn addresses_are_read() {
        let with_key = format!("azure-blob+http://me:{KEY}@127.0.0.1:10000/me/locks");
        let of_its_own = format!("azure-blob://me:{KEY}@storage.example.org/locks/");
        for (url, shown, name) in [
            ("azure-blob://me/locks?sv=2021&sig=secret", "me.blob.core.windows.net", "me"),
            (&with_key, "127.0.0.1:10000/me", "me"),
            ("azure-blob://me:c2Vj/mV0@me/locks", "me.blob.core.windows.net", "me"),
            ("azure-blob://:c2Vj%2FmV0@me/locks?", "me.blob.core.windows.net", "me"),
            ("azure-blob+http://[::1]:10000/me/locks?sig=secret", "[::1]:10000/me", "me"),
            (&of_its_own, "storage.example.org", "me"),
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
    fn a_bad_address_says_what_to_write_and_not_what_was_written() {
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
