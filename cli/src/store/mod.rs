//! The store that a person named.

mod address;
#[cfg_attr(not(feature = "servers"), path = "no_clients.rs")]
mod clients;

use std::{
    ffi::OsStr,
    os::{fd::OwnedFd, unix::ffi::OsStrExt as _},
    sync::Arc,
};

use tenure::{ConnectError, LockName, Store, file::FileStore};

pub(crate) use self::address::{Address, VARIABLE, WITHHELD};
use crate::{exit::Failure, secrets};

impl Address {
    /// Connects, and has the store check itself.
    pub(crate) async fn open(&self) -> Result<Opened, Failure> {
        match self {
            Self::File(folder) => FileStore::open(folder).map(Arc::new).map(Opened::File),
            Self::Server { kind, url } => kind.connect(url.expose()).await.map(Opened::Server),
        }
        .map_err(failure)
    }

    /// Creates what a database needs to be a store.
    pub(crate) async fn init(&self) -> Result<(), Failure> {
        match self {
            Self::File(_) => Err(Failure::usage("a file store needs no tables")),
            Self::Server { kind, url } => kind.init(url.expose()).await.map_err(failure),
        }
    }
}

/// What keeps a store from being used.
fn failure(error: ConnectError) -> Failure {
    match error {
        ConnectError::Unreachable(_) | ConnectError::Unsafe(_) => Failure::unavailable(error),
        ConnectError::Invalid(_) | _ => Failure::usage(error),
    }
}

/// A store that was reached.
pub(crate) enum Opened {
    File(Arc<FileStore>),
    Server(Arc<dyn Store>),
}

impl Opened {
    pub(crate) fn store(&self) -> Arc<dyn Store> {
        match self {
            Self::File(store) => Arc::clone(store) as _,
            Self::Server(store) => Arc::clone(store),
        }
    }

    /// The descriptor that holds `name` on this machine, where there is one: whoever keeps it open
    /// keeps the lock.
    pub(crate) fn descriptor(&self, name: &LockName) -> Result<Option<OwnedFd>, Failure> {
        match self {
            Self::File(store) => store.descriptor(name).map(Some).ok_or_else(|| {
                Failure::system("the lock's file cannot be handed on: too many open files?")
            }),
            Self::Server(_) => Ok(None),
        }
    }
}

/// The lock that a person named.
pub(crate) fn lock_name(name: &OsStr) -> Result<LockName, Failure> {
    secrets::check_name(name)?;
    LockName::new(name.as_bytes()).map_err(Failure::usage)
}
