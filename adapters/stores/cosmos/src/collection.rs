//! Reads and writes *records*, the versioned documents that hold locks, fences and leader values,
//! in a Cosmos DB container or an Azure table.

use std::{
    fmt::{self, Display},
    sync::Arc,
    time::Duration,
};

use tenure_azure::{
    Identity, service_error,
    storage::{self, ServiceRequest},
};
use tenure_dialects::record::{AGE_SLACK, Answer, DialectError, Exchange, Operation, Service};
use tenure_store::{ConnectError, StoreAddress, StoreError};
use tenure_support::{
    http::Response,
    record::{Backend, Key, Stored, Value, Version, Write},
};

use crate::account::Account;

/// The container or table that holds the records.
#[derive(Debug)]
pub(crate) enum Collection {
    Cosmos { account: Account, database: String, container: String },
    Table { account: storage::Account, table: String },
}

impl Collection {
    pub(crate) fn parse(
        url: &str,
        identity: Option<Arc<dyn Identity>>,
    ) -> Result<Self, ConnectError> {
        // The resolved URL only selects the service. Each account parses the original URL, in which
        // `password_file` has not been replaced.
        if StoreAddress::resolve("cosmos", url)?.expose().starts_with("azure-table") {
            let (account, table) = storage::Account::parse(storage::Service::Table, url, identity)?;
            return Ok(Self::Table { account, table });
        }
        let (account, [database, container]) = Account::parse(url, identity)?;
        Ok(Self::Cosmos { account, database, container })
    }

    /// Sends one operation. Returns its interpreted answer, which is never `Answer::Failed`, and
    /// the raw response.
    pub(crate) async fn send(
        &self,
        key: Key<'_>,
        operation: Operation,
        value: Option<Value<'_>>,
    ) -> Result<(Answer, Response), StoreError> {
        let service = match self {
            Self::Cosmos { .. } => Service::Cosmos,
            Self::Table { .. } => Service::AzureTable,
        };
        let exchange = Exchange { service, id: key.id(), operation, value };
        let method = exchange.method();
        let path = format!("{}{}", self.path(), exchange.path());
        let headers = exchange.headers().to_string();
        let body = exchange.body().to_string();
        let response = match self {
            Self::Cosmos { account, .. } => account.ask(method, &path, &headers, body).await?,
            Self::Table { account, .. } => {
                let request = ServiceRequest {
                    method,
                    path: &path,
                    query: "",
                    headers: &headers,
                    body: body.into(),
                };
                account.ask(request).await?
            }
        };

        let answer = exchange.read(response.status, &response.headers, &response.body);
        if let Answer::Failed(error @ DialectError::NoRecord) = answer {
            return Err(StoreError::refused(format!("{self}, record {}: {error}", key.id())));
        }
        if let Answer::Failed(error) = answer {
            return Err(self.error(error, &response));
        }
        Ok((answer, response))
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

    /// Returns the error for a response whose status the caller did not expect.
    pub(crate) fn unexpected(&self, response: &Response) -> StoreError {
        self.error(DialectError::of(response.status, &response.headers), response)
    }

    pub(crate) fn error(&self, error: DialectError, response: &Response) -> StoreError {
        service_error(self, response, error.failure(), &error)
    }
}

impl Backend for Collection {
    fn age_lag(&self) -> Duration {
        AGE_SLACK
    }

    async fn read(&self, key: Key<'_>) -> Result<Option<Stored>, StoreError> {
        let (answer, response) = self.send(key, Operation::Read, None).await?;
        match answer {
            Answer::Missing => Ok(None),
            Answer::Found(record, version, age) => {
                Ok(Some(Stored::new(record, version).with_age(age).with_value_of(&response.body)))
            }
            Answer::Written(_) | Answer::Changed | Answer::Failed(_) => {
                Err(self.error(DialectError::Nonsense, &response))
            }
        }
    }

    async fn write(&self, write: Write<'_>) -> Result<Option<Version>, StoreError> {
        let (answer, response) = self.send(write.key, write.operation(), write.value).await?;
        match answer {
            Answer::Written(version) => Ok(Some(version)),
            Answer::Changed => Ok(None),
            Answer::Found(..) | Answer::Missing | Answer::Failed(_) => {
                Err(self.error(DialectError::Nonsense, &response))
            }
        }
    }

    async fn background<T: Send>(
        &self,
        requests: impl Future<Output = Result<T, StoreError>> + Send,
    ) -> Result<T, StoreError> {
        let link = match self {
            Self::Cosmos { account, .. } => &account.link,
            Self::Table { account, .. } => &account.link,
        };
        link.client().background_with_timeout(requests).await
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
