//! Removes the files of free locks.
//!
//! The *floor* is a folder-wide minimum for new tokens: every grant is above it. It is raised
//! durably to the highest token of any free lock before a file is removed.
//!
//! A lock's files are removed under a *shared* lock on its lock file. That excludes writers, but a
//! writer that arrives waits briefly instead of reporting the lock as busy. The readers' guard, a
//! file that each new reader locks, excludes new readers. The lock file is removed last, so no new
//! holder can exist while the other files are being removed.

use std::sync::Arc;

use tenure_core::Token;
use tenure_store::{Pruner, Pruning};

use crate::{
    counter,
    failure::Failure,
    file_name::FileName,
    folder::Folder,
    guard::Guard,
    lock_file::{LastGrant, LockFile},
    open_mode::OpenMode,
    readers,
    store::FileStore,
};

/// Locked by the running pruner, so that two of them cannot lower each other's floor.
const GUARD: &str = "tokens.floor.guard";

/// A lock with a higher token is kept: as the floor, it would use up the tokens of every name.
const MAX_FLOOR: u64 = Token::MAX.get() / 2;

impl Pruner for FileStore {
    fn prune(&self) -> Pruning<'_> {
        let inner = Arc::clone(&self.inner);
        Box::pin(
            async move { Ok(self.workers.others.run(move || prune(&inner.open_folder()?)).await?) },
        )
    }
}

/// Prunes the folder, and returns how many locks were removed. It reads the folder twice and
/// remembers no names, so its memory does not grow with the folder.
fn prune(folder: &Folder) -> Result<u64, Failure> {
    let _guard = Guard::lock(folder, GUARD)?;

    // First pass: raise the floor to the highest token of any free lock.
    let old_floor = counter::floor(folder)?;
    let mut floor = old_floor;
    for_each_free_lock(folder, old_floor, |_, _, token| {
        floor = floor.max(Some(token));
        Ok(())
    })?;
    let Some(floor) = floor else { return Ok(0) };
    // Write the floor even if it is unchanged: an earlier pruner may have failed before its floor
    // was durable.
    counter::set_floor(folder, floor)?;

    // Second pass: remove the files.
    let mut removed = 0;
    for_each_free_lock(folder, old_floor, |name, file, token| {
        // A lock whose token is above the floor was granted since the first pass, so it stays.
        if token <= floor && remove_unless_shared(folder, name, file, floor)? {
            removed += 1;
        }
        Ok(())
    })?;
    Ok(removed)
}

/// Calls `visit` with each free lock and its last token, while no writer can acquire that lock.
fn for_each_free_lock(
    folder: &Folder,
    floor: Option<Token>,
    mut visit: impl FnMut(&FileName, &LockFile, Token) -> Result<(), Failure>,
) -> Result<(), Failure> {
    for file_name in folder.file_names()? {
        let Some(name) = FileName::of_lock_file(&file_name?) else { continue };
        let Some(file) = unless_damaged(LockFile::open_to_read(folder, &name))? else { continue };
        if !file.try_lock_shared()? {
            continue;
        }
        let visited = match unless_damaged(last_token(folder, &name, &file, floor)) {
            Ok(Some(token)) => visit(&name, &file, token),
            Ok(None) => Ok(()),
            Err(failure) => Err(failure),
        };
        let unlocked = file.unlock();
        visited.and(unlocked)?;
    }
    Ok(())
}

/// Returns the lock's last token, or `None` if its files must stay: they are another program's, or
/// they contradict each other and are the evidence for a repair.
fn last_token(
    folder: &Folder,
    name: &FileName,
    file: &LockFile,
    floor: Option<Token>,
) -> Result<Option<Token>, Failure> {
    if !file.is_in_force()? {
        return Ok(None);
    }
    let token = match (counter::current(folder, name)?, file.last_grant()?) {
        (Some(counter), LastGrant::Never) => Some(counter),
        (Some(counter), LastGrant::Known(last)) => (last.token <= counter).then_some(counter),
        // An earlier pruner was interrupted after it had removed the counter.
        (None, LastGrant::Known(last)) => {
            floor.is_some_and(|floor| last.token <= floor).then_some(last.token)
        }
        (None, LastGrant::Never) | (_, LastGrant::Unreadable) => None,
    };
    Ok(token.filter(|token| token.get() <= MAX_FLOOR))
}

/// Skips a lock whose files need a person's attention, so that it does not stop the whole run.
fn unless_damaged<T>(result: Result<Option<T>, Failure>) -> Result<Option<T>, Failure> {
    result.or_else(|failure| if failure.is_permanent() { Ok(None) } else { Err(failure) })
}

/// Removes the files of a lock that has no writer, unless it has readers.
fn remove_unless_shared(
    folder: &Folder,
    name: &FileName,
    file: &LockFile,
    floor: Token,
) -> Result<bool, Failure> {
    let guard_name = name.readers_guard();
    let Some(_guard) = Guard::try_lock(folder, &guard_name)? else { return Ok(false) };
    // Only the lock file knows of a reader whose descriptor another process has inherited. A reader
    // may also have come and gone since the counter was read. The lock is made shared again at once,
    // because an exclusive one without the guard is a writer's.
    let is_free = (!readers::has_entries(folder, name)? || file.is_only_sharer()?)
        && counter::current(folder, name)?.is_none_or(|current| current <= floor);
    let removed = is_free && remove(folder, name)?;
    folder.remove(&guard_name)?;
    Ok(removed)
}

/// Removes a free lock's files, unless a deposed leader is still writing its value.
fn remove(folder: &Folder, name: &FileName) -> Result<bool, Failure> {
    let leader = name.leader();
    let leader_guard = format!("{leader}.fence.guard");
    if folder.open_existing(&leader_guard, OpenMode::Update)?.is_some() {
        let Some(_guard) = Guard::try_lock(folder, &leader_guard)? else { return Ok(false) };
        for file in [format!("{leader}.fence"), leader, leader_guard] {
            folder.remove(&file)?;
        }
    }
    readers::remove_entries(folder, name)?;
    for file in [name.next_counter(), name.counter(), name.lock()] {
        folder.remove(&file)?;
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::{
        cause::Cause,
        failure::{Operation, fault},
    };

    #[test]
    fn no_exclusive_lock_outlasts_the_readers_guard() {
        let temp = crate::test_folder::new();
        for (file, text) in [("a.lock", ""), ("a.token", "7\n"), ("a~reader-0", "")] {
            fs::write(temp.path().join(file), text).unwrap();
        }
        let folder = Folder::open(temp.path()).unwrap();
        let name = FileName::of_lock_file("a.lock").unwrap();
        let [file, other] = [(); 2].map(|()| LockFile::open(&folder, &name).unwrap());
        assert!(file.try_lock_shared().unwrap());
        assert!(!remove_unless_shared(&folder, &name, &file, Token::MIN).unwrap());
        assert!(!other.is_locked().unwrap());
    }

    #[test]
    fn nothing_is_removed_before_the_floor_is_durable() {
        let temp = crate::test_folder::new();
        fs::write(temp.path().join("a.lock"), "").unwrap();
        fs::write(temp.path().join("a.token"), "7\n").unwrap();
        let folder = Folder::open(temp.path()).unwrap();
        // The last step fails twice: after the first time, the floor is visible but not durable.
        for step in [
            Operation::Write,
            Operation::Sync,
            Operation::Replace,
            Operation::SyncFolder,
            Operation::SyncFolder,
        ] {
            fault::inject(step, Cause::DiskFailure);
            prune(&folder).unwrap_err();
            assert!(temp.path().join("a.token").exists(), "{step:?}");
        }
        assert_eq!(prune(&folder).unwrap(), 1);
    }
}
