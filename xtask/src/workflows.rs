//! Tests of `.github/workflows` that actionlint does not make.

use std::{collections::BTreeSet, fs};

use crate::shell::root;

#[test]
fn every_job_installs_the_same_exact_rust() {
    let mut versions = BTreeSet::new();
    for entry in fs::read_dir(root().join(".github/workflows")).unwrap() {
        let path = entry.unwrap().path();
        let text = fs::read_to_string(&path).unwrap();
        let jobs = text.matches("runs-on:").count();
        let pins = text.matches(r#"rustup default "$RUST_VERSION""#).count();
        assert_eq!(pins, jobs, "a job in {} does not pin Rust", path.display());

        let version = text.lines().find_map(|line| line.strip_prefix("  RUST_VERSION: ")).unwrap();
        assert_eq!(version.split('.').count(), 3, "{version} is not an exact version");
        versions.insert(version.to_owned());
    }
    assert_eq!(versions.len(), 1, "{versions:?}");
}
