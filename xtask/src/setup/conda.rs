//! Installs newer releases of the servers than the system's packages have. All but etcd are from
//! conda-forge.

use std::{env, path::PathBuf};

use anyhow::{Result, ensure};
use tenure_servers::chosen;

use super::{
    debian,
    system::{self, Package},
};
use crate::shell::{self, command, succeeds, tools};

/// A server release that the behaviour suite runs on besides the system's.
#[derive(Clone, Copy)]
pub(crate) struct CurrentServer {
    pub(crate) name: &'static str,
    /// The store whose tests run on it.
    pub(crate) store: &'static str,
    /// The environment variable that makes `tenure-servers` start this release.
    pub(crate) selector: &'static str,
    /// The variable that names an existing installation's `bin` folder.
    installation: &'static str,
    origin: Origin,
    /// The name of the server's executable.
    program: &'static str,
    /// The system packages that its tests use as well.
    pub(super) clients: &'static [Package],
}

/// The package that has a server.
#[derive(Clone, Copy)]
enum Origin {
    Conda(&'static str),
    Debian(&'static str),
}

pub(crate) const MYSQL: CurrentServer = CurrentServer {
    name: "mysql-9",
    store: "mysql",
    selector: chosen::MYSQL,
    installation: "TENURE_MYSQL_9",
    origin: Origin::Conda("mysql-server=9"),
    program: "mysqld",
    clients: &[],
};

pub(super) const MINIO: CurrentServer = CurrentServer {
    name: "minio",
    store: "s3",
    selector: chosen::MINIO,
    installation: chosen::MINIO,
    origin: Origin::Conda("minio-server"),
    program: "minio",
    clients: &[],
};

pub(super) const KUBERNETES: CurrentServer = CurrentServer {
    name: "kubernetes",
    store: "kubernetes",
    selector: chosen::KUBERNETES,
    installation: chosen::KUBERNETES,
    origin: Origin::Conda("kubernetes-server=1.34"),
    program: "kube-apiserver",
    clients: &[],
};

pub(crate) const CURRENT_SERVERS: [CurrentServer; 6] = [
    MYSQL,
    CurrentServer {
        name: "etcd-3.5",
        store: "etcd",
        selector: chosen::ETCD,
        installation: "TENURE_ETCD_3_5",
        origin: Origin::Debian("etcd-server"),
        program: "etcd",
        clients: system::ETCD,
    },
    CurrentServer {
        name: "kvrocks",
        store: "redis",
        selector: chosen::KVROCKS,
        installation: "TENURE_KVROCKS",
        origin: Origin::Conda("kvrocks=2"),
        program: "kvrocks",
        clients: &[],
    },
    CurrentServer {
        name: "postgres-18",
        store: "postgres",
        selector: chosen::POSTGRES,
        installation: "TENURE_POSTGRES_18",
        origin: Origin::Conda("postgresql=18"),
        program: "postgres",
        clients: system::POSTGRES,
    },
    CurrentServer {
        name: "redis-8",
        store: "redis",
        selector: chosen::REDIS,
        installation: "TENURE_REDIS_8",
        origin: Origin::Conda("redis-server=8"),
        program: "redis-server",
        clients: system::REDIS,
    },
    CurrentServer {
        name: "valkey-9",
        store: "redis",
        selector: chosen::REDIS,
        installation: "TENURE_VALKEY_9",
        origin: Origin::Conda("valkey-server=9"),
        program: "valkey-server",
        clients: system::REDIS,
    },
];

impl CurrentServer {
    /// Returns where its programs are, once it is installed.
    pub(crate) fn folder(&self) -> PathBuf {
        let own = || tools().join(self.name).join("bin");
        env::var_os(self.installation).map_or_else(own, PathBuf::from)
    }

    /// Returns the folder of its programs, or says how to install them.
    pub(crate) fn programs(&self) -> Result<PathBuf> {
        let Self { name, installation, program, .. } = self;
        let folder = self.folder();
        ensure!(
            folder.join(program).exists(),
            "{name} is missing: run `cargo xtask setup {name}`, or set {installation} to the \
             folder that contains {program}"
        );
        Ok(folder)
    }

    pub(super) fn install(&self) -> Result<()> {
        let Self { name, installation, program, .. } = self;
        ensure!(
            env::var_os(installation).is_none(),
            "the folder that {installation} names does not contain {program}"
        );
        let tool = if matches!(self.origin, Origin::Conda(_)) { "micromamba" } else { "apt-get" };
        ensure!(
            succeeds(command(tool).arg("--version")),
            "installing {name} needs {tool}: install that, or set {installation} to the folder \
             that contains {program}"
        );
        match self.origin {
            Origin::Conda(package) => create(name, &[package]),
            Origin::Debian(package) => debian::unpack(package, program, &self.folder()),
        }
    }
}

/// Installs `packages` into the tools folder's environment `name`.
pub(super) fn create(name: &str, packages: &[&str]) -> Result<()> {
    let mut create = command("micromamba");
    create.args(["create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]);
    shell::run(create.args(packages).arg("--prefix").arg(tools().join(name)))
}
