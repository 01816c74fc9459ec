//! Sends the requests of the Blob Storage *dialect*, the code in `tenure-dialects` that chooses
//! each HTTP operation and interprets its response, but does no I/O.

use std::{
    fmt::{self, Display},
    sync::Arc,
};

use bytes::Bytes;
use tenure_azure::{
    Identity, service_error,
    storage::{Account, Service, ServiceRequest},
};
use tenure_core::{Reply, RequestKind};
use tenure_dialects::azure_blob::{self, BlobName, DialectError, Operation, Step};
use tenure_store::{Call, ConnectError, ErrorKind, Finding, StoreError};
use tenure_support::{Attempts, admission::AcquireLimit, http::Response};

/// Acquires leave one of the four connections to renewals and releases.
const MAX_ACQUIRES: usize = 3;

/// A container and the connections to it. It never prints a secret.
#[derive(Debug)]
pub(crate) struct Container {
    account: Account,
    name: String,
    /// The acquires in progress, so that a release can stop its own acquire between two operations.
    attempts: Attempts,
    acquires: AcquireLimit,
}

impl Container {
    pub(crate) fn parse(
        url: &str,
        identity: Option<Arc<dyn Identity>>,
    ) -> Result<Self, ConnectError> {
        let (account, name) = Account::parse(Service::Blob, url, identity)?;
        let acquires = AcquireLimit::new(MAX_ACQUIRES);
        Ok(Self { account, name, attempts: Attempts::default(), acquires })
    }

    /// Returns the warnings about the address.
    pub(crate) fn findings(&self) -> &[Finding] {
        self.account.findings()
    }

    /// Executes a state machine's request when it is its turn.
    pub(crate) async fn execute(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let _admitted = self.acquires.admit(&call, self).await?;
        self.run(call.lock.as_bytes(), call.request).await
    }

    /// Executes a lock request, which may take several operations.
    pub(crate) async fn run(&self, lock: &[u8], request: RequestKind) -> Result<Reply, StoreError> {
        let blob = BlobName::of(lock);
        let attempt = self.attempts.begin(request);
        let (mut conversation, mut step) = azure_blob::start(request);
        let mut responses = Vec::new();
        let mut metadata = String::new();
        let error = loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(Ok(reply)) => return Ok(reply),
                Step::Done(Err(cause)) => break self.error(cause, &responses),
            };
            // A cancelled acquire stops before it takes the lease. Once it has the lease it
            // continues, so that the lock's state machine learns of the grant.
            if let Operation::Create | Operation::Acquire { .. } = operation {
                attempt.ensure_active()?;
            }
            // Writing the counter replaces all metadata, so the rest is sent with it.
            let kept = if let Operation::Count { .. } = operation { &*metadata } else { "" };
            match self.send_with(&blob, &operation, kept, Bytes::new()).await {
                Ok(response) => {
                    metadata = other_metadata(&response);
                    step = conversation.next(read(&response));
                    if response.status >= 300 {
                        responses.push(response);
                    }
                }
                Err(error) => break error,
            }
        };
        let failure = conversation.interrupted(error.failure());
        Err(error.with_failure(failure))
    }

    pub(crate) async fn send(
        &self,
        blob: &(impl Display + Sync),
        operation: &Operation,
        body: Bytes,
    ) -> Result<Response, StoreError> {
        self.send_with(blob, operation, "", body).await
    }

    /// Sends `operation` with `more_headers`, each line of which starts with a line feed.
    async fn send_with(
        &self,
        blob: &(impl Display + Sync),
        operation: &Operation,
        more_headers: &str,
        body: Bytes,
    ) -> Result<Response, StoreError> {
        let path = format!("/{}/{blob}", self.name);
        let headers = format!("{}{more_headers}", operation.headers());
        let method = operation.method();
        let query = operation.query();
        self.account
            .ask(ServiceRequest { method, path: &path, query, headers: &headers, body })
            .await
    }

    /// Sends a request about the container itself, with a timeout.
    pub(crate) async fn send_to_container(
        &self,
        method: &str,
        query: &str,
    ) -> Result<Response, StoreError> {
        let path = format!("/{}", self.name);
        let headers = &format!("x-ms-version: {}", azure_blob::VERSION);
        let request = ServiceRequest { method, path: &path, query, headers, body: Bytes::new() };
        self.background(self.account.ask(request)).await
    }

    /// Runs requests that are not part of a lease, and so have no deadline of their own, with a
    /// timeout.
    pub(crate) async fn background<T>(
        &self,
        requests: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        self.account.link.client().background_with_timeout(requests).await
    }

    /// Reads `response` with one of the dialect's functions.
    pub(crate) fn decode<'r, T>(
        &self,
        response: &'r Response,
        decode: impl FnOnce(azure_blob::Answer<'r>) -> Result<T, DialectError>,
    ) -> Result<T, StoreError> {
        decode(read(response)).map_err(|cause| self.error(cause, [response]))
    }

    /// Converts a dialect's error, and quotes the one of `responses` that caused it, if any.
    pub(crate) fn error<'r>(
        &self,
        cause: DialectError,
        responses: impl IntoIterator<Item = &'r Response>,
    ) -> StoreError {
        match responses.into_iter().find(|response| DialectError::of(read(response)) == cause) {
            Some(response) => service_error(self, response, cause.failure(), &cause),
            None => StoreError::new(cause.failure(), format!("{self}: {cause}"))
                .with_kind(ErrorKind::Other),
        }
    }
}

/// Returns the part of a response that the dialect reads.
pub(crate) fn read(response: &Response) -> azure_blob::Answer<'_> {
    azure_blob::Answer::new(response.status, &response.headers)
}

/// Returns the headers of the metadata items that are not Tenure's, each after a line feed.
fn other_metadata(response: &Response) -> String {
    let is_other = |line: &&str| {
        let item = line.strip_prefix("x-ms-meta-").and_then(|rest| rest.split_once(':'));
        item.is_some_and(|(name, _)| !matches!(name, "tenure0" | "tenure1"))
    };
    response.headers.lines().filter(is_other).flat_map(|line| ["\n", line]).collect()
}

impl Display for Container {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.account, self.name)
    }
}
