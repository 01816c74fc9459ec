//! Opens a store: checks its folder, and determines its guarantees.

use std::{
    path::Path,
    sync::{Arc, Mutex},
};

use tenure_store::{
    ConnectError, Failover, Fairness, Fencing, Finding, Guarantees, Sharing, Tenancy,
};

use crate::{
    failure::{Operation, attempt},
    folder::{Folder, absolute},
    medium::Medium,
    monitor::Monitor,
    operations::{Inner, Mode},
    platform, read_only,
    seen::SeenTokens,
    store::FileStore,
};

impl FileStore {
    /// Opens the store in `folder`, and creates the folder for this user alone (mode 0700 on Unix)
    /// if it is missing. Blocks briefly on disk I/O.
    ///
    /// # Errors
    ///
    /// [`ConnectError`] if the folder cannot be created or opened, is a symbolic link, belongs to
    /// another user, is writable by others, or is on a network file system.
    pub fn open(folder: impl AsRef<Path>) -> Result<Self, ConnectError> {
        Self::builder().open(folder)
    }

    /// Returns a builder with the defaults of [`open`](Self::open).
    pub const fn builder() -> FileStoreBuilder {
        FileStoreBuilder { allow_network: false, read_only: false }
    }
}

/// Options for opening a [`FileStore`].
#[derive(Clone, Copy, Debug)]
#[must_use = "does nothing until `open`"]
pub struct FileStoreBuilder {
    allow_network: bool,
    read_only: bool,
}

impl FileStoreBuilder {
    /// Allows a network file system, which lowers the guarantees. Use it only if locks are known to
    /// work between all clients and to survive a restart of the server. The default is `false`.
    pub const fn allow_network(mut self, allow: bool) -> Self {
        self.allow_network = allow;
        self
    }

    /// Opens the store only to ask who holds its locks. It then writes nothing, refuses to grant a
    /// lock, and treats a missing folder as empty. The default is `false`.
    ///
    /// On Unix, root may ask about any user's folder, and follows only its own symbolic links to it.
    pub const fn read_only(mut self, read_only: bool) -> Self {
        self.read_only = read_only;
        self
    }

    /// Opens the store in `folder` with these options.
    ///
    /// # Errors
    ///
    /// See [`FileStore::open`].
    pub fn open(self, folder: impl AsRef<Path>) -> Result<FileStore, ConnectError> {
        let given = folder.as_ref();
        let path = absolute(given)
            .map_err(|_| ConnectError::Invalid("the file store needs a folder's path".into()))?;
        let folder = if self.read_only {
            read_only::open(&path)?
        } else {
            Folder::create(&path)?;
            Some(Folder::open_fit(&path)?)
        };

        // A read-only store's folder may not exist yet, so examine its nearest existing ancestor.
        let existing = path.ancestors().find(|path| path.exists()).unwrap_or(&path);
        let medium = match folder {
            Some(folder) => folder.medium()?,
            None => attempt(Operation::Stat, existing, || Medium::of_folder(existing))?,
        };
        let guarantees = self.guarantees(&path, medium)?;

        let host = platform::host_name();
        let mut resolved = attempt(Operation::Stat, existing, || existing.canonicalize())?;
        resolved.extend(path.iter().skip(existing.iter().count()));
        let scope = format!("folder {} on {host}", resolved.display());

        let holdings = Arc::default();
        let monitor = Monitor::new(path.clone(), Arc::clone(&holdings));
        let seen = SeenTokens::default();
        let read_only = self.read_only;
        let inner = Inner {
            folder: path,
            read_only,
            host,
            scope,
            guarantees,
            holdings,
            monitor,
            seen,
            attempt_write: Mutex::default(),
        };
        Ok(FileStore { inner: Arc::new(inner), workers: Arc::default(), mode: Mode::Exclusive })
    }

    fn guarantees(self, path: &Path, medium: Medium) -> Result<Guarantees, ConnectError> {
        let path = path.display();
        let mut guarantees = Guarantees::new(
            Fencing::Durable,
            Tenancy::Session,
            Failover::Impossible,
            Fairness::None,
        )
        .with_sharing(Sharing::Turnstile);
        match medium {
            Medium::Local => {}
            Medium::Memory => {
                guarantees.fencing = Fencing::LostWithData;
                guarantees.findings.push(Finding::new(format!(
                    "{path} is in memory: its token counters end with the next boot; \
                     use a folder on a disk if tokens must go on rising"
                )));
            }
            Medium::Network(kind) if self.allow_network => {
                guarantees.failover = Failover::MayLose;
                guarantees.findings.push(Finding::new(format!(
                    "{path} is on {kind}: a server that restarts may forget a lock that is held; \
                     use a folder on a local disk, or a store made for many machines"
                )));
            }
            Medium::Network(kind) => {
                return Err(ConnectError::Unsafe(format!(
                    "{path} is on {kind}, where locks may be kept to one machine or forgotten; use a \
                     folder on a local disk, or a store made for many machines"
                )));
            }
        }
        Ok(guarantees)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{cause::Cause, failure::fault};

    #[test]
    fn a_folder_that_cannot_be_made_is_unreachable() {
        let parent = crate::test_folder::new();
        fault::inject(Operation::Create, Cause::ReadOnly);
        let error = FileStore::open(parent.path().join("locks")).unwrap_err();
        assert!(matches!(error, ConnectError::Unreachable(_)), "{error:?}");
        assert!(error.to_string().contains("read-only"), "{error}");
    }

    #[test]
    fn a_network_file_system_must_be_allowed() {
        let path = Path::new("/srv/locks");
        let refused = FileStore::builder().guarantees(path, Medium::Network("NFS")).unwrap_err();
        assert!(matches!(refused, ConnectError::Unsafe(_)));
        assert!(refused.to_string().contains("/srv/locks is on NFS"), "{refused}");

        let allowed = FileStore::builder().allow_network(true);
        let guarantees = allowed.guarantees(path, Medium::Network("NFS")).unwrap();
        assert_eq!(guarantees.failover, Failover::MayLose);
        assert_eq!(guarantees.findings.len(), 1);
    }

    #[test]
    fn counters_in_memory_are_not_reported_as_durable() {
        let path = Path::new("/dev/shm/locks");
        let builder = FileStore::builder();
        let on_disk = builder.guarantees(path, Medium::Local).unwrap();
        assert_eq!((on_disk.fencing, on_disk.tenancy), (Fencing::Durable, Tenancy::Session));
        assert_eq!(on_disk.findings, []);
        let in_memory = builder.guarantees(path, Medium::Memory).unwrap();
        assert_eq!(in_memory.fencing, Fencing::LostWithData);
        assert_eq!(in_memory.findings.len(), 1);
    }
}
