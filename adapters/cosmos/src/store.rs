use std::{sync::Arc, time::Duration};

use tenure_azure::{Attempts, Identity};
use tenure_core::{Instant, Reply, Token, Waiting};
use tenure_dialects::record::{
    self, Id, Seen, Step,
    fence::{self, Offer, Verdict},
};
use tenure_store::{
    Admitting, Call, Clock as _, ConnectError, Executing, FenceError, Fences, Guarantees,
    Inspecting, Inspection, Leaders, LockName, Profile, Store, StoreError, SystemClock,
};

use crate::{collection::Collection, self_check::self_check, sights::Sights};

/// A store that keeps each lock as a record in Cosmos DB or Azure Table Storage. Clones share up to
/// four connections.
#[derive(Clone, Debug)]
pub struct RecordStore(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    collection: Collection,
    sights: Sights,
    attempts: Attempts,
    guarantees: Guarantees,
    scope: String,
}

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
    /// service does not respond within 10 s, denies access, or has no such container or table (see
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
        let (sights, attempts) = (Sights::default(), Attempts::default());
        let scope = collection.scope();
        Ok(Self(Arc::new(Shared { collection, sights, attempts, guarantees, scope })))
    }

    pub(crate) fn collection(&self) -> &Collection {
        &self.0.collection
    }

    async fn converse(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let Shared { collection, sights, attempts, .. } = &*self.0;
        let attempt = attempts.begin(call.request);
        let id = Id::of_lock(call.lock.as_bytes());
        let seen = sights.get(call.lock);
        let (mut conversation, mut step) =
            record::start(call.request, seen, SystemClock::default().now());
        let outcome = loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(outcome) => {
                    break outcome.map_err(|trouble| collection.trouble(trouble));
                }
            };
            if let Err(given_up) = attempt.goes_on() {
                break Err(given_up);
            }
            match collection.ask(id, operation).await {
                Ok(answer) => {
                    let now = SystemClock::default().now();
                    step = conversation.next(answer, now);
                    // Before anything is sent that rests on it: a release may overtake that, and must know.
                    if let Some(seen) = conversation.seen() {
                        self.saw(call.lock, seen, now);
                    }
                }
                Err(error) => break Err(error),
            }
        };
        outcome.map_err(|error| StoreError::new(conversation.interrupted(error.failure()), error))
    }

    /// Remembers what was seen of a lock, unless the same was seen earlier.
    pub(crate) fn saw(&self, lock: &LockName, seen: Seen, now: Instant) -> Seen {
        self.0.sights.put(lock, seen, now)
    }

    async fn sight(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        let held = self.collection().patiently(self.held(lock)).await?;
        Ok(held.map_or(Inspection::Free, |(token, _, left)| Inspection::Held {
            token: Some(token),
            remaining: Some(left),
            holder: None,
        }))
    }

    async fn offer(
        &self,
        resource: &[u8],
        (mut offer, mut step): (Offer, Step<Verdict>),
    ) -> Result<(), FenceError> {
        let (collection, id) = (self.collection(), Id::of_fence(resource));
        let verdict = collection.patiently(async {
            loop {
                match step {
                    Step::Send(operation) => {
                        step = offer.next(collection.ask(id, operation).await?)
                    }
                    Step::Done(verdict) => {
                        break verdict.map_err(|trouble| collection.trouble(trouble));
                    }
                }
            }
        });
        Ok(verdict.await??)
    }
}

impl Store for RecordStore {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Poll, Duration::from_millis(1))
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.0.scope)
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { self.converse(call).await.map(Into::into) })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(self.sight(lock))
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self)
    }
}

impl Fences for RecordStore {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        Box::pin(self.offer(resource, fence::install(token)))
    }
}
