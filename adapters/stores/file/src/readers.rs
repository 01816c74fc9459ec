//! Records who the readers of a lock are.
//!
//! A reader holds a shared `flock` on the lock file, and that alone excludes writers. But such a lock
//! cannot be observed without disturbing others, so each reader also locks an entry: a numbered file
//! with its record. An unlocked entry is free for the next reader.
//!
//! The *readers' guard* is another file, which a reader locks while it draws its token and takes an
//! entry. A pruner locks it to keep new readers out.

use tenure_store::LockName;

use crate::{
    failure::Failure, file_name::FileName, folder::Folder, lock_file::LockFile, record::Record,
};

/// Locks the first free entry and writes `record` to it. The caller must hold the readers' guard.
pub(crate) fn enter(
    folder: &Folder,
    name: &FileName,
    record: &Record,
    lock: &LockName,
) -> Result<LockFile, Failure> {
    let mut number = 0;
    loop {
        let entry = LockFile::open_named(folder, &name.reader(number))?;
        if entry.try_lock()? {
            if let Err(failure) = entry.write(record, lock) {
                let _ = entry.unlock();
                return Err(failure);
            }
            return Ok(entry);
        }
        number += 1;
    }
}

/// Returns all entries, locked or not.
pub(crate) fn entries(
    folder: &Folder,
    name: &FileName,
) -> impl Iterator<Item = Result<LockFile, Failure>> {
    (0..).map_while(|number| LockFile::open_named_to_read(folder, &name.reader(number)).transpose())
}

/// Returns whether the lock has a reader.
pub(crate) fn any(folder: &Folder, name: &FileName) -> Result<bool, Failure> {
    for entry in entries(folder, name) {
        if entry?.is_locked()? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether a writer has locked `file`. A pruner also locks it exclusively, to test for readers,
/// but only while it holds the readers' guard.
pub(crate) fn has_writer(
    folder: &Folder,
    name: &FileName,
    file: &LockFile,
) -> Result<bool, Failure> {
    if !file.is_locked()? {
        return Ok(false);
    }
    if let Some(guard) = LockFile::open_named_to_read(folder, &name.readers_guard())?
        && guard.is_locked()?
    {
        return Ok(false);
    }
    // A pruner may have finished in between.
    file.is_locked()
}

/// Returns whether the lock has had a reader since it was last pruned.
pub(crate) fn has_entries(folder: &Folder, name: &FileName) -> Result<bool, Failure> {
    Ok(entries(folder, name).next().transpose()?.is_some())
}

/// Removes the entries of a free lock, the last one first, so that an interruption leaves no gap.
pub(crate) fn remove_entries(folder: &Folder, name: &FileName) -> Result<(), Failure> {
    let count = entries(folder, name).try_fold(0, |count, entry| entry.map(|_| count + 1))?;
    (0..count).rev().try_for_each(|number| folder.remove(&name.reader(number)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::guard::Guard;

    #[test]
    fn pruner_is_not_mistaken_for_a_writer() {
        let temp = crate::test_folder::new();
        let folder = Folder::open(temp.path()).unwrap();
        let name = FileName::of(&LockName::new("a").unwrap());
        let [locked, file] = [(); 2].map(|()| LockFile::open(&folder, &name).unwrap());
        assert!(locked.try_lock().unwrap());
        assert!(has_writer(&folder, &name, &file).unwrap());

        let guard = Guard::lock(&folder, &name.readers_guard()).unwrap();
        assert!(!has_writer(&folder, &name, &file).unwrap());
        drop(guard);
        assert!(has_writer(&folder, &name, &file).unwrap());
    }
}
