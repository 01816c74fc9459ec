//! What the C examples must refuse: an unsafe server, a wrong password, and a URL that they cannot honour.

use std::path::Path;

use anyhow::{Result, ensure};
use tenure_servers::redis;

use super::{
    programs::{HOLD, POSTGRES, REDIS},
    toolchain::{C, compiled, pkg_config},
};
use crate::shell::command;

pub(super) fn of_the_examples() -> Result<()> {
    let libraries = pkg_config(&["--libs", "tenure", "tenure-client", "libpq"])?;
    let example = compiled("gcc", &C, REDIS, &libraries)?;
    let server = redis::start(&[])?;
    refuses(&example, &format!("{}?db=3", server.port()), "usage")?;
    redis::cli(&server, &["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"])?;
    refuses(&example, &server.port().to_string(), "allkeys-lru")?;
    let guarded = redis::start(&["--requirepass", "secret"])?;
    refuses(&example, &guarded.port().to_string(), "NOAUTH")?;

    let example = compiled("gcc", &C, HOLD, &libraries)?;
    refuses(&example, &format!("redis://127.0.0.1:{}", server.port()), "allkeys-lru")?;
    refuses(&example, &format!("redis://127.0.0.1:{}", guarded.port()), "password")?;
    refuses(&example, &format!("redis://:hunter2@127.0.0.1:{}", guarded.port()), "WRONGPASS")?;

    let example = compiled("gcc", &C, POSTGRES, &libraries)?;
    for address in ["postgres://app:hunter%zz@127.0.0.1", "password=one hunter"] {
        refuses(&example, address, "cannot connect")?;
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
