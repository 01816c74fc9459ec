//! Lists and installs what each suite needs. Only `cargo xtask setup` and `prepare` install
//! anything; other commands report what is missing.
//!
//! A *part* is a name that `cargo xtask setup` accepts, such as `redis` or `ci`.

mod actionlint;
mod conda;
mod debian;
mod local;
mod node;
mod proof_rust;
mod sdk;
mod system;
mod venv;

use std::{env, thread};

use anyhow::{Result, anyhow, bail};
use tenure_servers::chosen;

pub(crate) use self::{
    actionlint::actionlint_folder,
    conda::{CURRENT_SERVERS, CurrentServer, MYSQL},
    local::{
        CARGO_DENY, CARGO_FUZZ, CARGO_HACK, CARGO_MUTANTS, WASM_BINDGEN, install_typescript,
        node_packages, npm, python, python_program,
    },
    node::has_node,
    proof_rust::proof_rustc,
    sdk::{DOTNET, GO, JAVA, MDBOOK},
    system::JDBC_DRIVER,
    venv::{DIST_TOOLS, Z3},
};
use self::{
    local::{CargoTool, NpmTree},
    sdk::Sdk,
    system::Package,
};
use crate::{cross, toolchain};

/// Something that a suite needs besides Rust.
#[derive(Clone, Copy)]
enum Need {
    System(&'static [Package]),
    CrossTargets,
    /// The standard libraries of Windows and macOS.
    SystemTargets,
    /// The source of the standard library.
    RustSource,
    ProofRust,
    Node,
    Z3,
    Sdk(Sdk),
    Python,
    Moto,
    DistTools,
    Actionlint,
    Npm(NpmTree),
    Cargo(CargoTool),
    Server(CurrentServer),
}

/// The parts that `.ci/run` needs.
const CI: [&str; 19] = [
    "linters",
    "portable",
    "redis",
    "postgres",
    "mysql",
    "mysql-9",
    "sqlserver",
    "etcd",
    "zookeeper",
    "cosmos",
    "s3",
    "kubernetes",
    "c",
    "dotnet",
    "go",
    "python",
    "wasm",
    "docs",
    "proof",
];

/// Returns what a part needs, including the needs of the parts that it includes.
fn needs(part: &str) -> Result<Vec<Need>> {
    use Need::{Cargo, CrossTargets, Npm, Python, Server, System};
    use system::{
        BROWSER, C_FIRMWARE, C_TOOLS, CMAKE, CURATOR, ETCD, MARIADB, OPENSSL, POSTGRES, PYTHON,
        QEMU, REDIS, ZOOKEEPER,
    };

    // Combines the needs of other `parts` with `more` needs.
    let all = |parts: &[&str], more: &[Need]| {
        let needs = parts.iter().map(|part| needs(part)).collect::<Result<Vec<_>>>()?;
        anyhow::Ok([needs.concat(), more.to_vec()].concat())
    };
    if let Some(server) = CURRENT_SERVERS.iter().find(|server| server.name == part) {
        return Ok(vec![System(server.clients), Server(*server)]);
    }
    Ok(match part {
        "file" | "memory" | "sqlite" | "protocol" => Vec::new(),
        "proof" => vec![System(PYTHON), Need::Z3, Need::ProofRust],
        "redis" => vec![System(REDIS)],
        "portable" => vec![System(REDIS), System(system::PROCESS_TOOLS)],
        "postgres" => vec![System(POSTGRES)],
        "mysql" => vec![System(MARIADB)],
        "galera" => vec![System(MARIADB), System(system::GALERA)],
        "sqlserver" => vec![System(OPENSSL), System(PYTHON), Python],
        "etcd" => vec![System(ETCD)],
        "zookeeper" => vec![System(ZOOKEEPER), System(PYTHON), Python],
        "azure-blob" | "cosmos" => vec![Need::Node, Npm(NpmTree::Servers)],
        "minio" => vec![System(system::CURL), Server(conda::MINIO)],
        "s3" => all(&["minio"], &[System(PYTHON), Need::Moto])?,
        "kubernetes" => all(
            &["etcd"],
            &[System(system::CURL), System(system::OPENSSL_COMMAND), Server(conda::KUBERNETES)],
        )?,
        "c" => all(
            &["python", "mysql", "etcd"],
            &[System(C_TOOLS), System(CMAKE), System(system::LWIP), CrossTargets],
        )?,
        "python" => all(
            &["redis", "postgres", "mysql"],
            &[System(system::OPENSSL_COMMAND), System(PYTHON), Python],
        )?,
        "wasm" => all(
            &["redis", "postgres", "etcd", "azure-blob"],
            &[System(BROWSER), System(OPENSSL), CrossTargets, Npm(NpmTree::Package)],
        )?,
        "budgets" => all(
            &["redis", "postgres"],
            &[
                Need::Node,
                System(system::BINARYEN),
                CrossTargets,
                Npm(NpmTree::Package),
                System(PYTHON),
                Python,
            ],
        )?,
        "orms" => all(&["wasm"], &[Npm(NpmTree::Orms)])?,
        "firefox" => all(&["wasm"], &[System(system::FIREFOX)])?,
        "lite" => all(&["wasm"], &[Cargo(WASM_BINDGEN)])?,
        "embedded" => vec![
            System(REDIS),
            System(QEMU),
            System(CMAKE),
            System(C_FIRMWARE),
            System(system::C_KIT_CHECKS),
            System(system::LWIP),
            Need::Node,
            CrossTargets,
            Need::RustSource,
        ],
        "c-kit" => vec![Need::RustSource],
        "dotnet" => all(
            &["redis", "postgres", "mysql"],
            &[System(system::DOTNET_DRIVERS), Need::Sdk(DOTNET)],
        )?,
        "go" => {
            all(&["python"], &[System(system::CGO), System(system::GO_DRIVERS), Need::Sdk(GO)])?
        }
        "java" => vec![Need::Sdk(JAVA)],
        "ffi" => all(&["c", "java"], &[System(system::POSTGRES_CLIENTS)])?,
        "drivers" => all(&["c", "wasm", "dotnet", "go"], &[])?,
        "linters" => vec![
            Need::Node,
            System(PYTHON),
            Npm(NpmTree::Package),
            Python,
            Need::Sdk(GO),
            Need::Actionlint,
        ],
        "mdbook" => vec![Need::Sdk(MDBOOK)],
        "docs" => all(
            &["mdbook"],
            &[
                Need::Node,
                System(PYTHON),
                System(system::BINARYEN),
                CrossTargets,
                Npm(NpmTree::Package),
            ],
        )?,
        "install" => all(&["dotnet"], &[Need::Node, System(system::BINARYEN), CrossTargets])?,
        "portability" => all(
            &["redis", "dist-tools"],
            &[System(system::WINE), Need::SystemTargets, Need::RustSource],
        )?,
        "failover" => {
            all(&["redis", "postgres", "etcd"], &[System(ZOOKEEPER), System(system::HAPROXY)])?
        }
        "network" => all(
            &["redis", "postgres", "mysql", "etcd"],
            &[
                System(system::IPROUTE),
                System(system::OPENSSL_COMMAND),
                Need::Node,
                System(system::BINARYEN),
                CrossTargets,
                Npm(NpmTree::Package),
            ],
        )?,
        "dist-tools" if cfg!(target_os = "linux") => vec![System(PYTHON), Need::DistTools],
        "dist-tools" => vec![Need::DistTools],
        "dist-build" => all(
            &["dist-tools", "c-kit"],
            &[Need::Node, System(system::BINARYEN), CrossTargets, Need::Sdk(DOTNET)],
        )?,
        "dist" => all(
            &["dist-build", "python", "kubernetes"],
            &[System(system::RELEASE_CHECKS), System(CMAKE), Need::RustSource],
        )?,
        "ci" => all(&CI, &[System(CURATOR)])?,
        "bench" => all(&["ci"], &[Npm(NpmTree::Interop)])?,
        "long" => all(
            &[
                "bench",
                "failover",
                "galera",
                "network",
                "embedded",
                "lite",
                "orms",
                "firefox",
                "ffi",
                "etcd-3.5",
                "kvrocks",
                "postgres-18",
                "redis-8",
                "valkey-9",
                "dist",
                "portability",
            ],
            &[Cargo(CARGO_HACK)],
        )?,
        "fuzz" => vec![Cargo(CARGO_FUZZ)],
        "soak" => all(&["long", "fuzz"], &[Cargo(CARGO_DENY), Cargo(CARGO_MUTANTS)])?,
        _ => bail!("unknown part `{part}`; `cargo xtask help` lists the parts"),
    })
}

/// Installs what `parts` need: system packages with `apt-get`, the rest into the target folder.
pub(crate) fn run(parts: &[&str]) -> Result<()> {
    let needs = parts.iter().map(|part| needs(part)).collect::<Result<Vec<_>>>()?.concat();
    let mut packages = Vec::new();
    for need in &needs {
        match need {
            Need::System(list) => packages.extend(system::missing(list)),
            // The source of the standard library is only a substitute for rustup's targets.
            Need::CrossTargets => toolchain::add_targets(&cross::TARGETS)?,
            Need::SystemTargets => toolchain::add_targets(&toolchain::SYSTEMS)?,
            Need::Node => node::require()?,
            Need::Sdk(_)
            | Need::RustSource
            | Need::ProofRust
            | Need::Z3
            | Need::Moto
            | Need::DistTools
            | Need::Actionlint
            | Need::Python
            | Need::Npm(_)
            | Need::Cargo(_)
            | Need::Server(_) => {}
        }
    }
    system::install(packages)?;

    // npm takes about as long as the rest and uses one core, so it runs in parallel.
    let (npm, others): (Vec<_>, Vec<_>) =
        needs.into_iter().partition(|need| matches!(need, Need::Npm(_)));
    thread::scope(|scope| {
        let npm = scope.spawn(|| install_locally(&npm));
        install_locally(&others)?;
        npm.join().map_err(|_| anyhow!("the installation of the npm packages panicked"))?
    })
}

fn install_locally(needs: &[Need]) -> Result<()> {
    for need in needs.iter().filter(|need| !need.missing().is_empty()) {
        match need {
            Need::System(_) | Need::CrossTargets | Need::SystemTargets | Need::Node => {}
            Need::Sdk(sdk) => sdk.install()?,
            Need::RustSource => toolchain::add_source()?,
            Need::ProofRust => proof_rust::install()?,
            Need::Z3 => Z3.install()?,
            Need::Python => local::install_python()?,
            Need::Moto => venv::MOTO.install()?,
            Need::DistTools => DIST_TOOLS.install()?,
            Need::Actionlint => actionlint::install()?,
            Need::Npm(tree) => tree.install()?,
            Need::Cargo(tool) => tool.install()?,
            Need::Server(server) => server.install()?,
        }
    }
    Ok(())
}

/// Fails with a list of what `part` needs and is not installed.
pub(crate) fn require(part: &str) -> Result<()> {
    let mut missing: Vec<_> = needs(part)?.iter().flat_map(Need::missing).collect();
    missing.sort();
    missing.dedup();
    if !missing.is_empty() {
        bail!("missing: {}\n`cargo xtask setup {part}` installs them", missing.join(", "));
    }
    Ok(())
}

impl Need {
    fn missing(&self) -> Vec<String> {
        let (present, name) = match self {
            Self::System(list) => return system::missing(list).map(String::from).collect(),
            Self::CrossTargets => {
                (toolchain::can_build(&cross::TARGETS), "Rust for thumbv7m and wasm32".into())
            }
            Self::SystemTargets => {
                (toolchain::can_build(&toolchain::SYSTEMS), "Rust for Windows and macOS".into())
            }
            Self::RustSource => (toolchain::source().is_some(), "rust-src".into()),
            Self::ProofRust => (proof_rustc().is_ok(), format!("Rust {}", proof_rust::VERSION)),
            Self::Node => (has_node(), "Node 26".into()),
            Self::Z3 => (Z3.is_installed(), "z3".into()),
            Self::Sdk(sdk) => (sdk.program().is_ok(), sdk.name.into()),
            Self::Python => (python().is_ok(), "the Python packages of the tests".into()),
            Self::Moto => {
                (env::var_os(chosen::MOTO).is_some() || venv::MOTO.is_installed(), "moto".into())
            }
            Self::DistTools => (DIST_TOOLS.is_installed(), "maturin and zig".into()),
            Self::Actionlint => (actionlint_folder().is_ok(), "actionlint".into()),
            Self::Npm(tree) => {
                (tree.is_installed(), format!("the npm packages of {}", tree.list()))
            }
            Self::Cargo(tool) => (tool.program().is_ok(), tool.name.into()),
            Self::Server(server) => (server.programs().is_ok(), server.name.into()),
        };
        if present { Vec::new() } else { vec![name] }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_without_servers_need_nothing_and_unknown_parts_are_refused() {
        assert!(needs("protocol").is_ok_and(|needs| needs.is_empty()));
        assert!(needs("soak").is_ok_and(|needs| !needs.is_empty()));
        assert!(require("reddis").is_err());
    }
}
