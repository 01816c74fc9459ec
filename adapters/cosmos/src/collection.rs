use std::{
    fmt::{self, Display},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use tenure_azure::{
    Identity,
    storage::{self, Asked},
};
use tenure_dialects::record::{Answer, Exchange, Id, Operation, Service, Trouble, leader::Value};
use tenure_store::{ConnectError, StoreError};
use tokio::time::timeout;

use crate::account::Account;

/// How long whoever is no machine waits for an answer.
const PATIENCE: Duration = Duration::from_secs(10);

/// Where the records are.
#[derive(Debug)]
pub(crate) enum Collection {
    Cosmos { account: Account, database: String, container: String },
    Table { account: storage::Account, table: String },
}

/// What the service said, and what it means.
pub(crate) struct Heard {
    pub(crate) answer: Answer,
    pub(crate) headers: String,
    pub(crate) body: Bytes,
}

impl Collection {
    pub(crate) fn parse(
        url: &str,
        identity: Option<Arc<dyn Identity>>,
    ) -> Result<Self, ConnectError> {
        if url.trim_start().starts_with("azure-table") {
            let (account, table) = storage::Account::parse(storage::Service::Table, url, identity)?;
            return Ok(Self::Table { account, table });
        }
        let (account, [database, container]) = Account::parse(url, identity)?;
        Ok(Self::Cosmos { account, database, container })
    }

    /// Does something with a record, once.
    pub(crate) async fn ask(&self, id: Id<'_>, operation: Operation) -> Result<Answer, StoreError> {
        Ok(self.hear(id, operation, None).await?.answer)
    }

    /// The same, with what a leader shows, and all that the service said.
    pub(crate) async fn hear(
        &self,
        id: Id<'_>,
        operation: Operation,
        value: Option<Value<'_>>,
    ) -> Result<Heard, StoreError> {
        let service = match self {
            Self::Cosmos { .. } => Service::Cosmos,
            Self::Table { .. } => Service::AzureTable,
        };
        let exchange = Exchange { service, id, operation, value };
        let (method, path) = (exchange.method(), format!("{}{}", self.path(), exchange.path()));
        let (headers, body) = (exchange.headers().to_string(), exchange.body().to_string());
        let answer = match self {
            Self::Cosmos { account, .. } => account.ask(method, &path, &headers, body).await?,
            Self::Table { account, .. } => {
                let (path, headers, body) = (&path, &headers, body.into());
                account.ask(Asked { method, path, query: "", headers, body }).await?
            }
        };
        let meaning = exchange.read(answer.status, &answer.headers, &answer.body);
        Ok(Heard { answer: meaning, headers: answer.headers, body: answer.body })
    }

    pub(crate) fn scope(&self) -> String {
        match self {
            Self::Cosmos { .. } => format!("container {self}"),
            Self::Table { .. } => format!("table {self}"),
        }
    }

    pub(crate) fn path(&self) -> String {
        match self {
            Self::Cosmos { database, container, .. } => {
                format!("/dbs/{database}/colls/{container}")
            }
            Self::Table { table, .. } => format!("/{table}"),
        }
    }

    pub(crate) async fn patiently<T>(
        &self,
        asking: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let link = match self {
            Self::Cosmos { account, .. } => &account.link,
            Self::Table { account, .. } => &account.link,
        };
        timeout(PATIENCE, link.aside(asking)).await.unwrap_or_else(|_| {
            Err(StoreError::unknown(format!("{self}: no answer within {PATIENCE:?}")))
        })
    }

    pub(crate) fn trouble(&self, trouble: Trouble) -> StoreError {
        StoreError::new(trouble.failure(), format!("{self}: {trouble}"))
    }
}

impl Display for Collection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cosmos { account, database, container } => {
                write!(f, "{account}/{database}/{container}")
            }
            Self::Table { account, table } => write!(f, "{account}/{table}"),
        }
    }
}
