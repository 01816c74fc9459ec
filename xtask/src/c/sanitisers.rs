//! Tests the client with its Rust code instrumented too.
//!
//! TSan needs the standard library rebuilt from source, or it misses the synchronisation there.

use std::{env::consts::ARCH, fs, path::PathBuf};

use anyhow::{Context as _, Result};

use super::{
    client::{self, BEHAVIOUR, COMPLETIONS, HOSTILE},
    install::STATIC,
    library::CLIENT,
    parallel,
    toolchain::{C, SANITISED, clean, compiled, folder},
};
use crate::shell::{cargo, command, output, run};

#[derive(Clone, Copy)]
pub(super) enum Sanitiser {
    /// ASan, and UBSan for the C code.
    Address,
    Thread,
}

impl Sanitiser {
    /// Builds the client with this sanitiser, and runs the tests that need no server.
    pub(super) fn test(self) -> Result<()> {
        clean()?;
        let archive = self.build()?;
        let header = CLIENT.header();
        let include = header.parent().context("the header has no folder")?;
        let common = format!("-I{} {}", include.display(), archive.display());
        let program = |source| match self {
            Self::Address => {
                let options = [&C[..], &SANITISED].concat();
                compiled("gcc", &options, source, &format!("{common} {STATIC}"))
            }
            // TSan's runtime must be as new as Rust's LLVM, so link Rust's copy instead of the C
            // compiler's.
            Self::Thread => {
                let options = [&C[..], &["-g", "-fsanitize=thread", "-fno-sanitize-link-runtime"]];
                let runtime = thread_runtime()?;
                let runtime = format!("-Wl,--whole-archive,{runtime},--no-whole-archive -rdynamic");
                compiled(
                    "clang",
                    &options.concat(),
                    source,
                    &format!("{runtime} {common} {STATIC}"),
                )
            }
        };
        parallel::all(client::without_a_server(
            &program(BEHAVIOUR)?,
            &program(HOSTILE)?,
            &program(COMPLETIONS)?,
        ))
    }

    /// Builds the static library, with only the file store.
    fn build(self) -> Result<PathBuf> {
        let (name, options) = match self {
            Self::Address => ("address", None),
            Self::Thread => ("thread", Some("-Zbuild-std=std,panic_unwind")),
        };
        let target = format!("{ARCH}-unknown-linux-gnu");
        let built = folder().with_file_name(format!("c-client-{name}"));
        let mut build = cargo(["rustc", "--locked", "--target", &target]);
        build.args(["--package=tenure-c-client", "--lib", "--crate-type=staticlib"]).args(options);
        build.arg("--no-default-features").env("CARGO_TARGET_DIR", &built);
        // Sanitisers are unstable, and a released compiler accepts them only with this variable.
        run(build.env("RUSTC_BOOTSTRAP", "1").env("RUSTFLAGS", format!("-Zsanitizer={name}")))?;
        Ok(built.join(target).join("debug/libtenure_client.a"))
    }
}

fn thread_runtime() -> Result<String> {
    let folder = output(command("rustc").args(["--print", "target-libdir"]))?;
    let mut files = fs::read_dir(folder.trim())?.flatten().map(|file| file.path());
    let runtime = files.find(|file| file.to_string_lossy().ends_with("_rt.tsan.a"));
    Ok(runtime.context("this Rust toolchain has no TSan runtime")?.display().to_string())
}
