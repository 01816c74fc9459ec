//! The .NET SDK for the C# example, from conda-forge.

use std::{env, path::PathBuf};

use anyhow::{Result, ensure};

use crate::shell::{self, command, succeeds, tools};

/// Names the `dotnet` program of an existing SDK, version 8 or later.
const INSTALLATION: &str = "TENURE_DOTNET";

/// Returns the `dotnet` program, or says how to install it.
pub(crate) fn dotnet() -> Result<PathBuf> {
    let own = || tools().join("dotnet/lib/dotnet/dotnet");
    let program = env::var_os(INSTALLATION).map_or_else(own, PathBuf::from);
    ensure!(
        program.exists(),
        "the .NET SDK is missing: run `cargo xtask setup dotnet`, or set {INSTALLATION} to the path \
         of `dotnet`"
    );
    Ok(program)
}

pub(super) fn install() -> Result<()> {
    ensure!(
        succeeds(command("micromamba").arg("--version")),
        "installing the .NET SDK needs micromamba: install that, or set {INSTALLATION} to the path of \
         `dotnet`"
    );
    let mut create = command("micromamba");
    create.args(["create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]);
    shell::run(create.args(["dotnet-sdk=8", "--prefix"]).arg(tools().join("dotnet")))
}
