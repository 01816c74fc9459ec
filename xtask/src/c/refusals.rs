//! Tests that the C examples refuse an unsafe server, a wrong password and an unsupported URL.

use std::path::Path;

use anyhow::{Result, ensure};
use tenure_servers::redis;

use super::{
    parallel::{Test, test},
    programs::{HOLD, POSTGRES, REDIS},
    toolchain::{C, compiled, pkg_config},
};
use crate::shell::command;

pub(super) fn of_the_examples() -> Result<Test> {
    let libraries = pkg_config(&["--libs", "tenure", "tenure-client", "libpq"])?;
    let compile = |source| compiled("gcc", &C, source, &libraries);
    let sans_io = compile(REDIS)?;
    let client = compile(HOLD)?;
    let libpq = compile(POSTGRES)?;
    Ok(test("the examples' refusals", move || check(&sans_io, &client, &libpq)))
}

fn check(sans_io: &Path, client: &Path, libpq: &Path) -> Result<()> {
    // The sans-IO example refuses a malformed address, an eviction policy and a missing password.
    let server = redis::start(&[])?;
    refuses(sans_io, &format!("{}?db=3", server.port()), "usage")?;
    redis::cli(&server, &["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"])?;
    refuses(sans_io, &server.port().to_string(), "allkeys-lru")?;
    let guarded = redis::start(&["--requirepass", "secret"])?;
    refuses(sans_io, &guarded.port().to_string(), "NOAUTH")?;

    // The client refuses the eviction policy, a missing password and a wrong one.
    refuses(client, &format!("redis://127.0.0.1:{}", server.port()), "allkeys-lru")?;
    refuses(client, &format!("redis://127.0.0.1:{}", guarded.port()), "password")?;
    refuses(client, &format!("redis://:hunter2@127.0.0.1:{}", guarded.port()), "WRONGPASS")?;

    // The libpq example must not print the password of a malformed address.
    for address in ["postgres://app:hunter%zz@127.0.0.1", "password=one hunter"] {
        refuses(libpq, address, "cannot connect")?;
    }
    Ok(())
}

/// Checks that the example exits with 2 and gives `reason`, without printing the password.
fn refuses(example: &Path, address: &str, reason: &str) -> Result<()> {
    let output =
        command("timeout").arg("60").arg(example).args([address, "refused", "0"]).output()?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.code() == Some(2) && stderr.contains(reason) && !stderr.contains("hunter"),
        "expected a refusal with {reason:?}, but got {}: {stderr}",
        output.status
    );
    Ok(())
}
