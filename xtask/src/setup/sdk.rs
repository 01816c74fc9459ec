//! The .NET SDK, Go and mdBook, from conda-forge. Debian 12 has no .NET or mdBook, and its Go is too old.

use std::{env, path::PathBuf};

use anyhow::{Result, ensure};

use super::conda;
use crate::shell::{command, succeeds, tools};

#[derive(Clone, Copy)]
pub(crate) struct Sdk {
    /// The name of its program, and of its part of `cargo xtask setup`.
    pub(super) name: &'static str,
    /// The variable that names the program of an existing installation.
    installation: &'static str,
    packages: &'static [&'static str],
    /// The folder of the program in the environment.
    folder: &'static str,
    /// A path that shows that all packages are installed.
    last: &'static str,
}

pub(crate) const DOTNET: Sdk = Sdk {
    name: "dotnet",
    installation: "TENURE_DOTNET",
    packages: &["dotnet-sdk=8", "dotnet-aspnetcore=8"],
    folder: "lib/dotnet",
    last: "lib/dotnet/shared/Microsoft.AspNetCore.App",
};

pub(crate) const GO: Sdk = Sdk {
    name: "go",
    installation: "TENURE_GO",
    // It can use the system's C compiler, whereas `go-cgo` installs another.
    packages: &["go-nocgo=1.26"],
    folder: "bin",
    last: "bin/go",
};

pub(crate) const MDBOOK: Sdk = Sdk {
    name: "mdbook",
    installation: "TENURE_MDBOOK",
    packages: &["mdbook=0.5"],
    folder: "bin",
    last: "bin/mdbook",
};

impl Sdk {
    /// Returns the program, or says how to install it.
    pub(crate) fn program(&self) -> Result<PathBuf> {
        let Self { name, installation, .. } = self;
        if let Some(program) = env::var_os(installation).map(PathBuf::from) {
            ensure!(program.exists(), "{installation} does not name a file");
            return Ok(program);
        }
        let own = tools().join(name);
        ensure!(
            own.join(self.last).exists(),
            "{name} is missing: run `cargo xtask setup {name}`, or set {installation} to its path"
        );
        Ok(own.join(self.folder).join(name))
    }

    pub(super) fn install(&self) -> Result<()> {
        let Self { name, installation, .. } = self;
        ensure!(env::var_os(installation).is_none(), "{installation} does not name a file");
        ensure!(
            succeeds(command("micromamba").arg("--version")),
            "installing {name} needs micromamba: install that, or set {installation} to the path of \
             `{name}`"
        );
        conda::create(name, self.packages)
    }
}
