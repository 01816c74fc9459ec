//! The .NET SDK, Go, Java and mdBook, from conda-forge. Debian 12 has no .NET or mdBook, and its Go
//! and Java are too old.

use std::{env, path::PathBuf};

use anyhow::{Result, ensure};

use super::conda;
use crate::shell::{command, succeeds, tools};

/// A toolchain that `cargo xtask setup` can install.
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
    marker: &'static str,
    /// Returns whether the program on the `PATH` can be used instead.
    is_on_path: fn() -> bool,
}

pub(crate) const DOTNET: Sdk = Sdk {
    name: "dotnet",
    installation: "TENURE_DOTNET",
    packages: &["dotnet-sdk=8", "dotnet-aspnetcore=8"],
    folder: "lib/dotnet",
    marker: "lib/dotnet/shared/Microsoft.AspNetCore.App",
    is_on_path: has_dotnet_8,
};

pub(crate) const GO: Sdk = Sdk {
    name: "go",
    installation: "TENURE_GO",
    // This package can use the system's C compiler, whereas `go-cgo` installs another.
    packages: &["go-nocgo=1.26"],
    folder: "bin",
    marker: "bin/go",
    is_on_path: || false,
};

pub(crate) const MDBOOK: Sdk = Sdk {
    name: "mdbook",
    installation: "TENURE_MDBOOK",
    packages: &["mdbook=0.5"],
    folder: "bin",
    marker: "bin/mdbook",
    is_on_path: || false,
};

pub(crate) const JAVA: Sdk = Sdk {
    name: "java",
    installation: "TENURE_JAVA",
    packages: &["openjdk=25"],
    folder: "bin",
    marker: "bin/java",
    is_on_path: || false,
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
        if own.join(self.marker).exists() {
            return Ok(own.join(self.folder).join(name));
        }
        ensure!(
            (self.is_on_path)(),
            "{name} is missing: run `cargo xtask setup {name}`, or set {installation} to its path"
        );
        Ok(name.into())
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

/// Returns whether SDK 8 is installed. A later SDK alone lacks the reference assemblies of .NET 8,
/// for which the packages are built.
fn has_dotnet_8() -> bool {
    let Ok(sdks) = command("dotnet").arg("--list-sdks").output() else { return false };
    String::from_utf8_lossy(&sdks.stdout).lines().any(|sdk| sdk.starts_with("8."))
}
