use std::{fs, path::Path};

use tenure_file::Medium;
use tenure_store::{ConnectError, Failover, Fairness, Fencing, Finding, Guarantees, Tenancy};

use crate::database::Database;

/// Checks the database's folder and its file system. It creates nothing.
pub(crate) fn self_check(database: &Database) -> Result<Guarantees, ConnectError> {
    // If the path is a symbolic link, check the folder of its target.
    let path = fs::canonicalize(&database.path).unwrap_or_else(|_| database.path.clone());
    let folder = path.parent().filter(|folder| folder.is_dir() && !path.is_dir());
    let folder = folder.ok_or_else(|| {
        ConnectError::Invalid(format!(
            "{database} is not a file in an existing folder: create the folder, or correct the \
             path (sqlite:///PATH is absolute; write sqlite:PATH for a relative one)"
        ))
    })?;
    let mut guarantees =
        Guarantees::new(Fencing::Durable, Tenancy::Term, Failover::Impossible, Fairness::None);
    if is_in_memory(database, folder)? {
        guarantees.fencing = Fencing::LostWithData;
        guarantees.findings.push(Finding::new(
            "the database is on a file system in memory, so tokens restart after a reboot: move it \
             to a disk",
        ));
    }
    Ok(guarantees)
}

/// Returns whether `folder` is on a file system in memory. Fails for a network file system.
fn is_in_memory(database: &Database, folder: &Path) -> Result<bool, ConnectError> {
    match Medium::of_folder(folder) {
        Ok(Medium::Network(name)) => Err(ConnectError::Unsafe(format!(
            "{database} is on {name}, where SQLite's locks are unreliable and the clients' clocks \
             differ: move it to a local disk, or use a server as the store"
        ))),
        Ok(medium) => Ok(medium == Medium::Memory),
        Err(error) => Err(ConnectError::Invalid(format!("cannot examine {database}: {error}"))),
    }
}
