//! Says where, when and on which servers a benchmark ran.

use std::fs;

use anyhow::{Context as _, Result, bail};
use tenure_servers::{postgres, redis, zookeeper};

use super::page::MEASURED;
use crate::{
    figures, servers,
    shell::{command, output},
};

/// Returns the line that names the commit, the machine and the versions of `servers`.
pub(super) fn line(servers: &[&str]) -> Result<String> {
    let mut line = format!("{MEASURED} {}", commit_and_machine()?);
    if !servers.is_empty() {
        let versions: Result<Vec<_>> = servers.iter().map(|name| version(name)).collect();
        line = format!("{line}, with {}", versions?.join(", "));
    }
    Ok(line + ".*")
}

pub(super) fn commit_and_machine() -> Result<String> {
    let origin = figures::origin()?;
    let processors = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    match field(&processors, "model name") {
        Ok(model) => Ok(format!("{origin} ({model})")),
        Err(_) => Ok(origin),
    }
}

fn version(name: &str) -> Result<String> {
    let (server, _) = servers::start(name)?;
    let (product, version) = match name {
        "redis" => ("Redis", field(&redis::cli(&server, &["INFO", "server"])?, "redis_version")?),
        "postgres" => ("PostgreSQL", postgres::psql(&server, &["SHOW server_version"])?),
        "mariadb" => {
            let text = output(command("mariadbd").arg("--version"))?;
            ("MariaDB", text.split_once(" Ver ").context("no version")?.1.to_owned())
        }
        "etcd" => ("etcd", field(&output(command("etcd").arg("--version"))?, "etcd Version")?),
        "zookeeper" => ("ZooKeeper", zookeeper::version(&server)?),
        _ => bail!("cannot ask {name} for its version"),
    };
    let number = version.split([' ', '-', '\n']).next().unwrap_or_default();
    Ok(format!("{product} {number}"))
}

/// Returns the value in the first line `name: value`.
fn field(text: &str, name: &str) -> Result<String> {
    let mut fields = text.lines().filter_map(|line| line.split_once(':'));
    let (_, value) =
        fields.find(|(key, _)| key.trim() == name).with_context(|| format!("no {name}"))?;
    Ok(value.trim().to_owned())
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn each_server_reports_a_version_number() {
        for name in ["redis", "postgres", "mariadb", "etcd", "zookeeper"] {
            let version = version(name).unwrap();
            let (_, number) = version.split_once(' ').unwrap();
            let parts: Result<Vec<u32>, _> = number.split('.').map(str::parse).collect();
            assert!(parts.is_ok_and(|parts| parts.len() >= 2), "{version}");
        }
    }
}
