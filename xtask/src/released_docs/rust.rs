//! The examples in Rust and in the shell, as documentation tests of `tests/system/released-docs`.

use std::{fmt::Write as _, fs, path::Path};

use anyhow::Result;

use super::example::{self, Example};
use crate::{
    releases,
    shell::{self, cargo_test, command, output, root},
};

/// The pages, and the folders of pages, whose Rust blocks are tested.
const PAGES: [&str; 7] = [
    "README.md",
    "core/README.md",
    "adapters/",
    "docs/guide/",
    "docs/stores/",
    "tests/behaviour/README.md",
    "tests/proxy/README.md",
];

/// The programs that are compiled. The others need crates that the workspace does not have.
const PROGRAMS: [&str; 8] = [
    "adapters/tokio/examples/nightly.rs",
    "core/examples/renewals.rs",
    "examples/embedding/driver.rs",
    "examples/src/bin/blocking.rs",
    "examples/src/bin/fenced_write.rs",
    "examples/src/bin/leader.rs",
    "examples/src/bin/migration.rs",
    "tests/behaviour/examples/minimal_store.rs",
];

pub(super) fn build() -> Result<()> {
    shell::build(&["tenure"])
}

pub(super) fn run(release: &Path) -> Result<Vec<Example>> {
    let source = release.join("pages.rs");
    fs::write(&source, modules(release)?)?;

    let mut tests = cargo_test(&shell::selection(&["--package=tenure-released-docs".into()]));
    tests.arg("--doc").env("RUSTDOC", root().join("xtask/src/released_docs/rustdoc.sh"));
    tests.env("TENURE_RELEASED_PAGES", source).env("TENURE", shell::target().join("debug/tenure"));
    // The examples' lock folders in `/tmp` could belong to another user.
    let temporary = tempfile::tempdir()?;
    example::from_output(tests.env("TMPDIR", temporary.path()), parse)
}

/// Returns the source of one empty module for each page and program, with its examples as its docs.
fn modules(release: &Path) -> Result<String> {
    let mut source = String::new();
    let mut add = |name: &str, docs: &str| {
        let name = name.to_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
        writeln!(source, "#[doc = {docs:?}]\nmod {name} {{}}")
    };

    let mut list = command("git");
    list.args(["ls-tree", "-r", "--name-only", releases::LAST]).args(PAGES);
    for page in output(&mut list)?.lines().filter(|file| file.ends_with(".md")) {
        let path = release.join(page);
        let text = fs::read_to_string(&path)?;
        // An example may include a file of the crate whose README it is in.
        let folder = format!("{:?}", path.parent().unwrap_or(release));
        add(page, &text.replace(r#"env!("CARGO_MANIFEST_DIR")"#, &folder))?;

        let is_guide = page == "README.md" || page.starts_with("docs/guide/");
        let mut scripts = text.split("```sh\n").skip(1);
        if is_guide && scripts.any(|script| !script.starts_with("cargo ")) {
            let call = format!("tenure_released_docs::run_shell_examples({path:?}).unwrap();");
            add(&format!("shell/{page}"), &format!("```\n{call}\n```"))?;
        }
    }

    for program in PROGRAMS {
        let code = fs::read_to_string(release.join(program))?;
        add(program, &format!("````no_run\n{code}````"))?;
    }
    Ok(source)
}

/// Parses a line such as `test /tmp/pages.rs - readme_md (line 90) - compile ... ok`.
fn parse(line: &str) -> Option<Example> {
    let (test, result) = line.strip_prefix("test ")?.rsplit_once(" ... ")?;
    let name = test.split(" - ").nth(1)?.to_owned();
    (result != "ignored").then_some(Example { name, has_passed: result == "ok" })
}
