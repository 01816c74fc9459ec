//! Operators' requests: recording the holder, a lock's status, and listing.

use std::{collections::BTreeSet, future, sync::Arc};

use tenure_core::{Nonce, Token};
use tenure_store::{
    Admin, AdminFuture, BreakOutcome, HolderInfo, Inspection, JobAttempts, LockName, LockStatus,
    Page, StoreError,
};

use crate::{
    failure::Failure,
    file_name::FileName,
    folder::Folder,
    holdings::Key,
    lock_file::LockFile,
    status::{self, Holders},
    store::FileStore,
};

/// How many lock files one page covers. Every page reads the folder's names, because a position in a
/// folder does not stay valid on all file systems.
const PAGE: usize = 10_000;

impl Admin for FileStore {
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        nonce: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        let inner = Arc::clone(&self.inner);
        let key = Key { lock: lock.clone(), nonce };
        let holder = inner.holder(Some(info.clone()));
        Box::pin(self.workers.others.run(move || {
            if let Some(holding) = inner.holdings.get(&key)
                && holding.token == token
            {
                holding.describe(&key.lock, holder)?;
            }
            Ok(())
        }))
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        let inner = Arc::clone(&self.inner);
        let lock = lock.clone();
        Box::pin(self.workers.others.run(move || {
            let holders = inner.holders(&lock)?;
            Ok(lock_status(lock, holders))
        }))
    }

    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        let inner = Arc::clone(&self.inner);
        let prefix = prefix.to_vec();
        let after = cursor.unwrap_or_default().to_vec();
        Box::pin(self.workers.others.run(move || match inner.open_to_read()? {
            Some(folder) => Ok(page(&folder, &prefix, &after, PAGE)?),
            None => Ok(Page::new(Vec::new(), None)),
        }))
    }

    fn break_lock<'a>(&'a self, _: &'a LockName, _: Token) -> AdminFuture<'a, BreakOutcome> {
        Box::pin(future::ready(Err(StoreError::unsupported(
            "a file lock cannot be broken, because it lasts while a process has the file open: end \
             the process that `tenure status` names, and do not delete the file",
        ))))
    }

    fn job_attempts(&self) -> Option<&dyn JobAttempts> {
        Some(self)
    }
}

/// Returns the held locks among the first `size` lock files whose stems sort after `after`. A stem
/// is a file's name without its suffix.
fn page(folder: &Folder, prefix: &[u8], after: &[u8], size: usize) -> Result<Page, Failure> {
    let mut names = BTreeSet::new();
    let mut has_more = false;
    for file_name in folder.file_names()? {
        let Some(name) = FileName::of_lock_file(&file_name?) else { continue };
        let stem = name.stem().as_bytes();
        // A stem with `~` is hashed, so only the file's content shows whether it matches.
        if stem > after && (stem.starts_with(prefix) || stem.contains(&b'~')) {
            names.insert(name);
        }
        if names.len() > size {
            names.pop_last();
            has_more = true;
        }
    }

    let mut locks = Vec::new();
    for name in &names {
        match held(folder, name) {
            Ok(lock) => locks.extend(lock.filter(|lock| lock.name.as_bytes().starts_with(prefix))),
            // Something else has a lock file's name, such as a folder.
            Err(failure) if failure.is_permanent() => {}
            Err(failure) => return Err(failure),
        }
    }

    let next = if has_more { names.last().map(|name| name.stem().into()) } else { None };
    Ok(Page::new(locks, next))
}

/// Returns the lock's status if it is held. A lock whose file does not record its name, such as one
/// of `flock(1)`, is named after the file.
fn held(folder: &Folder, name: &FileName) -> Result<Option<LockStatus>, Failure> {
    let holders = status::read(folder, name)?;
    if matches!(&holders, Holders::Readers(readers) if readers.is_empty()) {
        return Ok(None);
    }
    let recorded = LockFile::open_to_read(folder, name)?.and_then(|file| file.recorded_name(name));
    Ok(recorded.or_else(|| LockName::new(name.stem()).ok()).map(|lock| lock_status(lock, holders)))
}

fn lock_status(name: LockName, holders: Holders) -> LockStatus {
    match holders {
        Holders::Writer(grant) => {
            let mut status = LockStatus::new(name, Inspection::Free);
            status.grants.push(grant);
            status
        }
        readers @ Holders::Readers(_) => LockStatus::new(name, readers.into()),
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use super::*;

    #[test]
    fn pages_cover_every_held_lock_once() {
        let temp = crate::test_folder::new();
        let create = |name: &str| File::create(temp.path().join(name)).unwrap();
        let held = ["a1", "a2", "a4", "a5", "a6", "b"].map(|name| create(&format!("{name}.lock")));
        for file in &held {
            file.lock().unwrap();
        }
        create("a3.lock");
        fs::create_dir(temp.path().join("a7.lock")).unwrap();

        let folder = Folder::open(temp.path()).unwrap();
        let mut pages = Vec::new();
        let mut after = Some(Vec::new());
        while let Some(cursor) = after {
            // A page covers three files. `a3` is free and `a7` is a folder, so neither is listed.
            let page = page(&folder, b"a", &cursor, 3).unwrap();
            pages.push(page.locks.iter().map(|lock| lock.name.to_string()).collect::<String>());
            after = page.next;
        }
        assert_eq!(pages, ["a1a2", "a4a5a6", ""]);
    }
}
