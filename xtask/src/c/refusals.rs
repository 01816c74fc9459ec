//! What the C examples must refuse: an unsafe server, a wrong password, and a URL that they cannot honour.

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
    let (sans_io, client, libpq) = (compile(REDIS)?, compile(HOLD)?, compile(POSTGRES)?);
    Ok(test("the examples' refusals", move || check(&sans_io, &client, &libpq)))
}

fn check(sans_io: &Path, client: &Path, libpq: &Path) -> Result<()> {
    let server = redis::start(&[])?;
    refuses(sans_io, &format!("{}?db=3", server.port()), "usage")?;
    redis::cli(&server, &["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"])?;
    refuses(sans_io, &server.port().to_string(), "allkeys-lru")?;
    let guarded = redis::start(&["--requirepass", "secret"])?;
    refuses(sans_io, &guarded.port().to_string(), "NOAUTH")?;

    refuses(client, &format!("redis://127.0.0.1:{}", server.port()), "allkeys-lru")?;
    refuses(client, &format!("redis://127.0.0.1:{}", guarded.port()), "password")?;
    refuses(client, &format!("redis://:hunter2@127.0.0.1:{}", guarded.port()), "WRONGPASS")?;

    for address in ["postgres://app:hunter%zz@127.0.0.1", "password=one hunter"] {
        refuses(libpq, address, "cannot connect")?;
    }
    Ok(())
}

fn refuses(example: &Path, address: &str, reason: &str) -> Result<()> {
    let ended =
        command("timeout").arg("60").arg(example).args([address, "refused", "0"]).output()?;
    let said = String::from_utf8_lossy(&ended.stderr);
    ensure!(
        ended.status.code() == Some(2) && said.contains(reason) && !said.contains("hunter"),
        "expected a refusal with {reason:?}, but got {}: {said}",
        ended.status
    );
    Ok(())
}
