use std::sync::Arc;

use tenure_azure::Identity;
use tenure_core::{Leader, Token};
use tenure_store::{
    AdminFuture, Admitting, ConnectError, Fences, LeaderFuture, Leaders, LockName, Proclaiming,
};
use tenure_support::record;

use crate::{collection::Collection, self_check::self_check};

/// A store that keeps each lock as a record in Cosmos DB or Azure Table Storage. Clones share up to
/// four connections.
#[derive(Clone, Debug)]
pub struct RecordStore(Arc<record::RecordStore<Collection>>);

impl RecordStore {
    /// Connects, checks that the container or table exists, and checks the account's settings.
    ///
    /// The URL is `cosmos://:KEY@ACCOUNT/DATABASE/CONTAINER`,
    /// `azure-table://ACCOUNT:KEY@HOST/TABLE`, or `azure-table://ACCOUNT/TABLE?SIGNATURE` with a
    /// shared access signature that allows query, add and update. `cosmos+http` and
    /// `azure-table+http` select plain HTTP, for emulators. This and all other methods require a
    /// tokio runtime.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if the URL is malformed; [`ConnectError::Unreachable`] if the
    /// service does not respond in time, denies access, or has no such container or table (see
    /// [`init`](crate::init())); [`ConnectError::Unsafe`] if a Cosmos DB account has several write
    /// regions, or the container is not partitioned by `/id`.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        Self::open(url, None).await
    }

    /// Connects with Microsoft Entra tokens instead of a key.
    ///
    /// # Errors
    ///
    /// See [`connect`](Self::connect).
    pub async fn connect_as(url: &str, identity: Arc<dyn Identity>) -> Result<Self, ConnectError> {
        Self::open(url, Some(identity)).await
    }

    async fn open(url: &str, identity: Option<Arc<dyn Identity>>) -> Result<Self, ConnectError> {
        let collection = Collection::parse(url, identity)?;
        let guarantees = self_check(&collection).await?;
        let scope = collection.scope();
        Ok(Self(Arc::new(record::RecordStore::new(collection, guarantees, scope))))
    }

    pub(crate) fn collection(&self) -> &Collection {
        self.0.backend()
    }
}

tenure_support::delegate_record_store!(RecordStore);

impl Fences for RecordStore {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        self.0.install(resource, token)
    }

    fn reset_period<'a>(
        &'a self,
        lock: &'a LockName,
        expected: Token,
        new: Token,
    ) -> AdminFuture<'a, bool> {
        self.0.reset_period(lock, expected, new)
    }
}

impl Leaders for RecordStore {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        self.0.proclaim(lock, leader, value)
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        self.0.look(lock)
    }
}
