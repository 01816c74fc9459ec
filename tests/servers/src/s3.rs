//! MinIO, and moto's imitation of S3.

use std::process::Command;

use anyhow::Result;

use crate::{Place, Server, chosen, curl::curl, server::Recipe};

/// The access key's ID.
pub const KEY_ID: &str = "tenure";
/// The secret key.
pub const SECRET: &str = "s3cr3t-for-tests";

/// Starts MinIO without TLS. There is no bucket yet.
///
/// # Errors
///
/// It does not start.
pub fn start_minio() -> Result<Server> {
    Server::start(Minio)
}

/// Starts moto, which keeps everything in memory and accepts any key.
///
/// # Errors
///
/// It does not start.
pub fn start_moto() -> Result<Server> {
    Server::start(Moto)
}

/// Returns the address of a prefix in `bucket`, with everything that would otherwise be looked up.
#[must_use]
pub fn url(port: u16, bucket: &str) -> String {
    format!("s3://{KEY_ID}:{SECRET}@{bucket}/app?region=us-east-1&endpoint=http://127.0.0.1:{port}")
}

struct Minio;

impl Recipe for Minio {
    const NAME: &'static str = "minio";

    fn command(&self, place: &Place) -> Command {
        let mut minio = Command::new(chosen::tool(chosen::MINIO, "minio", "minio"));
        minio.env_clear().env("HOME", &place.folder);
        minio.envs([("MINIO_ROOT_USER", KEY_ID), ("MINIO_ROOT_PASSWORD", SECRET)]);
        minio
            .envs(["MINIO_UPDATE", "MINIO_BROWSER", "MINIO_CALLHOME_ENABLE"].map(|it| (it, "off")));
        minio.args(["server", "--address", &format!("127.0.0.1:{}", place.port)]);
        minio.arg(place.folder.join("data"));
        minio
    }

    fn serves(&self, place: &Place, said: &str) -> bool {
        let health = format!("http://127.0.0.1:{}/minio/health/cluster", place.port);
        said.contains("API: ") && curl(&[&health]).is_ok()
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

    fn serves(&self, _: &Place, said: &str) -> bool {
        said.contains("Running on")
    }
}
