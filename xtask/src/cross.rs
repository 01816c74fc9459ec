//! Builds the `no_std` crates for targets that have no standard library.

use std::{env, fs, path::Path, process::Command};

use anyhow::Result;

use crate::{
    report::Report,
    shell::{cargo, command, run, succeeds, target},
};

/// The linker of Debian's compiler: a symbolic link, which may dangle.
const LINKER: &str = "/usr/bin/rust-lld";

const WASM: &str = "wasm32-unknown-unknown";

pub(crate) const TARGETS: [&str; 2] = ["thumbv7m-none-eabi", WASM];
pub(crate) const CRATES: [&str; 6] =
    ["-p", "tenure-core", "-p", "tenure-dialects", "-p", "tenure-embassy"];

/// The compiler to cross-compile with.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Compiler {
    /// The compiler in use, with the targets that rustup added.
    Rustup,
    /// Debian's compiler (`rustc-web`), which builds `core` and `alloc` from source.
    Distribution,
}

impl Compiler {
    /// Returns the compiler in use if it has all [`TARGETS`], and otherwise Debian's.
    pub(crate) fn find() -> Self {
        if TARGETS.into_iter().all(has_target) { Self::Rustup } else { Self::Distribution }
    }

    /// Like [`find`](Self::find), for WebAssembly alone.
    pub(crate) fn for_wasm() -> Self {
        if has_target(WASM) { Self::Rustup } else { Self::Distribution }
    }

    pub(crate) fn is_installed(self) -> bool {
        self == Self::Rustup || distribution_has_compiler()
    }

    pub(crate) fn rustc(self) -> Command {
        match self {
            Self::Rustup => command(env::var_os("RUSTC").unwrap_or_else(|| "rustc".into())),
            Self::Distribution => {
                let mut rustc = command("/usr/bin/rustc");
                rustc.env_remove("LD_LIBRARY_PATH");
                rustc
            }
        }
    }

    pub(crate) fn cargo(self) -> Command {
        self.subcommand("build")
    }

    pub(crate) fn subcommand(self, name: &str) -> Command {
        self.with_libraries(name, "core")
    }

    /// Returns the cargo subcommand `name`. Debian's compiler builds the standard `libraries`
    /// from source.
    pub(crate) fn with_libraries(self, name: &str, libraries: &str) -> Command {
        match self {
            Self::Rustup => cargo([name]),
            Self::Distribution => {
                let mut cargo = command("/usr/bin/cargo");
                // rustup and the outer cargo set the library path for the other compiler.
                cargo.env_remove("LD_LIBRARY_PATH").env("RUSTC", "/usr/bin/rustc");
                // `-Zbuild-std` is unstable, so a stable compiler needs `RUSTC_BOOTSTRAP`.
                cargo.env("RUSTC_BOOTSTRAP", "1");
                cargo.arg(name).arg(format!("-Zbuild-std={libraries}"));
                cargo
            }
        }
    }
}

/// Returns whether either compiler can build for the targets.
pub(crate) fn is_installed() -> bool {
    Compiler::find().is_installed()
}

/// Adds the targets with rustup. If that fails, returns the Debian packages to install instead.
pub(crate) fn add_targets() -> Vec<&'static str> {
    if is_installed() || succeeds(command("rustup").args(["target", "add"]).args(TARGETS)) {
        return Vec::new();
    }
    vec!["rustc-web", "cargo-web", "rust-web-src", "rust-web-llvm"]
}

/// Returns the Debian package that has the linker, such as `lld-22`, if it is needed and missing.
/// `rust-web-llvm` installs a symbolic link to that linker, but does not depend on its package.
pub(crate) fn missing_linker() -> Option<String> {
    let package = fs::read_link(LINKER).ok()?;
    if is_installed() {
        return None;
    }
    Some(package.file_name()?.to_str()?.to_owned())
}

/// Returns whether the compiler in use has a target. This asks the compiler instead of rustup,
/// because it may not be one of rustup's.
pub(crate) fn has_target(target: &str) -> bool {
    let mut rustc = Compiler::Rustup.rustc();
    let printed = rustc.args(["--print=target-libdir", "--target", target]).output();
    printed.is_ok_and(|it| Path::new(String::from_utf8_lossy(&it.stdout).trim()).is_dir())
}

/// Returns whether Debian's compiler, its linker and the source of its `core` are installed.
fn distribution_has_compiler() -> bool {
    let library = "/usr/lib/rustlib/src/rust/library/core/Cargo.toml";
    succeeds(command("/usr/bin/cargo").arg("--version"))
        && [library, LINKER].iter().all(|file| Path::new(file).exists())
}

/// Builds for every target, without features and with all of them. The C library is built only
/// without, because its one feature is `std`.
pub(crate) fn steps(report: &mut Report, compiler: Compiler) {
    for target in TARGETS {
        step(report, compiler, target);
    }
}

/// Builds the `no_std` crates for one target.
fn step(report: &mut Report, compiler: Compiler, target: &str) {
    report.step(&format!("cross: {target}"), || {
        let minimal = ["-p", "tenure-c", "--no-default-features"];
        build(compiler.cargo(), target, &minimal)?;

        // The dialects' feature `pauses` needs an allocator.
        build(compiler.with_libraries("build", "core,alloc"), target, &["--all-features"])
    });
}

fn build(mut cargo: Command, name: &str, features: &[&str]) -> Result<()> {
    cargo.args(CRATES).args(["--target", name, "--locked"]).args(features);
    run(cargo.env("CARGO_TARGET_DIR", target().join("cross")))
}
