//! Short-lived file locks that protect the store's own updates. They are not users' locks.

use std::fs::File;

use crate::{
    failure::{Failure, Operation, attempt},
    folder::{Folder, is_at_path},
    open_mode::OpenMode,
    platform,
};

/// A brief exclusive lock on an empty file, which keeps processes from changing other files at the
/// same time. Its holder may remove the file.
pub(crate) struct Guard(File);

impl Guard {
    /// Waits for the file `name`, and creates it if it is missing.
    pub(crate) fn lock(folder: &Folder, name: &str) -> Result<Self, Failure> {
        let path = folder.path_of(name);
        loop {
            let guard = Self::open(folder, name)?;
            attempt(Operation::Lock, &path, || platform::lock(&guard.0))?;
            // If the file was replaced during the wait, others lock the new file, so try again.
            if is_at_path(&path, &guard.0)? {
                return Ok(guard);
            }
        }
    }

    /// Like [`lock`](Self::lock), but returns `None` instead of waiting.
    pub(crate) fn try_lock(folder: &Folder, name: &str) -> Result<Option<Self>, Failure> {
        let guard = Self::open(folder, name)?;
        let locked = platform::try_lock(&guard.0).unwrap_or(false)
            && is_at_path(&folder.path_of(name), &guard.0)?;
        Ok(locked.then_some(guard))
    }

    fn open(folder: &Folder, name: &str) -> Result<Self, Failure> {
        folder.open_file(name, OpenMode::Create).map(Self)
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        // Closing is not enough: a process that was forked meanwhile has the descriptor too.
        let _ = platform::unlock(&self.0);
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn forked_process_does_not_keep_the_guard() {
        let temp = crate::test_folder::new();
        let folder = Folder::open(temp.path()).unwrap();
        let _inherited = Guard::lock(&folder, "guard").unwrap().0.try_clone().unwrap();
        File::open(temp.path().join("guard")).unwrap().try_lock().unwrap();
    }
}
