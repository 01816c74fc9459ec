//! Records a release: what the checked-out commit adds to the interfaces and stored data of the
//! earlier releases. CI then fails if any of that is removed or changed.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Result, ensure};

use crate::{
    api,
    languages::{dotnet, go},
    python, releases, report, setup,
    shell::{self, WORKSPACE, cargo_test, command, output, run},
    wasm,
};

/// The Rust tests that write their listings into the folder in `TENURE_RECORD`.
const RECORDING_TESTS: [&[&str]; 3] = [
    &["--test=integration", "--", "released::", "keeps_released_declarations"],
    &["--test=client_header"],
    &["--test=layout"],
];

/// Runs `cargo xtask release`.
pub(crate) fn run_on_head() -> Result<()> {
    setup::require("ci")?;
    let changes = output(command("git").args(["status", "--porcelain"]))?;
    ensure!(changes.is_empty(), "commit or remove these changes first:\n{changes}");
    let commit = output(command("git").args(["rev-parse", "--short=8", "HEAD"]))?;
    let folder = releases::folder(commit.trim());
    let earlier: Vec<_> = releases::all()?.iter().map(|commit| releases::folder(commit)).collect();
    fs::create_dir(&folder)?;
    shell::share_one_build();
    report::of(|report| {
        report.step("release: the Rust API", || api::record(&folder.join("rust")));
        report.step("release: the npm package", || wasm::record(&folder));
        report.step("release: the Python package", || python::record(&folder.join("python.txt")));
        report.step("release: the Go module", || go::record(&folder));
        report.step("release: the .NET packages", || dotnet::record(&folder));
        report.step("release: the headers, the command and its stored data", || {
            RECORDING_TESTS.into_iter().try_for_each(|tests| {
                run(cargo_test(&WORKSPACE).args(tests).env("TENURE_RECORD", &folder))
            })
        });
        report.step("release: keep only the additions", || keep_additions(&folder, &earlier));
    })?;
    println!("review and commit {}", folder.display());
    Ok(())
}

/// Removes from each `.txt` listing below `folder` the lines that the same listing has in an
/// `earlier` folder, and deletes it if none is left. Each check requires the lines of all releases.
fn keep_additions(folder: &Path, earlier: &[PathBuf]) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        let path = folder.join(&name);
        let earlier: Vec<_> = earlier.iter().map(|folder| folder.join(&name)).collect();
        if path.is_dir() {
            keep_additions(&path, &earlier)?;
        } else if path.extension().is_some_and(|extension| extension == "txt") {
            let known: String = earlier.iter().flat_map(fs::read_to_string).collect();
            let known: BTreeSet<_> = known.lines().collect();
            let listing = fs::read_to_string(&path)?;
            let added: Vec<_> = listing.lines().filter(|line| !known.contains(line)).collect();
            if added.is_empty() {
                fs::remove_file(path)?;
            } else {
                fs::write(path, added.join("\n") + "\n")?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_dropped_only_if_the_same_listing_of_an_earlier_release_has_it() {
        let releases = tempfile::tempdir().unwrap();
        let path = |name: &str| releases.path().join(name);
        for (name, text) in [
            ("first/rust/a.txt", "one\n"),
            ("second/rust/a.txt", "two\n"),
            ("second/rust/b.txt", "three\n"),
            ("second/types.d.ts", "}\n"),
            ("new/rust/a.txt", "one\none more\ntwo\nthree\n"),
            ("new/rust/b.txt", "three\n"),
            ("new/types.d.ts", "}\n"),
        ] {
            fs::create_dir_all(path(name).parent().unwrap()).unwrap();
            fs::write(path(name), text).unwrap();
        }

        // "three" stays in `a.txt`, because only `b.txt` had it before. `b.txt` has no new line, so
        // it is deleted. A file that is not a `.txt` listing is kept whole.
        keep_additions(&path("new"), &[path("first"), path("second")]).unwrap();
        assert_eq!(fs::read_to_string(path("new/rust/a.txt")).unwrap(), "one more\nthree\n");
        assert!(!path("new/rust/b.txt").exists());
        assert_eq!(fs::read_to_string(path("new/types.d.ts")).unwrap(), "}\n");
    }
}
