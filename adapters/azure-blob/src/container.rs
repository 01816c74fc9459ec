use std::{
    fmt::{self, Display},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use tenure_azure::{
    Answer, Attempts, Identity,
    storage::{Account, Asked, Service},
};
use tenure_core::{Reply, RequestKind};
use tenure_dialects::azure_blob::{self, BlobName, Operation, Step, Trouble};
use tenure_store::{ConnectError, Finding, StoreError};
use tokio::time::timeout;

/// How long whoever is no machine waits for an answer.
const PATIENCE: Duration = Duration::from_secs(10);

/// A container, and the way to it. Shows no secret.
#[derive(Debug)]
pub(crate) struct Container {
    account: Account,
    name: String,
    attempts: Attempts,
}

impl Container {
    pub(crate) fn parse(
        url: &str,
        identity: Option<Arc<dyn Identity>>,
    ) -> Result<Self, ConnectError> {
        let (account, name) = Account::parse(Service::Blob, url, identity)?;
        Ok(Self { account, name, attempts: Attempts::default() })
    }

    /// Returns the warnings about the address.
    pub(crate) fn findings(&self) -> &[Finding] {
        self.account.findings()
    }

    /// Has a whole conversation about the blob of a lock.
    pub(crate) async fn converse(
        &self,
        lock: &[u8],
        request: RequestKind,
    ) -> Result<Reply, StoreError> {
        let blob = BlobName::of(lock);
        let attempt = self.attempts.begin(request);
        let (mut conversation, mut step) = azure_blob::start(request);
        loop {
            // Once it has the lease it goes on, so that the machine hears of what is to be given back.
            if let Step::Send(Operation::Create | Operation::Acquire { .. }) = step {
                attempt.goes_on()?;
            }
            match step {
                Step::Send(operation) => match self.ask(&blob, &operation, Bytes::new()).await {
                    Ok(answer) => step = conversation.next(read(&answer)),
                    Err(error) => {
                        return Err(StoreError::new(
                            conversation.interrupted(error.failure()),
                            error,
                        ));
                    }
                },
                Step::Done(outcome) => {
                    return outcome.map_err(|trouble| {
                        let failure = conversation.interrupted(trouble.failure());
                        StoreError::new(failure, format!("{self}: {trouble}"))
                    });
                }
            }
        }
    }

    pub(crate) async fn ask(
        &self,
        blob: &(impl Display + Sync),
        operation: &Operation,
        body: Bytes,
    ) -> Result<Answer, StoreError> {
        let path = format!("/{}/{blob}", self.name);
        let headers = operation.headers().to_string();
        let (method, query) = (operation.method(), operation.query());
        self.account.ask(Asked { method, path: &path, query, headers: &headers, body }).await
    }

    /// Asks about the container itself, and not for longer than a person waits.
    pub(crate) async fn ask_of_itself(
        &self,
        method: &str,
        query: &str,
    ) -> Result<Answer, StoreError> {
        let path = format!("/{}", self.name);
        let headers = &format!("x-ms-version: {}", azure_blob::VERSION);
        let asked = Asked { method, path: &path, query, headers, body: Bytes::new() };
        self.patiently(self.account.ask(asked)).await
    }

    pub(crate) async fn patiently<T>(
        &self,
        asking: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        timeout(PATIENCE, self.account.link.aside(asking)).await.unwrap_or_else(|_| {
            Err(StoreError::unknown(format!("{self}: no answer within {PATIENCE:?}")))
        })
    }

    pub(crate) fn trouble(&self, trouble: Trouble) -> StoreError {
        StoreError::new(trouble.failure(), format!("{self}: {trouble}"))
    }
}

/// An answer, as the dialect takes it.
pub(crate) fn read(answer: &Answer) -> azure_blob::Answer<'_> {
    azure_blob::Answer::new(answer.status, &answer.headers)
}

impl Display for Container {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.account, self.name)
    }
}
