//! Starts a store's server for manual experiments and benchmarks.

use std::io;

use anyhow::{Result, bail};
use tenure_servers::{Server, azurite, cosmos, etcd, mariadb, postgres, redis, s3, url, zookeeper};

use crate::shell::{self, command};

/// Starts the server and prints its URL. Stops it after one line of input, or the end of input.
pub(crate) fn wait(name: &str) -> Result<()> {
    let (_server, url) = start(name)?;
    println!("TENURE_STORE={url}");
    eprintln!("Press Enter to stop the server.");
    io::stdin().read_line(&mut String::new())?;
    Ok(())
}

/// Runs a command with `TENURE_STORE` set, and stops the server after it.
pub(crate) fn run(name: &str, program: &str, args: &[&str]) -> Result<()> {
    let (_server, url) = start(name)?;
    shell::run(command(program).args(args).env("TENURE_STORE", url))
}

/// Starts a server, and returns it with its URL for `tenure --store`.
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
