use std::{
    path::{self, Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use tenure_core::Detached;
use tenure_dialects::record::sqlite;
use tenure_store::{
    AdminFuture, ConnectError, LockName, Store, StoreAddress, TicketScope, Tickets, forward_store,
};
use tenure_support::record::RecordStore;

use crate::{database::Database, self_check::self_check};

/// A store that keeps each lock as a row of an SQLite database. Clones share one queue of requests.
///
/// It leaves the journal mode as it is. A request fails as `Overloaded` if the database stays
/// locked for 2 s. An error's code is SQLite's extended result code.
///
/// A lease can end up to 30 ms late on Linux, and up to a minute late elsewhere or after a reboot.
/// Each extension of a ticket can add as much. After a reboot, an expired lease can also count as
/// held for one more TTL.
#[derive(Clone, Debug)]
pub struct SqliteStore(Arc<RecordStore<Database>>, Arc<TicketScope>);

impl SqliteStore {
    /// Opens the database that `sqlite:///PATH` names. See [`open`](Self::open).
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if the URL is malformed, and the errors of [`open`](Self::open).
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        Self::open(file_of(url)?).await
    }

    /// Like [`connect`](Self::connect), but creates neither the file nor the table. While they are
    /// missing, every lock is free and none can be acquired.
    ///
    /// # Errors
    ///
    /// As for [`connect`](Self::connect).
    pub async fn connect_existing(url: &str) -> Result<Self, ConnectError> {
        Self::open_with(&file_of(url)?, false).await
    }

    /// Opens the database at `path`, and creates the file and Tenure's table if they do not exist.
    /// This and all other methods require a tokio runtime.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if the folder does not exist; [`ConnectError::Unsafe`] if it is on
    /// a network file system; [`ConnectError::Unreachable`] if the file cannot be opened or is not a
    /// database.
    pub async fn open(path: impl AsRef<Path>) -> Result<Self, ConnectError> {
        Self::open_with(path.as_ref(), true).await
    }

    async fn open_with(path: &Path, create: bool) -> Result<Self, ConnectError> {
        let path = path::absolute(path)
            .map_err(|error| ConnectError::Invalid(format!("invalid database path: {error}")))?;
        let mut database = Database::new(path);
        let guarantees = self_check(&database)?;
        if create {
            database.create().await.map_err(ConnectError::Unreachable)?;
        } else {
            database.may_be_missing = true;
        }
        let scope = format!("database {database}");
        let file = database.path.canonicalize().unwrap_or_else(|_| database.path.clone());
        let tickets = TicketScope {
            kind: "sqlite",
            database: file.to_string_lossy().into_owned(),
            namespace: String::new(),
            address: String::new(),
        };
        Ok(Self(Arc::new(RecordStore::new(database, guarantees, scope)), Arc::new(tickets)))
    }
}

fn file_of(url: &str) -> Result<PathBuf, ConnectError> {
    StoreAddress::parse(url)?.sqlite_file().ok_or_else(|| {
        ConnectError::Invalid("an SQLite address names a file: write sqlite:///PATH".into())
    })
}

impl Store for SqliteStore {
    forward_store! {
        profile: 0,
        guarantees: 0,
        scope: 0,
        execute: 0,
        inspect: 0,
        nodes: 0,
        fences: 0,
        leaders: 0,
        renewals: 0,
        pruner: 0,
        shared: 0,
        permits: 0,
        instance: 0,
        admin: 0,
        tickets: own,
        uses_background_thread: 0,
        is_closed: 0,
        lock_descriptor: 0,
    }

    fn tickets(&self) -> Option<&dyn Tickets> {
        Some(self)
    }
}

impl Tickets for SqliteStore {
    fn ticket_scope(&self) -> &TicketScope {
        &self.1
    }

    fn extend_grant<'a>(
        &'a self,
        lock: &'a LockName,
        grant: Detached,
        ttl: Duration,
    ) -> AdminFuture<'a, Option<Duration>> {
        Box::pin(self.0.extend(lock, grant, ttl))
    }
}

/// Creates the URL's database and Tenure's table, as connecting does.
///
/// # Errors
///
/// As for [`SqliteStore::connect`].
pub async fn init(url: &str) -> Result<(), ConnectError> {
    SqliteStore::connect(url).await.map(drop)
}

/// Returns the SQL that creates Tenure's table, unless it exists.
#[must_use]
pub fn schema() -> String {
    format!("{};\n", sqlite::SCHEMA)
}
