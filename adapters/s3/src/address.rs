use std::{sync::Arc, time::Duration};

use http::Uri;
use reqsign_aws_v4::{Credential, SharedConfig};
use reqsign_core::Context;
use rustls::ClientConfig;
use tenure_store::{ConnectError, Rotating, StoreAddress, StoreUrl, TlsFiles};
use tenure_support::{connecting, tls};

use crate::services;

const EXPECTED: &str = "s3://[KEY_ID:SECRET@]BUCKET/PREFIX?region=REGION&endpoint=https://HOST";
const OPTIONS: &str = "endpoint, region, profile, path_style, session_token, password_file, \
    cacert, cert, key, connect_timeout";

/// Where the objects are, and who asks for them.
pub(crate) struct Address {
    pub(crate) bucket: String,
    /// Empty, or ends with `/`.
    pub(crate) prefix: String,
    pub(crate) region: String,
    /// With the port, and with the bucket unless that is in the path.
    pub(crate) host: String,
    pub(crate) path_style: bool,
    pub(crate) connect_timeout: Duration,
    pub(crate) tls: Option<Rotating<Arc<ClientConfig>>>,
    pub(crate) profile: Option<String>,
    /// `None` selects the AWS credential chain.
    pub(crate) credentials: Option<Credential>,
    pub(crate) has_password_file: bool,
    /// The profile's `services` section names another server.
    pub(crate) ignores_services: bool,
}

impl Address {
    /// Parses `url`. A missing region or endpoint comes from the AWS variables and profile.
    pub(crate) async fn resolve(url: &str, context: &Context) -> Result<Self, ConnectError> {
        let has_password_file =
            StoreAddress::parse(url).is_ok_and(|url| url.expose().contains("password_file="));
        let url = StoreAddress::resolve("s3", url)?;
        let mut url = StoreUrl::parse(url.expose()).map_err(|it| it.for_store("S3", EXPECTED))?;
        let (bucket, prefix) = location(&url)?;
        let files = TlsFiles::take(url.options(), ["cacert", "cert", "key"]);
        let [mut endpoint, mut region, profile, path_style, session_token] =
            ["endpoint", "region", "profile", "path_style", "session_token"]
                .map(|name| url.options().take(name));
        let connect_timeout = connecting::take_timeout(url.options())?;
        url.options().refuse_rest(OPTIONS)?;
        let credentials = match (url.user(), url.password(), session_token) {
            (Some(id), Some(secret), session_token) if !secret.expose().is_empty() => {
                Some(Credential {
                    access_key_id: id.into(),
                    secret_access_key: secret.expose().into(),
                    session_token,
                    expires_in: None,
                })
            }
            (None, None, None) => None,
            _ => return Err(invalid("credentials need both a key ID and a secret key")),
        };

        let mut ignored = None;
        if endpoint.is_none() || region.is_none() {
            let config = profile.iter().fold(SharedConfig::new(), SharedConfig::with_profile);
            let config = config.load(context).await.map_err(|_| {
                ConnectError::Invalid("cannot read the AWS config or credentials file".into())
            })?;
            if endpoint.is_none() {
                ignored = services::endpoint(&config, context).await;
            }
            endpoint = (endpoint.or_else(|| context.env_var("AWS_ENDPOINT_URL_S3")))
                .or_else(|| config.endpoint_url().map(Into::into));
            region = region.or_else(|| config.region().map(Into::into));
        }
        let region = region.filter(|region| !region.is_empty());
        let region = region.unwrap_or_else(|| "us-east-1".into());
        if !region.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            return Err(invalid("the region may contain only letters, digits, - and _"));
        }
        let endpoint = endpoint.filter(|endpoint| !endpoint.is_empty());
        let path_style = match path_style.as_deref() {
            // A wildcard certificate does not cover a bucket with a dot in its name.
            None => endpoint.is_some() || bucket.contains('.'),
            Some(value) => value.parse().map_err(|_| invalid("path_style is true or false"))?,
        };
        let suffix = if region.starts_with("cn-") { ".cn" } else { "" };
        let endpoint = endpoint.unwrap_or_else(|| format!("s3.{region}.amazonaws.com{suffix}"));
        let (host, is_secure) = host_of(&endpoint)?;
        let ignores_services = ignored.is_some_and(|other| {
            !host_of(&other).is_ok_and(|(other, _)| other.eq_ignore_ascii_case(&host))
        });
        if bucket.ends_with("--x-s3") && host.contains(".amazonaws.com") {
            return Err(invalid(
                "directory buckets (S3 Express) are not supported: use a general purpose bucket",
            ));
        }
        if !is_secure {
            files.refuse_without_tls("use an https:// endpoint")?;
        }
        let tls = is_secure.then(|| rotating_tls(&files)).transpose()?;
        let host = if path_style { host } else { format!("{bucket}.{host}") };
        Ok(Self {
            bucket,
            prefix,
            region,
            host,
            path_style,
            connect_timeout,
            tls,
            profile,
            credentials,
            has_password_file,
            ignores_services,
        })
    }
}

/// Returns whether servers and proxies leave `key` as it is in a path.
pub(crate) fn is_plain_key(key: &str) -> bool {
    !key.contains(char::is_control) && key.split('/').all(|part| !matches!(part, "" | "." | ".."))
}

fn location(url: &StoreUrl) -> Result<(String, String), ConnectError> {
    let is_name = |name: &str| {
        name.starts_with(|first: char| first.is_ascii_alphanumeric())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
    };
    let bucket = match url.hosts() {
        _ if url.scheme() != "s3" => return Err(invalid("the scheme is not s3")),
        [host] if host.port().is_none() && is_name(host.name()) => host.name().to_owned(),
        _ => {
            return Err(invalid(
                "s3:// is followed by a bucket's name; the server goes in endpoint",
            ));
        }
    };
    match url.path().trim_matches('/') {
        "" => Ok((bucket, String::new())),
        prefix if is_plain_key(prefix) => Ok((bucket, format!("{prefix}/"))),
        _ => Err(invalid("the prefix has a control character, or an empty, . or .. segment")),
    }
}

/// Returns the host and port of `endpoint`, and whether it uses TLS, which is the default.
fn host_of(endpoint: &str) -> Result<(String, bool), ConnectError> {
    let parsed = endpoint.trim_end_matches('/').parse::<Uri>().ok().and_then(|uri| {
        let host = uri.authority().filter(|host| !host.as_str().contains('@'))?.to_string();
        let is_bare = matches!(uri.path(), "" | "/") && uri.query().is_none();
        match uri.scheme_str() {
            None | Some("https") if is_bare => Some((host, true)),
            Some("http") if is_bare => Some((host, false)),
            _ => None,
        }
    });
    parsed.ok_or_else(|| invalid("the endpoint is https://HOST[:PORT] or http://…, without a path"))
}

fn invalid(cause: &str) -> ConnectError {
    ConnectError::invalid_url("S3", cause, EXPECTED)
}

fn rotating_tls(files: &TlsFiles) -> Result<Rotating<Arc<ClientConfig>>, ConnectError> {
    tls::rotating(files, |ca, identity| {
        let settings = tls::Settings::default().with_ca(ca.map(Vec::from));
        settings.with_identity(identity.cloned()).client_config().map(Arc::new)
    })
}

#[cfg(test)]
mod tests {
    use reqsign_core::StaticEnv;

    use super::*;

    async fn resolve(url: &str, variables: &[(&str, &str)]) -> Result<Address, ConnectError> {
        let envs = variables.iter().map(|(name, value)| (name.to_string(), value.to_string()));
        let env = StaticEnv { home_dir: None, envs: envs.collect() };
        Address::resolve(url, &Context::new().with_env(env)).await
    }

    #[tokio::test]
    async fn the_host_follows_from_the_address_and_the_variables() {
        let local = [("AWS_ENDPOINT_URL", "http://a:1"), ("AWS_ENDPOINT_URL_S3", "http://b:2")];
        for (url, variables, host, prefix) in [
            ("s3://b", &[][..], "b.s3.us-east-1.amazonaws.com", ""),
            ("s3://b/x/y/", &[("AWS_REGION", "eu-west-1")], "b.s3.eu-west-1.amazonaws.com", "x/y/"),
            ("s3://b.c/x?region=cn-north-1", &[], "s3.cn-north-1.amazonaws.com.cn", "x/"),
            ("s3://b/x", &local, "b:2", "x/"),
            ("s3a://id:a/b+c@b/x?endpoint_url=https://h:9/", &local, "h:9", "x/"),
            ("s3://b?endpoint=h&s3ForcePathStyle=false", &[], "b.h", ""),
        ] {
            let address = resolve(url, variables).await.unwrap();
            assert_eq!((&*address.host, &*address.prefix), (host, prefix), "{url}");
        }
    }

    #[tokio::test]
    async fn a_bad_address_names_the_cause_and_no_secret() {
        for (url, cause) in [
            ("s3://", "bucket's name"),
            ("s3://id:hunter2@h:9000/b", "goes in endpoint"),
            ("s3://hunter2@b", "both a key ID and a secret"),
            ("s3://b/x/../y", ".. segment"),
            ("s3://b?region=x.example/", "region may contain"),
            ("s3://b?endpoint=https://h/b", "without a path"),
            ("s3://b?endpoint=http://h&cacert=ca.pem", "needs TLS"),
            ("s3://b--usw2-az1--x-s3?region=us-west-2", "directory buckets"),
            ("s3://b?colour=hunter2", "`colour` is not supported"),
        ] {
            let text = resolve(url, &[]).await.err().unwrap().to_string();
            assert!(text.contains(cause) && !text.contains("hunter2"), "{url}: {text}");
        }
    }
}
