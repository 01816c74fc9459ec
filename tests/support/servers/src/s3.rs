//! MinIO, and moto's imitation of S3.

use std::{fs, process::Command};

use anyhow::{Context as _, Result};

use crate::{Place, Server, chosen, curl::curl, server::Recipe};

/// The access key's ID.
pub const KEY_ID: &str = "tenure";
/// The secret key.
pub const SECRET: &str = "s3cr3t-for-tests";

/// The page whose policy is tested.
const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/stores/s3.md");

/// Starts MinIO without TLS. There is no bucket yet.
///
/// # Errors
///
/// The server does not start.
pub fn start_minio() -> Result<Server> {
    Server::start(Minio)
}

/// Starts moto, which keeps everything in memory and accepts any key.
///
/// # Errors
///
/// The server does not start.
pub fn start_moto() -> Result<Server> {
    Server::start(Moto)
}

/// Returns the address of a prefix in `bucket`, with everything that would otherwise be looked up.
#[must_use]
pub fn url(port: u16, bucket: &str) -> String {
    format!("s3://{KEY_ID}:{SECRET}@{bucket}/app?region=us-east-1&endpoint=http://127.0.0.1:{port}")
}

/// Returns the object or the listing at `path`, which starts with the bucket and needs no escaping.
///
/// # Errors
///
/// The response has an error status.
pub fn get(port: u16, path: &str) -> Result<String> {
    let login = format!("{KEY_ID}:{SECRET}");
    let url = format!("http://127.0.0.1:{port}/{path}");
    curl(&["--aws-sigv4", "aws:amz:us-east-1:s3", "-u", &login, &url])
}

/// Restarts MinIO with `secret` in place of [`SECRET`].
///
/// # Errors
///
/// The server does not restart.
pub fn rotate_secret(minio: &mut Server, secret: &str) -> Result<()> {
    fs::write(minio.folder().join("secret"), secret)?;
    minio.restart()
}

/// Returns the policy of the store's page, for the prefix that [`url`] uses in `bucket`.
///
/// # Errors
///
/// The page has no policy.
pub fn documented_policy(bucket: &str) -> Result<String> {
    let page = fs::read_to_string(PAGE)?;
    let policy = page.split("```json\n").nth(1).and_then(|block| block.split("```").next());
    let policy = policy.context("the store's page has no policy")?;
    Ok(policy.replace("BUCKET", bucket).replace("PREFIX", "app"))
}

/// Like [`url`], with temporary credentials from MinIO that allow only what `policy` does.
///
/// # Errors
///
/// MinIO does not issue them.
pub fn url_with_policy(port: u16, bucket: &str, policy: &str) -> Result<String> {
    let login = format!("{KEY_ID}:{SECRET}");
    let endpoint = format!("http://127.0.0.1:{port}");
    let action = "Action=AssumeRole&Version=2011-06-15";
    let policy = format!("Policy={policy}");
    let signed = ["--aws-sigv4", "aws:amz:us-east-1:sts", "-u", &login];
    let form = ["-d", action, "--data-urlencode", &policy, &format!("{endpoint}/")];
    let reply = curl(&[&signed[..], &form].concat())?;

    let field = |name: &str| {
        let text = reply.split(&format!("<{name}>")).nth(1).and_then(|it| it.split('<').next());
        text.map(|text| text.replace('+', "%2B").replace('/', "%2F")).context("no credentials")
    };
    Ok(format!(
        "s3://{}:{}@{bucket}/app?region=us-east-1&endpoint={endpoint}&session_token={}",
        field("AccessKeyId")?,
        field("SecretAccessKey")?,
        field("SessionToken")?
    ))
}

struct Minio;

impl Recipe for Minio {
    const NAME: &'static str = "minio";

    fn command(&self, place: &Place) -> Command {
        let mut minio = Command::new(chosen::tool(chosen::MINIO, "minio", "minio"));
        minio.env_clear().env("HOME", &place.folder);
        let rotated = fs::read_to_string(place.folder.join("secret"));
        let secret = rotated.as_deref().unwrap_or(SECRET);
        minio.envs([("MINIO_ROOT_USER", KEY_ID), ("MINIO_ROOT_PASSWORD", secret)]);
        minio
            .envs(["MINIO_UPDATE", "MINIO_BROWSER", "MINIO_CALLHOME_ENABLE"].map(|it| (it, "off")));
        minio.args(["server", "--address", &format!("127.0.0.1:{}", place.port)]);
        minio.arg(place.folder.join("data"));
        minio
    }

    fn is_ready(&self, place: &Place, log: &str) -> bool {
        // It serves TLS once a test has given it a certificate.
        let is_secure = place.folder.join(".minio/certs/public.crt").exists();
        let scheme = if is_secure { "https" } else { "http" };
        let health = format!("{scheme}://127.0.0.1:{}/minio/health/cluster", place.port);
        log.contains("API: ") && curl(&[&health]).is_ok()
    }
}

struct Moto;

impl Recipe for Moto {
    const NAME: &'static str = "moto";

    fn command(&self, place: &Place) -> Command {
        let mut moto = Command::new(chosen::tool(chosen::MOTO, "moto", "python"));
        moto.env_clear().env("HOME", &place.folder).env("AWS_EC2_METADATA_DISABLED", "true");
        moto.args(["-u", "-m", "moto.server", "-H", "127.0.0.1", "-p", &place.port.to_string()]);
        moto
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("Running on")
    }
}
