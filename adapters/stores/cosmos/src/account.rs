//! The address of a Cosmos DB account, and the signing and sending of its requests.

use std::{
    fmt::{self, Display},
    sync::Arc,
};

use bytes::Bytes;
use http::Request;
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, utf8_percent_encode};
use tenure_azure::{Address, Answer, Identity, Key, Link, date, dated};
use tenure_store::{ConnectError, Rotating, StoreAddress, StoreError};
use tenure_support::connecting;

use crate::session::Session;

/// The ASCII characters of an item's id that a path cannot contain.
const ESCAPED: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'<')
    .add(b'>')
    .add(b'[')
    .add(b']')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}');

/// A Cosmos DB account and its credentials. Its `Debug` and `Display` texts contain no secret.
pub(crate) struct Account {
    pub(crate) link: Link,
    /// The scope for which Entra tokens are requested.
    scope: String,
    credential: Credential,
    /// The session tokens that keep reads from going to a stale replica.
    session: Session,
}

enum Credential {
    Key(Rotating<Key>),
    Identity(Arc<dyn Identity>),
}

impl Account {
    /// Parses `cosmos://:KEY@ACCOUNT/DATABASE/CONTAINER`. Returns the account, and the names of the
    /// database and the container.
    pub(crate) fn parse(
        url: &str,
        identity: Option<Arc<dyn Identity>>,
    ) -> Result<(Self, [String; 2]), ConnectError> {
        let domain = "documents.azure.com";
        let (url, password_file) = StoreAddress::resolve_rotating("cosmos", url)?;
        let (Address { link, host, key, path, .. }, mut parsed) =
            Address::try_parse(url.expose(), "cosmos", domain).map_err(malformed)?;
        let link = link.with_connect_timeout(connecting::take_timeout(parsed.options())?);
        parsed.options().refuse_rest("password_file, connect_timeout").map_err(malformed)?;
        let [database, container] = *path else {
            return Err(malformed("the path must name a database and a container"));
        };

        let key = match password_file {
            Some(file) => Some(Rotating::new(
                move || Ok(file.current()),
                |text| Key::read(text.expose()).ok_or_else(|| malformed("the key is not Base64")),
            )?),
            None => key.map(Rotating::fixed),
        };
        let credential = key.map(Credential::Key).or_else(|| identity.map(Credential::Identity));
        let credential =
            credential.ok_or_else(|| malformed("it has no key, and there is no Entra identity"))?;

        let scope = format!("https://{host}.{domain}/.default");
        let session = Session::default();
        Ok((Self { link, scope, credential, session }, [database.to_owned(), container.to_owned()]))
    }

    /// Sends a request once. `headers` has one header per line. `path` must be unescaped, because
    /// that is the form that is signed.
    pub(crate) async fn ask(
        &self,
        method: &str,
        path: &str,
        headers: &(dyn Display + Sync),
        body: String,
    ) -> Result<Answer, StoreError> {
        let date = date();

        // Sign the request with the key, or attach the identity's token.
        let (kind, link) = resource(path);
        let authorization = match &self.credential {
            Credential::Key(key) => {
                let signed = format!("{method}\n{kind}\n").to_lowercase();
                let signed = format!("{signed}{link}\n{}\n\n", date.to_lowercase());
                format!("type=master&ver=1.0&sig={}", key.current().sign(&signed))
            }
            Credential::Identity(identity) => {
                let token = identity
                    .token(&self.scope)
                    .await
                    .map_err(|error| tenure_azure::identity_error(self, &error))?;
                format!("type=aad&ver=1.0&sig={token}")
            }
        };
        let authorization = utf8_percent_encode(&authorization, NON_ALPHANUMERIC).to_string();

        // Build the request. A read of an item (`docs`) carries the session tokens.
        let uri = utf8_percent_encode(path, ESCAPED).to_string();
        let mut request = Request::builder().method(method).uri(uri);
        if method == "GET"
            && kind == "docs"
            && let Some(tokens) = self.session.header()
        {
            request = request.header("x-ms-session-token", tokens);
        }
        request = request.header("x-ms-date", &date).header("authorization", authorization);
        for line in headers.to_string().lines() {
            let (name, value) = line.split_once(": ").unwrap_or((line, ""));
            request = request.header(name, value);
        }
        let request = request.body(Bytes::from(body));
        let request = request.map_err(|_| {
            StoreError::refused("the path or a header is not valid in an HTTP request")
        })?;

        let answer = self.link.ask(request).await?;
        // Keep only the session tokens of items. Those of databases and containers count the writes
        // of another log.
        if kind == "docs" {
            self.session.observe(&answer);
        }
        dated(&date, answer)
    }
}

/// Returns the resource type and resource link that a request for `path` signs. The link is that of
/// the resource itself, or of its parent if `path` names a list of resources. See
/// <https://learn.microsoft.com/rest/api/cosmos-db/access-control-on-cosmosdb-resources>.
fn resource(path: &str) -> (&str, &str) {
    let path = path.trim_matches('/');
    let (parent, last) = path.rsplit_once('/').unwrap_or(("", path));

    // Paths alternate between a type and a name, so an odd number of segments names a list.
    if path.is_empty() || path.split('/').count() % 2 == 1 {
        (last, parent)
    } else {
        (parent.rsplit('/').next().unwrap_or_default(), path)
    }
}

fn malformed(cause: impl Display) -> ConnectError {
    ConnectError::invalid_url("Cosmos DB", cause, "cosmos://:KEY@ACCOUNT/DATABASE/CONTAINER")
}

impl Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.link.fmt(f)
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

    #[test]
    fn the_signed_link_is_the_resource_or_its_parent() {
        for (path, signed) in [
            ("/", ("", "")),
            ("/dbs", ("dbs", "")),
            ("/dbs/d", ("dbs", "dbs/d")),
            ("/dbs/d/colls", ("colls", "dbs/d")),
            ("/dbs/d/colls/c/docs", ("docs", "dbs/d/colls/c")),
            ("/dbs/d/colls/c/docs/x", ("docs", "dbs/d/colls/c/docs/x")),
        ] {
            assert_eq!(resource(path), signed, "{path}");
        }
    }

    #[test]
    fn invalid_address_error_hides_the_input() {
        for url in [
            "",
            "ftp://:c2VjcmV0@me/d/c",
            "cosmos://me/d/c",
            "cosmos://:c2VjcmV0@me/d",
            "cosmos://:secret!@me/d/c",
            "cosmos://:c2VjcmV0@me/d/c?secret",
            "cosmos://:c2VjcmV0@me/../c",
        ] {
            let Err(ConnectError::Invalid(text)) = Account::parse(url, None) else {
                panic!("{url}")
            };
            assert!(!text.contains("secret") && !text.contains("c2VjcmV0"), "{text}");
        }
        let (account, names) = Account::parse("cosmos://:c2VjcmV0@me/d/c", None).unwrap();
        assert_eq!((&*account.to_string(), &*names.join("/")), ("me.documents.azure.com", "d/c"));
        assert_eq!(format!("{account:?}"), "Account(me.documents.azure.com)");
    }
}
