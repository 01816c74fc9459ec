//! Servers for hand-made trials.

use std::io;

use anyhow::{Result, bail};
use tenure_servers::{Server, azurite, cosmos, etcd, mariadb, postgres, redis, s3, url, zookeeper};

use crate::shell::{self, command};

/// Starts the server, prints where it is, and stops it at the end of standard input.
pub(crate) fn wait(name: &str) -> Result<()> {
    let (_server, url) = start(name)?;
    println!("TENURE_STORE={url}");
    eprintln!("Enter stops it.");
    io::stdin().read_line(&mut String::new())?;
    Ok(())
}

/// Runs a command with `TENURE_STORE` set, and stops the server after it.
pub(crate) fn run(name: &str, program: &str, args: &[&str]) -> Result<()> {
    let (_server, url) = start(name)?;
    shell::run(command(program).args(args).env("TENURE_STORE", url))
}

/// The server, and its URL as `tenure --store` takes it.
pub(crate) fn start(name: &str) -> Result<(Server, String)> {
    let (server, scheme) = match name {
        "redis" => (redis::start(&[])?, "redis"),
        "postgres" => (postgres::start(&[])?, "postgres"),
        "mariadb" => (mariadb::start(&[])?, "mysql"),
        "etcd" => (etcd::start(&[])?, "etcd"),
        "zookeeper" => (zookeeper::start(&[])?, "zookeeper"),
        "azurite" => (azurite::start_blobs()?, "azure-blob+http"),
        "azurite-table" => (azurite::start_tables()?, "azure-table+http"),
        "cosmos" => (cosmos::start()?, "cosmos+http"),
        "minio" => {
            let server = s3::start_minio()?;
            let url = s3::url(server.port(), "locks");
            return Ok((server, url));
        }
        _ => bail!(
            "no server {name}: there are redis, postgres, mariadb, etcd, zookeeper, azurite, azurite-table, \
             cosmos and minio"
        ),
    };
    let url = url(scheme, &[server.port()]);
    Ok((server, url))
}
