//! Python packages, npm packages and cargo subcommands, installed inside the checkout.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::shell::{self, cargo, command, root, succeeds, tools};

/// The folders whose `requirements.txt` make up the Python environment.
const REQUIREMENTS: [&str; 3] =
    ["bindings-python/tests", "tests/system/interop", "adapters/dialects/tests"];

/// Returns the Python that has the tests' packages, or says how to install it.
pub(crate) fn python() -> Result<PathBuf> {
    ensure!(
        is_stamped(&python_stamp(), &requirements()?),
        "the Python packages of the tests are missing; `cargo xtask setup` installs them"
    );
    Ok(python_program())
}

/// Returns where [`python`] is installed.
pub(crate) fn python_program() -> PathBuf {
    tools().join("python/bin/python")
}

pub(super) fn install_python() -> Result<()> {
    let python = python_program();
    if !succeeds(command(&python).args(["-m", "pip", "--version"])) {
        shell::run(command("python3").args(["-m", "venv", "--clear"]).arg(tools().join("python")))?;
    }
    let mut install = command(&python);
    install.args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check"]);
    for folder in REQUIREMENTS {
        install.arg("--requirement").arg(root().join(folder).join("requirements.txt"));
    }
    shell::run(&mut install)?;
    Ok(fs::write(python_stamp(), requirements()?)?)
}

fn requirements() -> Result<Vec<u8>> {
    let lists = REQUIREMENTS.map(|folder| fs::read(root().join(folder).join("requirements.txt")));
    Ok(lists.into_iter().collect::<Result<Vec<_>, _>>()?.concat())
}

fn python_stamp() -> PathBuf {
    tools().join("python/.installed")
}

/// Returns whether a stamp file has the `wanted` list. A stamp records the list that was installed,
/// so that a changed list is installed again.
fn is_stamped(stamp: &Path, wanted: &[u8]) -> bool {
    fs::read(stamp).is_ok_and(|installed| installed == wanted)
}

/// The packages of one `package-lock.json`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NpmTree {
    /// The emulators, where `tenure-servers` looks for them.
    Servers,
    /// Other projects' locks.
    Interop,
    /// What builds and tests the npm package.
    Package,
    /// The larger ORMs, on which the long suite runs fenced transactions.
    Orms,
    /// Only what builds the npm package, without the tests' runtimes, which take nearly a gigabyte.
    TypeScript,
}

impl NpmTree {
    /// Returns the folder that lists the packages.
    pub(super) const fn list(self) -> &'static str {
        match self {
            Self::Servers => "tests/support/servers",
            Self::Interop => "tests/system/interop",
            Self::Orms => "bindings-wasm/tests/orms",
            Self::Package | Self::TypeScript => "bindings-wasm",
        }
    }

    fn folder(self) -> PathBuf {
        match self {
            Self::Servers => tools().join("servers"),
            Self::Interop => tools().join("node"),
            Self::TypeScript => tools().join("typescript"),
            Self::Package | Self::Orms => root().join(self.list()),
        }
    }

    pub(super) fn is_installed(self) -> bool {
        let wanted = fs::read(root().join(self.list()).join("package-lock.json"));
        wanted.is_ok_and(|wanted| is_stamped(&self.folder().join(NPM_STAMP), &wanted))
    }

    pub(super) fn install(self) -> Result<()> {
        let list = root().join(self.list());
        let folder = self.folder();
        if list != folder {
            fs::create_dir_all(&folder)?;
            for file in ["package.json", "package-lock.json"] {
                fs::copy(list.join(file), folder.join(file))?;
            }
        }
        if self == Self::TypeScript {
            keep_only_typescript(&folder.join("package.json"))?;
        }

        let mut install = command("npm");
        install.args(["ci", "--loglevel=error", "--no-audit", "--no-fund", "--ignore-scripts"]);
        shell::run(install.current_dir(&folder))?;
        fs::copy(list.join("package-lock.json"), folder.join(NPM_STAMP))?;
        Ok(())
    }
}

const NPM_STAMP: &str = "node_modules/.installed";

/// Installs the TypeScript compiler and Rollup into the target folder, and returns their
/// `node_modules`.
pub(crate) fn install_typescript() -> Result<PathBuf> {
    let tree = NpmTree::TypeScript;
    if !tree.is_installed() {
        tree.install()?;
    }
    Ok(tree.folder().join("node_modules"))
}

/// Keeps only the packages in a `package.json` that the build needs. `npm ci` then takes the
/// versions from the whole lock file, and skips its other packages.
fn keep_only_typescript(manifest: &Path) -> Result<()> {
    let mut json: Value = serde_json::from_slice(&fs::read(manifest)?)?;
    let packages = json["devDependencies"].as_object_mut().context("no devDependencies")?;
    packages.retain(|name, _| ["typescript", "@types/node", "rollup"].contains(&name.as_str()));
    Ok(fs::write(manifest, json.to_string())?)
}

/// Checks that the packages of the `package-lock.json` in `folder` are installed there.
pub(crate) fn npm(folder: &Path) -> Result<()> {
    ensure!(
        is_stamped(&folder.join(NPM_STAMP), &fs::read(folder.join("package-lock.json"))?),
        "npm packages are missing or out of date; `cargo xtask setup wasm` installs them"
    );
    Ok(())
}

/// Returns where the npm packages of `tests/system/interop` are installed.
pub(crate) fn node_packages() -> PathBuf {
    NpmTree::Interop.folder().join("node_modules")
}

/// A program from `cargo install`, in one exact version.
#[derive(Clone, Copy)]
pub(crate) struct CargoTool {
    pub(super) name: &'static str,
    version: &'static str,
}

pub(crate) const CARGO_HACK: CargoTool = CargoTool { name: "cargo-hack", version: "0.6.46" };
pub(crate) const CARGO_DENY: CargoTool = CargoTool { name: "cargo-deny", version: "0.20.2" };
pub(crate) const CARGO_FUZZ: CargoTool = CargoTool { name: "cargo-fuzz", version: "0.13.2" };
pub(crate) const CARGO_MUTANTS: CargoTool = CargoTool { name: "cargo-mutants", version: "27.1.0" };
/// The version in `bindings-wasm/examples/rust/Cargo.toml`.
pub(crate) const WASM_BINDGEN: CargoTool =
    CargoTool { name: "wasm-bindgen-cli", version: "0.2.132" };

impl CargoTool {
    /// Returns the program, or says how to install it.
    pub(crate) fn program(self) -> Result<PathBuf> {
        let Self { name, version } = self;
        let program = tools().join("bin").join(name.trim_end_matches("-cli"));
        let output = command(&program).args(name.strip_prefix("cargo-")).arg("--version").output();
        ensure!(
            output.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).contains(version)),
            "{name} {version} is missing; `cargo xtask setup soak` installs every tool"
        );
        Ok(program)
    }

    pub(super) fn install(self) -> Result<()> {
        let mut install = cargo(["install", "--locked", "--version", self.version, self.name]);
        install.env("CARGO_TARGET_DIR", tools().join("build"));
        shell::run(install.arg("--root").arg(tools()))
    }
}
