//! The core cases of the behaviour suite, through C and the client libraries that C programs have.

use std::path::PathBuf;

use anyhow::Result;
use tenure_servers::{Server, etcd, mariadb, redis};

use super::{
    parallel::{self, job},
    stores::{Address, Store},
    toolchain,
};
use crate::shell::{command, run};

pub(super) fn on_every_store() -> Result<()> {
    let port = |server: &Server| server.port().to_string();
    let (redis, mariadb, etcd) = (redis::start(&[])?, mariadb::start(&[])?, etcd::start(&[])?);
    let (postgres, elections) = (Store::start(Address::Libpq)?, redis::start(&[])?);
    let nodes = [redis::start(&[])?, redis::start(&[])?, redis::start(&[])?];
    for (number, node) in (1..).zip(&nodes) {
        seat(node, number)?;
    }
    let queue = ["-DSTORE_WAITING=TENURE_WAITING_QUEUE", "-DSTORE_QUANTUM=1000000"];
    let suites = [
        ("Redis", built("hiredis", &["hiredis"], &[])?, vec![port(&redis)]),
        (
            "a quorum",
            built("hiredis", &["hiredis"], &["-DNODES=3"])?,
            nodes.iter().map(port).collect(),
        ),
        ("elections", built("hiredis", &["hiredis"], &["-DELECTION"])?, vec![port(&elections)]),
        ("PostgreSQL", built("libpq", &["libpq"], &[])?, vec![postgres.address()]),
        ("MariaDB", built("mariadb", &["libmariadb"], &[])?, vec![port(&mariadb)]),
        ("etcd", built("etcd", &[], &queue)?, vec![port(&etcd)]),
    ];
    parallel::all(suites.map(|(store, program, addresses)| {
        job(store, || run(command("timeout").arg("200").arg(program).args(addresses)))
    }))
}

pub(super) fn without_a_store() -> Result<()> {
    let libraries = toolchain::pkg_config(&["--libs", "tenure"])?;
    let options = [&toolchain::C[..], &toolchain::SANITISED].concat();
    run(&mut command(toolchain::compiled("gcc", &options, "bindings-c/tests/rules.c", &libraries)?))
}

/// Makes a server what a client in Rust makes it when it forms a quorum.
fn seat(server: &Server, number: u8) -> Result<()> {
    let (node, quorum) = (format!("{number:032x}"), format!("{:032x}", 9));
    let seat = ["HSET", "__tenure:1:quorum", "node", &node, "quorum", &quorum, "nodes", "3"];
    redis::cli(server, &seat).map(drop)
}

/// The cases with one of `bindings-c/tests/stores/`.
fn built(store: &str, libraries: &[&str], defined: &[&str]) -> Result<PathBuf> {
    let libraries = toolchain::pkg_config(&[&["--libs", "tenure"], libraries].concat())?;
    let others = format!("bindings-c/tests/stores/{store}.c {libraries}");
    let options = [&toolchain::C[..], &toolchain::SANITISED, defined].concat();
    toolchain::compiled("gcc", &options, "bindings-c/tests/behaviour.c", &others)
}
