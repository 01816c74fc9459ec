//! Sets the environment of the release builds for a target.
//!
//! For Linux, zig compiles the C code and links, because it has musl and old releases of glibc for
//! every processor.

use std::{
    env::{self, consts::EXE_SUFFIX},
    fs, iter,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};

use super::{
    folders,
    platform::{Platform, System},
};
use crate::{
    setup::DIST_TOOLS,
    shell::{self, command, output, root, run},
    toolchain,
};

/// The minor version of the oldest glibc that the wheel and the C libraries load on.
pub(super) const GLIBC_MINOR: u32 = 28;

/// A toolchain, and the target that it builds for.
pub(super) struct Compiler {
    platform: Platform,
    sysroot: PathBuf,
    /// The toolchain has no standard library for the target, and builds it from source.
    builds_std: bool,
}

impl Compiler {
    /// Returns the toolchain in use, if it can build for `platform`.
    pub(super) fn find(platform: Platform) -> Result<Self> {
        let triple = platform.triple();
        ensure!(
            toolchain::can_build(&[&triple]),
            "Rust has no standard library for {triple}: run `rustup target add {triple}`"
        );
        let sysroot = output(toolchain::rustc().arg("--print=sysroot"))?.trim().into();
        Ok(Self { platform, sysroot, builds_std: !toolchain::has_target(&triple) })
    }

    /// Returns `cargo rustc` for the target.
    pub(super) fn cargo_rustc(&self) -> Result<Command> {
        let program = match self.platform.system {
            System::Musl => DIST_TOOLS.program("cargo-zigbuild"),
            System::Glibc | System::MacOs | System::Windows => self.program("cargo"),
        };
        self.command(&program, "rustc")
    }

    /// Returns `maturin build` for the target.
    pub(super) fn maturin_build(&self) -> Result<Command> {
        self.command(&DIST_TOOLS.program("maturin"), "build")
    }

    /// Returns the rustc argument that links a shared library to the system's unwinder.
    ///
    /// zig would link its own. But glibc unwinds an exiting thread with libgcc, and the other
    /// unwinder crashes on libgcc's frames. CPython ends its daemon threads that way.
    pub(super) fn system_unwinder(&self) -> Result<Option<String>> {
        if self.platform.system != System::Glibc {
            return Ok(None);
        }
        let folder = folders::build().join(self.platform.triple());
        let name = "libgcc_s.so.1";
        fs::create_dir_all(&folder)?;
        let mut zig = command(DIST_TOOLS.program("python"));
        zig.args(["-m", "ziglang", "cc", "-shared", "-nostdlib", &format!("-Wl,-soname,{name}")]);
        zig.args(["-target", &format!("{}-linux-gnu", self.platform.arch())]);
        // zig recognises the library's real name, and would replace it.
        let stub = folder.join("unwinder.so");
        run(zig.arg(root().join("xtask/src/dist/libgcc_s.c")).arg("-o").arg(&stub))?;
        Ok(Some(format!("-Clink-arg={}", stub.display())))
    }

    /// Returns the folder into which cargo builds with `profile`.
    pub(super) fn output(&self, profile: &str) -> PathBuf {
        folders::build().join(self.platform.triple()).join(profile)
    }

    fn command(&self, program: &Path, subcommand: &str) -> Result<Command> {
        let mut build = command(program);
        shell::forget_own_package(&mut build);
        build.args([subcommand, "--locked", "--target", &self.platform.triple()]);
        build.env("CARGO", self.program("cargo")).env("RUSTC", self.program("rustc"));
        build.env("CARGO_TARGET_DIR", folders::build()).env("CARGO_INCREMENTAL", "0");
        let path = env::var_os("PATH").unwrap_or_default();
        let path = iter::once(DIST_TOOLS.folder()).chain(env::split_paths(&path));
        build.env("PATH", env::join_paths(path)?);

        // Keep this machine's folder names out of the binaries.
        let renamed = renamed_folders()?;
        let mut flags: Vec<_> = renamed
            .iter()
            .chain([&format!("{}=rust", self.sysroot.display())])
            .map(|pair| format!("--remap-path-prefix={pair}"))
            .collect();

        if self.builds_std {
            toolchain::build_std(&mut build, "std,panic_abort,panic_unwind");
            // Only rustup's standard library comes with the C runtime's start files.
            flags.push("-Clink-self-contained=no".into());
        }
        build.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"));

        if self.platform.system != System::Windows {
            // `CFLAGS` is split at spaces, so it cannot carry a path that contains one.
            let renamed = renamed.iter().filter(|pair| !pair.contains(' '));
            let flags: Vec<_> = renamed.map(|pair| format!("-ffile-prefix-map={pair}")).collect();
            build.env("CFLAGS", flags.join(" "));
        }
        if self.platform.system == System::Glibc {
            self.use_old_glibc(&mut build)?;
        }
        Ok(build)
    }

    /// Makes the build compile and link with zig, against the oldest supported glibc.
    ///
    /// cargo-zigbuild and maturin can each do this, but with scripts at different paths, so cargo
    /// would compile every dependency once for the wheel and again for the C client.
    fn use_old_glibc(&self, build: &mut Command) -> Result<()> {
        let target = format!("{}-linux-gnu.2.{GLIBC_MINOR}", self.platform.arch());
        let cc_arguments = format!("cc -- -g0 -fno-sanitize=all -target {target}");
        let cc = zig_script(&format!("{target}-cc"), &cc_arguments)?;
        let ar = zig_script("ar", "ar --")?;
        let triple = self.platform.triple().replace('-', "_");
        build.env(format!("CC_{triple}"), &cc).env(format!("AR_{triple}"), ar);
        build.env(format!("CARGO_TARGET_{}_LINKER", triple.to_uppercase()), cc);
        Ok(())
    }

    fn program(&self, name: &str) -> PathBuf {
        self.sysroot.join(format!("bin/{name}{EXE_SUFFIX}"))
    }
}

/// Returns cargo's own folder, which has the sources of the dependencies.
fn cargo_home() -> Result<PathBuf> {
    let default = || Some(env::home_dir()?.join(".cargo"));
    env::var_os("CARGO_HOME").map(PathBuf::from).or_else(default).context("CARGO_HOME is not set")
}

/// Returns `FROM=TO` for each folder that panic messages and assertions would otherwise name.
fn renamed_folders() -> Result<Vec<String>> {
    let mut folders =
        vec![(root().to_owned(), "tenure"), (cargo_home()?.join("registry").join("src"), "crates")];
    // Debug information names zig's headers, with symbolic links resolved.
    let movable = [(folders::build(), "target"), (shell::tools().canonicalize()?, "tools")];
    folders.extend(movable.into_iter().filter(|(folder, _)| !folder.starts_with(root())));
    Ok(folders.iter().map(|(from, to)| format!("{}={to}", from.display())).collect())
}

/// Writes a script that runs zig with these `arguments` before its own.
fn zig_script(name: &str, arguments: &str) -> Result<PathBuf> {
    let folder = folders::build().join("zig");
    let script = folder.join(name);
    let text = format!("#!/bin/sh\nexec cargo-zigbuild zig {arguments} \"$@\"\n");
    if !fs::read_to_string(&script).is_ok_and(|old| old == text) {
        fs::create_dir_all(folder)?;
        fs::write(&script, text)?;
        run(command("chmod").arg("+x").arg(&script))?;
    }
    Ok(script)
}
