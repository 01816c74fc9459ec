use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use tenure_azure::{Identity, service_error};
use tenure_core::{Token, Waiting};
use tenure_dialects::{
    azure_blob::{BlobName, LONGEST_TERM, LeaseId, Observation, SHORTEST_TERM, inspect, mark},
    record::{Answer, Step, fence},
};
use tenure_store::{
    Admin, AdminFuture, Admitting, Call, ConnectError, Executing, Fences, Guarantees, Inspecting,
    Inspection, Leaders, LockName, Profile, Store, StoreError, period_fence,
};

use crate::{
    container::{Container, read},
    self_check::self_check,
};

/// A store that keeps each lock as a lease on a blob. Clones share up to four connections.
#[derive(Clone, Debug)]
pub struct AzureBlobStore(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    container: Container,
    guarantees: Guarantees,
    scope: String,
}

impl AzureBlobStore {
    /// Connects, checks that the container exists, and reads the account's redundancy.
    ///
    /// The URL is `azure-blob://ACCOUNT/CONTAINER?SIGNATURE`, with a shared access signature that
    /// allows read, write and create, or `azure-blob://ACCOUNT:KEY@HOST/CONTAINER`. For Azurite,
    /// use `azure-blob+http://devstoreaccount1:KEY@127.0.0.1:10000/devstoreaccount1/CONTAINER`.
    /// This and all other methods require a tokio runtime.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if the URL is malformed; [`ConnectError::Unreachable`] if the
    /// service does not respond in time, denies access, or has no such container (see
    /// [`init`](crate::init())).
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        Self::open(url, None).await
    }

    /// Connects to `azure-blob://ACCOUNT/CONTAINER` with Microsoft Entra tokens. The identity needs
    /// the role *Storage Blob Data Contributor* on the container.
    ///
    /// # Errors
    ///
    /// See [`connect`](Self::connect).
    pub async fn connect_as(url: &str, identity: Arc<dyn Identity>) -> Result<Self, ConnectError> {
        Self::open(url, Some(identity)).await
    }

    async fn open(url: &str, identity: Option<Arc<dyn Identity>>) -> Result<Self, ConnectError> {
        let container = Container::parse(url, identity)?;
        let guarantees = self_check(&container).await?;
        let scope = format!("container {container}");
        Ok(Self(Arc::new(Shared { container, guarantees, scope })))
    }

    /// Returns the id of the lease that holds `lock` with `token`, or `None` if it has ended.
    ///
    /// Any client can send this id as `x-ms-lease-id` to write the lock's own blob; the service
    /// refuses the write once the lease has ended. Writing a blob replaces its metadata, so send
    /// `x-ms-meta-tenure1` unchanged: it is the token counter, and without it the lock cannot be
    /// acquired.
    ///
    /// # Errors
    ///
    /// The request failed.
    pub async fn lease_id(
        &self,
        lock: &LockName,
        token: Token,
    ) -> Result<Option<String>, StoreError> {
        Ok(match self.observe(lock).await? {
            Observation::Held { last: Some((nonce, last)), .. } if last == token => {
                Some(LeaseId(nonce).to_string())
            }
            Observation::Held { .. } | Observation::Free => None,
            _ => return Err(unknown_state()),
        })
    }

    /// Reads whether the lock's blob is leased, and the nonce and token of its last grant.
    pub(crate) async fn observe(&self, lock: &LockName) -> Result<Observation, StoreError> {
        let container = self.container();
        let blob = BlobName::of(lock.as_bytes());
        let operation = inspect();
        let answer = container.background(container.send(&blob, &operation, Bytes::new())).await?;
        container.decode(&answer, Observation::read)
    }

    /// Runs one of the dialect's fence operations on the blob that holds the fence of `resource`.
    async fn run_on_fence<T>(
        &self,
        resource: &[u8],
        mut step: Step<T>,
        mut next: impl FnMut(Answer) -> Step<T>,
    ) -> Result<T, StoreError> {
        let container = self.container();
        let blob = BlobName::of_fence(resource);
        let verdict = container.background(async {
            let mut last = None;
            loop {
                match step {
                    Step::Send(operation) => {
                        let request = mark::ask(operation);
                        let answer = container.send(&blob, &request, Bytes::new()).await?;
                        step = next(mark::read(operation, read(&answer)));
                        last = Some(answer);
                    }
                    Step::Done(verdict) => {
                        break verdict.map_err(|error| {
                            let failure = error.failure();
                            match &last {
                                Some(last) => service_error(container, last, failure, &error),
                                None => StoreError::new(failure, format!("{container}: {error}")),
                            }
                        });
                    }
                }
            }
        });
        verdict.await
    }

    pub(crate) fn container(&self) -> &Container {
        &self.0.container
    }
}

impl Store for AzureBlobStore {
    fn profile(&self) -> Profile {
        let profile = Profile::new(Waiting::Poll, Duration::from_secs(1));
        profile.with_ttl_range(SHORTEST_TERM, LONGEST_TERM)
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.0.scope)
    }

    fn instance(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { self.container().execute(call).await.map(Into::into) })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(async move {
            Ok(match self.observe(lock).await? {
                Observation::Held { last, .. } => Inspection::Held {
                    token: last.map(|(_, token)| token),
                    remaining: None,
                    holder: None,
                },
                Observation::Free => Inspection::Free,
                _ => return Err(unknown_state()),
            })
        })
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self)
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(self)
    }
}

fn unknown_state() -> StoreError {
    StoreError::refused("the lock is in a state that this version does not know")
}

impl Fences for AzureBlobStore {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        let (mut check, step) = fence::install(token);
        Box::pin(async move {
            Ok(self.run_on_fence(resource, step, |answer| check.next(answer)).await??)
        })
    }

    fn reset_period<'a>(
        &'a self,
        lock: &'a LockName,
        expected: Token,
        new: Token,
    ) -> AdminFuture<'a, bool> {
        let resource = period_fence(lock);
        let (reset, step) = fence::reset(expected, new);
        Box::pin(
            async move { self.run_on_fence(&resource, step, |answer| reset.next(answer)).await },
        )
    }
}
