//! Records the interfaces and the stored data of the checked-out commit, so that CI guards them.

use std::{fs, path::Path};

use anyhow::{Result, ensure};

use crate::{
    api, python, releases, report, setup,
    shell::{self, WORKSPACE, cargo_test, command, output, root, run},
    wasm,
};

const HEADERS: [&str; 2] =
    ["bindings-c/include/tenure.h", "bindings-c/client/include/tenure_client.h"];

/// Runs `cargo xtask release`.
pub(crate) fn run_on_head() -> Result<()> {
    setup::require("ci")?;
    let changes = output(command("git").args(["status", "--porcelain"]))?;
    ensure!(changes.is_empty(), "commit or remove these changes first:\n{changes}");
    let commit = output(command("git").args(["rev-parse", "--short=7", "HEAD"]))?;
    let folder = releases::folder(commit.trim());
    shell::share_one_build();
    report::of(|report| {
        report.step("release: the Rust API", || api::record(&folder.join("rust")));
        report.step("release: the C headers", || headers(&folder.join("c")));
        report.step("release: the npm package", || wasm::record(&folder.join("npm")));
        report.step("release: the Python package", || python::record(&folder.join("python.txt")));
        report.step("release: the command and its stored data", || {
            for tests in [&["--test=integration", "released::"][..], &["--test=layout"]] {
                run(cargo_test(&WORKSPACE).args(tests).env("TENURE_RECORD", &folder))?;
            }
            Ok(())
        });
    })?;
    println!("review and commit {}", folder.display());
    Ok(())
}

/// Copies the headers without their comments.
fn headers(folder: &Path) -> Result<()> {
    fs::create_dir_all(folder)?;
    for header in HEADERS.map(Path::new) {
        let text = fs::read_to_string(root().join(header))?;
        let is_code = |line: &&str| !line.trim().is_empty() && !line.trim().starts_with("//");
        let code: String = text.split_inclusive('\n').filter(is_code).collect();
        fs::write(folder.join(header.file_name().unwrap_or_default()), code)?;
    }
    Ok(())
}
