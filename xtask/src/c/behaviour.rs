//! Runs the behaviour suite's core cases through the sans-IO C library and each store's C client.

use std::path::{Path, PathBuf};

use anyhow::Result;
use tenure_servers::{Server, etcd, mariadb, redis};

use super::{
    parallel::{Test, passes, test},
    stores::{Address, Store},
    toolchain,
};
use crate::shell::command;

/// Compiles the cases for each store, and returns one test for each.
pub(super) fn on_every_store() -> Result<Vec<Test>> {
    let on = |store, program: PathBuf, start: fn() -> Result<Vec<Server>>| {
        test(format!("the sans-IO cases on {store}"), move || {
            let servers = start()?;
            run_cases(&program, servers.iter().map(|server| server.port().to_string()))
        })
    };
    let hiredis = |defines| compile_cases("hiredis", &["hiredis"], defines);
    let queue = ["-DSTORE_WAITING=TENURE_WAITING_QUEUE", "-DSTORE_QUANTUM=1000000"];
    let libpq = compile_cases("libpq", &["libpq"], &[])?;
    Ok(vec![
        on("Redis", hiredis(&[])?, || Ok(vec![redis::start(&[])?])),
        on("a quorum", hiredis(&["-DNODES=3"])?, || (1..=3).map(quorum_node).collect()),
        on("an election", hiredis(&["-DELECTION"])?, || Ok(vec![redis::start(&[])?])),
        on("MariaDB", compile_cases("mariadb", &["libmariadb"], &[])?, || {
            Ok(vec![mariadb::start(&[])?])
        }),
        on("etcd", compile_cases("etcd", &[], &queue)?, || Ok(vec![etcd::start(&[])?])),
        test("the sans-IO cases on PostgreSQL", move || {
            let postgres = Store::start(Address::Libpq)?;
            run_cases(&libpq, [postgres.address()])
        }),
    ])
}

/// Returns the test of the rules for periods and time limits, which needs no server.
pub(super) fn without_a_store() -> Result<Test> {
    let libraries = toolchain::pkg_config(&["--libs", "tenure"])?;
    let options = [&toolchain::C[..], &toolchain::SANITISED].concat();
    let program = toolchain::compiled("gcc", &options, "bindings-c/tests/rules.c", &libraries)?;
    Ok(test("periods and time limits without I/O", move || run_cases(&program, [])))
}

/// Runs a test program with these server addresses, for at most 200 s.
fn run_cases(program: &Path, addresses: impl IntoIterator<Item = String>) -> Result<()> {
    passes(command("timeout").arg("200").arg(program).args(addresses))
}

/// Starts a server, and marks it as a Rust client does when it forms a quorum.
fn quorum_node(number: u8) -> Result<Server> {
    let server = redis::start(&[])?;
    let node = format!("{number:032x}");

    // The quorum's ID is arbitrary, but must be the same on all three servers.
    let quorum = format!("{:032x}", 9);
    let join = ["HSET", "__tenure:1:quorum", "node", &node, "quorum", &quorum, "nodes", "3"];
    redis::cli(&server, &join)?;
    Ok(server)
}

/// Compiles the cases with one of the drivers in `bindings-c/tests/stores/`.
fn compile_cases(store: &str, libraries: &[&str], defines: &[&str]) -> Result<PathBuf> {
    let libraries = toolchain::pkg_config(&[&["--libs", "tenure"], libraries].concat())?;
    let others = format!("bindings-c/tests/stores/{store}.c {libraries}");
    let options = [&toolchain::C[..], &toolchain::SANITISED, defines].concat();
    toolchain::compiled("gcc", &options, "bindings-c/tests/behaviour.c", &others)
}
