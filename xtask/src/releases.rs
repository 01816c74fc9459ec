//! The released commits, whose stored data must keep opening.

use anyhow::{Context as _, Result};
use tempfile::TempDir;

use crate::shell::{command, run};

/// The commit of each release, oldest first. `docs/development/releasing.md` has their versions.
pub(crate) const ALL: [&str; 7] =
    ["09fa933", "026fe1e", "3676d796", "032ec2e2", "9b7d45d2", "73117fb5", "d324e647"];

/// The last release. Programs that follow its docs must keep working.
pub(crate) const LAST: &str = ALL[ALL.len() - 1];

/// Unpacks a commit into a temporary folder. That is outside the checkout, where cargo does not take
/// it for a part of this workspace.
pub(crate) fn unpack(commit: &str) -> Result<TempDir> {
    let source = tempfile::tempdir()?;
    let archive = source.path().join("source.tar");
    run(command("git").args(["archive", commit, "--output"]).arg(&archive))
        .with_context(|| format!("this needs a clone whose history contains {commit}"))?;
    // `-m` gives the files the current time, since cargo decides by file times what to rebuild.
    run(command("tar").arg("-xmf").arg(&archive).current_dir(source.path()))?;
    Ok(source)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::ALL;
    use crate::shell::root;

    #[test]
    fn the_manual_lists_the_same_releases() {
        let page = fs::read_to_string(root().join("docs/development/releasing.md")).unwrap();
        let rows = page.lines().skip_while(|line| !line.starts_with("| Commit |")).skip(2);
        let commits: Vec<_> =
            rows.map_while(|row| row.strip_prefix("| `")?.split('`').next()).collect();
        assert_eq!(commits, ALL);
    }
}
