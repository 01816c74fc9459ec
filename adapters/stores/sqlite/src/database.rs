//! Reads and writes Tenure's records in an SQLite file, on a thread that may block.

use std::{fmt, fs, path::PathBuf, sync::Arc, time::Duration};

use rusqlite::{Connection, OptionalExtension as _, Row};
use tenure_core::Waiting;
use tenure_dialects::record::{DialectError, Document, sqlite};
use tenure_store::{ErrorKind, Profile, StoreError};
use tenure_support::{
    admission::BackgroundLimit,
    blocking_pool::spawn_blocking,
    record::{Backend, Key, Listed, Stored, Version, Write},
    timeouts, without_fork,
};
use tokio::sync::Semaphore;

#[cfg(unix)]
use crate::private_copy::{self, Router};
use crate::{
    connection::{self, IfMissing},
    error::RequestError,
};

/// The most fence checks and reads that a renewal may find before it.
const MAX_BACKGROUND: usize = 3;

/// The database file.
///
/// Each request has its own connection. One that stayed open would go on using a file that was deleted
/// while other processes lock its replacement.
///
/// A `fork` waits for the connection to close. SQLite counts the process's file locks in memory, so a
/// child would inherit locks that nobody releases, and mutexes too.
#[derive(Debug)]
pub(crate) struct Database {
    pub(crate) path: PathBuf,
    /// Whether a read treats a missing file or table as empty.
    pub(crate) may_be_missing: bool,
    /// Admits one request at a time, so that the others wait in order and can be cancelled.
    gate: Arc<Semaphore>,
    background: BackgroundLimit,
    /// Windows needs none, because its locks belong to a handle.
    #[cfg(unix)]
    router: Option<Arc<Router>>,
}

/// A row of [`sqlite::READ`] or [`sqlite::LIST`].
struct RecordRow {
    id: String,
    version: String,
    document: String,
    age: Duration,
}

impl Database {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self {
            path,
            may_be_missing: false,
            gate: Arc::new(Semaphore::new(1)),
            background: BackgroundLimit::new(MAX_BACKGROUND),
            #[cfg(unix)]
            router: private_copy::is_declared().then(Arc::default),
        }
    }

    /// Creates the file and the table, unless they exist.
    pub(crate) async fn create(&self) -> Result<(), StoreError> {
        let create = |connection: &Connection| connection.execute_batch(sqlite::SCHEMA);
        self.run_with(IfMissing::Create, create).await
    }

    /// Runs `work` on a new connection to the existing file.
    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        self.run_with(IfMissing::Fail, work).await
    }

    /// Like `run`, but returns an empty result if the file or table is missing and that is allowed.
    async fn query<T: Default + Send + 'static>(
        &self,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        if self.may_be_missing && matches!(self.path.try_exists(), Ok(false)) {
            return Ok(T::default());
        }
        match self.run(work).await {
            Err(error) if self.may_be_missing && error.kind() == ErrorKind::NotInitialised => {
                Ok(T::default())
            }
            rows => rows,
        }
    }

    /// Waits for earlier requests, opens a connection, and runs `work` on it.
    async fn run_with<T: Send + 'static>(
        &self,
        if_missing: IfMissing,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        let permit = Arc::clone(&self.gate).acquire_owned().await.map_err(StoreError::not_sent)?;
        let path = self.path.clone();
        #[cfg(unix)]
        let router = self.router.clone();
        let outcome = spawn_blocking(move || -> Result<T, RequestError> {
            let _permit = permit;
            #[cfg(unix)]
            if let Some(router) = router {
                return router.run(&path, if_missing, work);
            }
            without_fork(|| Ok(connection::run(connection::open(&path, if_missing)?, work)?))
        });
        outcome.await.map_err(StoreError::unknown)?.map_err(|error| error.on(self))
    }

    fn stored(&self, row: &RecordRow) -> Result<Stored, StoreError> {
        let parsed = Document::read(row.document.as_bytes());
        let stored = parsed.and_then(|(record, writes)| {
            Some(Stored::new(record, Version::read(&row.version)?.with_writes(writes)))
        });
        let malformed = || StoreError::refused(format!("{self}: {}", DialectError::NoRecord));
        Ok(stored.ok_or_else(malformed)?.with_age(row.age).with_value_of(row.document.as_bytes()))
    }
}

impl Backend for Database {
    fn profile(&self) -> Profile {
        let mut profile = Profile::new(Waiting::Poll, Duration::from_millis(1));
        profile.can_wait_for_caller = true;
        profile
    }

    async fn read(&self, key: Key<'_>) -> Result<Option<Stored>, StoreError> {
        let id = key.id().to_string();
        let row = self.query(move |connection| {
            let uptime = uptime();
            connection.query_row(sqlite::READ, [id], |row| record_row(row, uptime)).optional()
        });
        row.await?.map(|row| self.stored(&row)).transpose()
    }

    async fn write(&self, write: Write<'_>) -> Result<Option<Version>, StoreError> {
        let id = write.key.id().to_string();
        let document = write.document().to_string();
        let expected = write.expected;
        let versions = self.run(move |connection| {
            let sql = if expected.is_some() { sqlite::REPLACE } else { sqlite::CREATE };
            let mut statement = connection.prepare(sql)?;
            let rows = match expected {
                Some(version) => statement.query((id, document, uptime(), version.as_str())),
                None => statement.query((id, document, uptime())),
            };
            // The commit, which can fail, comes only after the last row.
            rows?.mapped(|row| row.get::<_, String>(0)).collect::<Result<Vec<_>, _>>()
        });
        Ok(versions.await?.first().and_then(|version| Version::read(version)))
    }

    async fn list(&self, _: &[u8], cursor: Option<&str>) -> Result<Listed, StoreError> {
        let after = cursor.unwrap_or_default().to_owned();
        let rows = self.query(move |connection| {
            let uptime = uptime();
            let mut statement = connection.prepare(sqlite::LIST)?;
            statement.query_map([after], |row| record_row(row, uptime))?.collect()
        });
        let rows: Vec<RecordRow> = self.background(rows).await?;
        let mut listed = Listed::default();

        // Only a full page has a next one, which starts after its last row.
        listed.next = rows.get(sqlite::PAGE - 1).map(|last| last.id.clone());
        for row in &rows {
            listed.push_document(&row.id, row.document.as_bytes(), self.stored(row)?);
        }
        Ok(listed)
    }

    async fn background<T: Send>(
        &self,
        requests: impl Future<Output = Result<T, StoreError>> + Send,
    ) -> Result<T, StoreError> {
        let admitted = async {
            let _admitted = self.background.admit(self).await?;
            requests.await
        };
        timeouts::reply(self, admitted).await
    }
}

impl fmt::Display for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.to_string_lossy().escape_debug().fmt(f)
    }
}

/// `uptime` must be from before the row was read, so that the age is never too high.
fn record_row(row: &Row<'_>, uptime: Option<i64>) -> rusqlite::Result<RecordRow> {
    let elapsed: Option<i64> = row.get("elapsed")?;
    let written: Option<i64> = row.get("uptime")?;
    let age = sqlite::age(elapsed.unwrap_or(0), written.zip(uptime).map(Into::into));
    Ok(RecordRow {
        id: row.get("id")?,
        version: row.get("version")?,
        document: row.get("document")?,
        age,
    })
}

/// Returns the milliseconds since the machine started, on systems that publish them.
fn uptime() -> Option<i64> {
    let text = fs::read_to_string("/proc/uptime").ok()?;
    let seconds = Duration::try_from_secs_f64(text.split(' ').next()?.parse().ok()?).ok()?;
    seconds.as_millis().try_into().ok()
}
