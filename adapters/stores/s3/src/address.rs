//! Parses an S3 URL, and completes it from the AWS variables and files.

use std::{sync::Arc, time::Duration};

use http::Uri;
use reqsign_aws_v4::Credential;
use rustls::ClientConfig;
use tenure_store::{ConnectError, Rotating, StoreAddress, StoreUrl, TlsFile, TlsFiles};
use tenure_support::{connecting, tls};

use crate::settings::{PROFILE, Setting, Settings, Variables};

const EXPECTED: &str = "s3://[KEY_ID:SECRET@]BUCKET/PREFIX?region=REGION&endpoint=https://HOST";
const OPTIONS: &str = "endpoint, region, profile, path_style, session_token, password_file, \
    cacert, cert, key, connect_timeout";

/// The location of the objects, and the credentials for them.
pub(crate) struct Address {
    pub(crate) bucket: String,
    /// The prefix of all keys. It is empty, or ends with `/`.
    pub(crate) prefix: String,
    pub(crate) region: String,
    /// The host and port. It starts with the bucket, unless that is in the path.
    pub(crate) host: String,
    /// Whether the bucket is named in the path instead of in the host.
    pub(crate) path_style: bool,
    pub(crate) connect_timeout: Duration,
    pub(crate) tls: Option<Rotating<Arc<ClientConfig>>>,
    pub(crate) profile: Option<String>,
    /// `None` selects the AWS credential chain.
    pub(crate) credentials: Option<Credential>,
    pub(crate) has_password_file: bool,
    /// A warning that the AWS tools would use another server with these settings, and why.
    pub(crate) warning: Option<String>,
}

impl Address {
    /// Parses `url`. A missing region or endpoint comes from the AWS variables and profile.
    pub(crate) fn resolve(url: &str, variables: Variables) -> Result<Self, ConnectError> {
        let has_password_file =
            StoreAddress::parse(url).is_ok_and(|url| url.expose().contains("password_file="));
        let url = StoreAddress::resolve("s3", url)?;
        let mut url = StoreUrl::parse(url.expose()).map_err(|it| it.for_store("S3", EXPECTED))?;
        let (bucket, prefix) = location(&url)?;
        let files = TlsFiles::take(url.options(), ["cacert", "cert", "key"]);
        let [endpoint, region, profile, path_style, session_token] =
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

        // The AWS files are read only if the URL leaves something to them.
        let variables = variables.with(PROFILE, profile.as_deref());
        let settings = if endpoint.is_none() || region.is_none() {
            Some(Settings::read(variables.clone()).map_err(invalid_settings)?)
        } else {
            None
        };

        // `choose` returns the value, and a function that makes an error which names its source.
        let (region, bad_region) = choose(region, settings.as_ref().and_then(Settings::region));
        let endpoint_settings = if endpoint.is_none() { settings } else { None };
        let (endpoint, bad_endpoint) =
            choose(endpoint, endpoint_settings.as_ref().and_then(Settings::endpoint));
        let region = region.unwrap_or_else(|| "us-east-1".into());
        if !region.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            return Err(bad_region("the region may contain only letters, digits, - and _"));
        }

        let path_style = match path_style.as_deref() {
            // A wildcard certificate does not cover a bucket with a dot in its name.
            None => endpoint.is_some() || bucket.contains('.'),
            Some(value) => value.parse().map_err(|_| invalid("path_style is true or false"))?,
        };
        let suffix = if region.starts_with("cn-") { ".cn" } else { "" };
        let endpoint = endpoint.unwrap_or_else(|| format!("s3.{region}.amazonaws.com{suffix}"));
        let (host, is_secure) = host_of(&endpoint).ok_or_else(|| {
            bad_endpoint("the endpoint is https://HOST[:PORT] or http://…, without a path")
        })?;
        let warning = endpoint_settings.and_then(|settings| warning(&settings, &host));
        if bucket.ends_with("--x-s3") && host.contains(".amazonaws.com") {
            return Err(invalid(
                "directory buckets (S3 Express) are not supported: use a general purpose bucket",
            ));
        }

        let tls = if is_secure {
            let ca = if credentials.is_none() { ca_bundle(variables) } else { None };
            Some(rotating_tls(&files.or([ca, None, None]))?)
        } else {
            files.refuse_without_tls("use an https:// endpoint")?;
            None
        };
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
            warning,
        })
    }
}

/// Returns whether servers and proxies leave `key` as it is in a path.
pub(crate) fn is_plain_key(key: &str) -> bool {
    !key.contains(char::is_control) && key.split('/').all(|part| !matches!(part, "" | "." | ".."))
}

/// Returns the bucket and the prefix of `url`.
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
fn host_of(endpoint: &str) -> Option<(String, bool)> {
    endpoint.trim_end_matches('/').parse::<Uri>().ok().and_then(|uri| {
        let host = uri.authority().filter(|host| !host.as_str().contains('@'))?.to_string();
        let is_bare = matches!(uri.path(), "" | "/") && uri.query().is_none();
        match uri.scheme_str() {
            None | Some("https") if is_bare => Some((host, true)),
            Some("http") if is_bare => Some((host, false)),
            _ => None,
        }
    })
}

/// Returns the URL's option or else the setting, and a function that blames the one that was chosen.
fn choose(
    option: Option<String>,
    setting: Option<Setting>,
) -> (Option<String>, impl Fn(&str) -> ConnectError) {
    let (value, origin) = match (option, setting) {
        (None, Some(setting)) => (Some(setting.value), Some(setting.origin)),
        (option, _) => (option, None),
    };
    let blame = move |cause: &str| match &origin {
        Some(origin) => invalid_settings(format!("{origin}: {cause}")),
        None => invalid(cause),
    };
    (value.filter(|value| !value.is_empty()), blame)
}

/// Reports a setting that leads the AWS tools away from `host`. Released clients ignore it, and would
/// not exclude a client that followed it.
fn warning(settings: &Settings, host: &str) -> Option<String> {
    let is_used = |url| host_of(url).is_some_and(|(other, _)| other.eq_ignore_ascii_case(host));
    let ignored = if settings.ignores_endpoints() {
        settings.endpoint()?;
        "the AWS setting `ignore_configured_endpoint_urls` (AWS_IGNORE_CONFIGURED_ENDPOINT_URLS)"
    } else {
        if is_used(settings.services_endpoint()?) {
            return None;
        }
        "the S3 endpoint in the `services` section of the AWS profile"
    };
    Some(format!(
        "{ignored} is ignored, so the locks are not on the server that the AWS tools use: name the \
         server with the option `endpoint`, in the address of every client"
    ))
}

fn invalid_settings(cause: String) -> ConnectError {
    ConnectError::Invalid(format!("invalid AWS settings: {cause}"))
}

fn invalid(cause: &str) -> ConnectError {
    ConnectError::invalid_url("S3", cause, EXPECTED)
}

/// Returns the CA file that goes with the credentials of the AWS tools.
fn ca_bundle(variables: Variables) -> Option<TlsFile> {
    if let Some(path) = variables.get("AWS_CA_BUNDLE") {
        return Some(TlsFile::new("AWS_CA_BUNDLE", path));
    }

    // Malformed files give no credentials either, and are reported if those are needed.
    let settings = Settings::read(variables).ok()?;
    let Setting { key, value, origin } = settings.get("ca_bundle")?;
    (!value.is_empty()).then(|| TlsFile::new(format!("`{key}` in {origin}"), value))
}

fn rotating_tls(files: &TlsFiles) -> Result<Rotating<Arc<ClientConfig>>, ConnectError> {
    tls::rotating(files, |ca, identity| {
        let settings = tls::Settings::default().with_ca(ca.map(Vec::from));
        settings.with_identity(identity.cloned()).client_config().map(Arc::new)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(url: &str, variables: &[(&str, &str)]) -> Result<Address, ConnectError> {
        let envs = variables.iter().map(|(name, value)| (name.to_string(), value.to_string()));
        Address::resolve(url, Variables::new(envs.collect(), None))
    }

    #[test]
    fn the_host_follows_from_the_address_and_the_variables() {
        let local = [("AWS_ENDPOINT_URL", "http://a:1"), ("AWS_ENDPOINT_URL_S3", "http://b:2")];
        for (url, variables, host, prefix) in [
            ("s3://b", &[][..], "b.s3.us-east-1.amazonaws.com", ""),
            ("s3://b/x/y/", &[("AWS_REGION", "eu-west-1")], "b.s3.eu-west-1.amazonaws.com", "x/y/"),
            ("s3://b.c/x?region=cn-north-1", &[], "s3.cn-north-1.amazonaws.com.cn", "x/"),
            ("s3://b/x", &local, "b:2", "x/"),
            ("s3a://id:a/b+c@b/x?endpoint_url=https://h:9/", &local, "h:9", "x/"),
            ("s3://b?endpoint=h&s3ForcePathStyle=false", &[], "b.h", ""),
        ] {
            let address = resolve(url, variables).unwrap();
            assert_eq!((&*address.host, &*address.prefix), (host, prefix), "{url}");
        }
    }

    /// Resolves `s3://b` with this config file.
    #[expect(clippy::unwrap_in_result, reason = "the result is what the tests check")]
    fn with_config(config: &str, variables: &[(&str, &str)]) -> Result<Address, ConnectError> {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("config"), config).unwrap();
        let path = [
            ("AWS_CONFIG_FILE", "${A}/$B"),
            ("A", folder.path().to_str().unwrap()),
            ("B", "config"),
        ];
        resolve("s3://b", &[&path, variables].concat())
    }

    #[test]
    fn a_profile_is_found_however_it_is_written() {
        for (profile, config) in [
            ("dev", "[profile \"dev\"]\nendpoint_url = h"),
            ("dev", "[profile \t dev] # staging\r\nEndpoint_URL: h\r\n"),
            ("dev", "\u{feff}[profile dev]\n  region = r\n    ; note\n\n  endpoint_url = h"),
            ("dev", "[DEFAULT]\rendpoint_url = h\r[profile dev]"),
            ("my dev", "[profile 'my dev']\nendpoint_url = h"),
            ("", "[default]\nendpoint_url = other\n[profile default]\nendpoint_url = h"),
            ("", "[profile default]\nendpoint_url = other\n[default]\nendpoint_url = h"),
            ("", "[default]\nendpoint_url = h\ns3 =\n  endpoint_url = other"),
            // botocore does not accept these, but released clients do.
            ("my dev", "a = b\n[ profile my dev ]\nendpoint_url = h"),
            ("", "[default]\nendpoint_url = h\n[default]\nendpoint_url = other"),
            ("", "[default]\nendpoint_url = other\nendpoint_url = h\nENDPOINT_URL = other"),
        ] {
            let address = with_config(config, &[("AWS_PROFILE", profile)]).unwrap();
            assert_eq!(address.host, "h", "{config}");
        }
    }

    #[test]
    fn the_first_variable_that_is_not_empty_counts() {
        let config = "[default]\nregion = r\nendpoint_url = h\n[profile dev]\nendpoint_url = dev";
        for (variables, expected) in [
            ([("AWS_ENDPOINT_URL_S3", ""), ("AWS_ENDPOINT_URL", "a")], "a r"),
            ([("AWS_ENDPOINT_URL", ""), ("AWS_DEFAULT_REGION", "")], "h r"),
            ([("AWS_REGION", ""), ("AWS_DEFAULT_REGION", "a")], "h a"),
            ([("AWS_PROFILE", ""), ("AWS_DEFAULT_PROFILE", "dev")], "dev us-east-1"),
            ([("AWS_PROFILE", "default"), ("AWS_DEFAULT_PROFILE", "dev")], "h r"),
        ] {
            let Address { host, region, .. } = with_config(config, &variables).unwrap();
            assert_eq!(format!("{host} {region}"), expected, "{variables:?}");
        }
    }

    #[test]
    fn a_bad_file_names_the_line_and_no_secret() {
        for (config, cause) in [
            ("[default]\r\nhunter2\r\na = b", "line 2: expected KEY = VALUE"),
            ("\n[hunter2", "line 2: the header lacks"),
            ("key = hunter2", "line 1: expected a header"),
            ("[\0d\0", "line 1: the file is not in UTF-8"),
            ("[default]\nregion = r\n  key = hunter2", "line 2: the region may"),
            ("[default]\nendpoint_url = http://a:hunter2@h", "line 2: the endpoint is"),
        ] {
            let text = with_config(config, &[]).err().unwrap().to_string();
            assert!(
                text.contains(&format!("config, {cause}")) && !text.contains("hunter2"),
                "{text}"
            );
        }
    }

    #[test]
    fn a_bad_address_names_the_cause_and_no_secret() {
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
            let text = resolve(url, &[]).err().unwrap().to_string();
            assert!(text.contains(cause) && !text.contains("hunter2"), "{url}: {text}");
        }
    }
}
