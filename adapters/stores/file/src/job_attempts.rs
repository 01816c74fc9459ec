//! Keeps the last attempt of a scheduled job in a file beside its lock file.

use std::{
    io::{Read as _, Write as _},
    sync::{Arc, PoisonError},
};

use tenure_store::{AdminFuture, FenceError, JobAttempt, JobAttempts, LockName, StoreError};

use crate::{
    failure::{Operation, attempt},
    fence::FileFence,
    file_name::FileName,
    open_mode::OpenMode,
    operations::Inner,
    record::Record,
    store::FileStore,
};

impl JobAttempts for FileStore {
    fn write<'a>(&'a self, lock: &'a LockName, attempt: &'a JobAttempt) -> AdminFuture<'a, ()> {
        let inner = Arc::clone(&self.inner);
        let name = FileName::of(lock).attempt();
        let attempt = attempt.clone();
        Box::pin(self.workers.others.run(move || write(&inner, name, &attempt)))
    }

    fn read<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, Option<JobAttempt>> {
        let inner = Arc::clone(&self.inner);
        let name = FileName::of(lock).attempt();
        Box::pin(self.workers.others.run(move || read(&inner, &name)))
    }
}

fn write(inner: &Inner, name: String, new: &JobAttempt) -> Result<(), StoreError> {
    // The fence admits an equal token, so a start that hangs could otherwise land after its end.
    let _turn = inner.attempt_write.lock().unwrap_or_else(PoisonError::into_inner);
    let has_ended = |stored: JobAttempt| stored.token == new.token && stored.ended.is_some();
    if read(inner, &name).ok().flatten().is_some_and(has_ended) {
        return Ok(());
    }

    let line = format!("{} {}\n", new.token, new.encode());
    let fence = FileFence::in_folder(inner.folder.clone(), name);
    match fence.write(new.token, |file| file.write_all(line.as_bytes())) {
        Err(FenceError::Store(error)) => Err(error),
        // A stale token leaves the later attempt as it is.
        Ok(()) | Err(_) => Ok(()),
    }
}

fn read(inner: &Inner, name: &str) -> Result<Option<JobAttempt>, StoreError> {
    let Some(folder) = inner.open_to_read()? else { return Ok(None) };
    let Some(file) = folder.open_existing(name, OpenMode::Read)? else { return Ok(None) };

    let mut stored = Vec::new();
    let mut start = file.take(Record::MAX_LEN as u64);
    attempt(Operation::Read, &folder.path_of(name), || start.read_to_end(&mut stored))?;
    Ok(JobAttempt::decode_with_token(&stored))
}
