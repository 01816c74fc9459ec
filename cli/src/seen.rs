//! The highest token of each lock, kept from run to run to detect a store that has lost its data.
//! This is best effort: a file that cannot be read or written is ignored.
//!
//! Each lock has one file. To bound their number, the oldest are removed. A file is *cold* if its
//! name was used only once or long ago, and otherwise *warm*. Each kind has its own limit.

use std::{
    fs,
    io::{self, Write as _},
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use tenure::{LockName, Token};

use crate::{home, state, timestamp};

/// A file this old is cold. The first file of a name is dated back by this much, so that names that
/// are used only once do not displace those of regular jobs.
const COLD: Duration = Duration::from_secs(400 * 24 * 60 * 60);
/// How many cold files are kept, and how many others.
const MAX_COLD: usize = 200;
const MAX_WARM: usize = 2_000;
/// The most files that one run removes, so that a large backlog does not delay its job for long.
const MAX_REMOVALS: usize = 10_000;

/// The file of one lock.
#[derive(Debug)]
pub(crate) struct SeenToken {
    path: PathBuf,
}

impl SeenToken {
    /// Returns the file for the lock `name` in the store `identity`, which must hold no secret.
    pub(crate) fn of(identity: &str, name: &LockName) -> Option<Self> {
        let folder = state::folder()?.join("seen");
        let path = folder.join(state::digest(identity.as_bytes(), name.as_bytes()));
        home::foreign_owner(&folder).is_none().then_some(Self { path })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Reads the stored token.
    pub(crate) fn recall(&self) -> Option<Token> {
        fs::read_to_string(&self.path).ok()?.trim().parse().ok().and_then(Token::new)
    }

    /// Stores `token`, unless a higher one is stored.
    pub(crate) fn keep(&self, token: Token) {
        let kept = self.recall();
        if kept.is_none_or(|kept| token > kept) {
            let _best_effort = self.replace(token, kept.is_none());
        }
    }

    fn replace(&self, token: Token, is_first: bool) -> io::Result<()> {
        let folder = self.path.parent().unwrap_or_else(|| Path::new("/"));
        fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        let mut file = tempfile::NamedTempFile::new_in(folder)?;
        writeln!(file, "{token}")?;

        let cold_since = if is_first { timestamp::now().checked_sub(COLD) } else { None };
        if let Some(time) = cold_since {
            let _stays_warm = file.as_file().set_modified(time);
        }
        file.persist(&self.path)?;

        if let Some(time) = cold_since {
            remove_oldest(folder, time)?;
        }
        Ok(())
    }
}

/// Removes the oldest cold and warm files beyond their limits. Only files that are named by a
/// digest are considered.
fn remove_oldest(folder: &Path, cold_since: SystemTime) -> io::Result<()> {
    let mut files: Vec<_> = fs::read_dir(folder)?
        .filter_map(|entry| {
            let entry = entry.ok()?;
            let name = entry.file_name().into_string().ok()?;
            let is_digest = name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
            is_digest.then_some((entry.metadata().ok()?.modified().ok()?, name))
        })
        .collect();
    files.sort_unstable();
    let (cold, warm) = files.split_at(files.partition_point(|(time, _)| *time <= cold_since));
    let excess = cold.iter().rev().skip(MAX_COLD).chain(warm.iter().rev().skip(MAX_WARM));
    for (_, name) in excess.take(MAX_REMOVALS) {
        // Another run may have removed it.
        let _gone = fs::remove_file(folder.join(name));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_are_used_once_displace_only_each_other() {
        let folder = tempfile::tempdir().unwrap();
        let file = |n: usize| SeenToken { path: folder.path().join(format!("{n:064x}")) };
        let count = || fs::read_dir(folder.path()).unwrap().count();
        let [one, two] = [1, 2].map(|n| Token::new(n).unwrap());
        fs::write(folder.path().join("other.token"), "1").unwrap();

        // File 0 is used twice, so it is warm, and survives many names that are used once.
        file(0).keep(one);
        file(0).keep(two);
        for n in 1..=2 * MAX_COLD {
            file(n).keep(one);
        }
        assert_eq!(count(), MAX_COLD + 2);
        assert_eq!([0, 1, 2 * MAX_COLD].map(|n| file(n).recall()), [Some(two), None, Some(one)]);

        // An earlier release writes files without dating them back.
        for n in 0..MAX_WARM + 50 {
            fs::write(file(1_000 + n).path, "1\n").unwrap();
        }
        file(999).keep(one);
        assert_eq!(count(), MAX_COLD + MAX_WARM + 1);
        assert!(folder.path().join("other.token").exists());
    }
}
