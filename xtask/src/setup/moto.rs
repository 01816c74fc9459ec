//! moto, in a Python environment of its own, because CI does not need it.

use std::{env, fs};

use anyhow::Result;
use tenure_servers::chosen;

use crate::shell::{self, command, root, tools};

const REQUIREMENTS: &str = "tests/servers/requirements.txt";

/// Holds the list that was installed.
const STAMP: &str = "moto/.installed";

pub(super) fn is_installed() -> bool {
    let lists = fs::read(tools().join(STAMP)).ok().zip(fs::read(root().join(REQUIREMENTS)).ok());
    env::var_os(chosen::MOTO).is_some()
        || lists.is_some_and(|(installed, wanted)| installed == wanted)
}

pub(super) fn install() -> Result<()> {
    shell::run(command("python3").args(["-m", "venv"]).arg(tools().join("moto")))?;
    let mut install = command(tools().join("moto/bin/python"));
    install.args([
        "-m",
        "pip",
        "install",
        "--quiet",
        "--disable-pip-version-check",
        "--requirement",
    ]);
    shell::run(install.arg(root().join(REQUIREMENTS)))?;
    fs::copy(root().join(REQUIREMENTS), tools().join(STAMP))?;
    Ok(())
}
