//! Reads who holds a lock.

use tenure_store::{Grant, Inspection};

use crate::{
    failure::Failure,
    file_name::FileName,
    folder::Folder,
    lock_file::{LastGrant, LockFile},
    readers,
    record::Record,
};

/// The holders of a lock.
pub(crate) enum Holders {
    Writer(Grant),
    /// Empty if the lock is free.
    Readers(Vec<Grant>),
}

/// Reads the holders of a lock.
///
/// It probes each file by trying a shared lock, which fails if the file has an exclusive holder.
/// Otherwise the probe holds that lock for an instant, which acquirers do not mistake for a holder.
pub(crate) fn read(folder: &Folder, name: &FileName) -> Result<Holders, Failure> {
    let mut grants = Vec::new();
    let Some(file) = LockFile::open_to_read(folder, name)? else {
        return Ok(Holders::Readers(grants));
    };
    if let Some(writer) = grant(&file)? {
        return Ok(Holders::Writer(writer));
    }
    for entry in readers::entries(folder, name) {
        grants.extend(grant(&entry?)?);
    }
    grants.sort_by_key(|grant| grant.token);
    Ok(Holders::Readers(grants))
}

/// Describes the exclusive holder of `file`, if it has one.
fn grant(file: &LockFile) -> Result<Option<Grant>, Failure> {
    let last = file.last_grant_of_another();
    if !file.is_locked()? {
        return Ok(None);
    }
    // `flock(1)` writes nothing into the file.
    let LastGrant::Known(Record { token, holder: Some(holder) }) = last else {
        return Ok(Some(Grant::default()));
    };
    let mut grant = Grant::new(Some(token), None);
    grant.holder = Some(match file.age() {
        Some(age) => format!("{holder}, for {} s", age.as_secs()),
        None => holder.to_string(),
    });
    grant.info = holder.info;
    Ok(Some(grant))
}

impl From<Holders> for Inspection {
    fn from(holders: Holders) -> Self {
        match holders {
            Holders::Writer(Grant { token, remaining, holder, .. }) => {
                Self::Held { token, remaining, holder }
            }
            Holders::Readers(readers) if readers.is_empty() => Self::Free,
            Holders::Readers(readers) => Self::Shared { readers },
        }
    }
}
