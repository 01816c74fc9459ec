use std::{fmt, pin::Pin, sync::Arc, time::Duration};

use tenure_core::{Instant, LeaseConfig, Reply, RequestKind, Token, Waiting};

use crate::{Fences, Guarantees, Leaders, LockName, Nodes, Notices, Renewals, StoreError};

/// A lock store, as a driver uses it.
///
/// An implementation keeps what it must remember between two requests by the request's nonce, never
/// by the future: a driver may drop a future at any await, and the machine then takes the outcome
/// for unknown. It does not retry what the machine would retry.
pub trait Store: fmt::Debug + Send + Sync + 'static {
    /// How this store is to be talked to.
    fn profile(&self) -> Profile;

    /// What a lease here is worth.
    fn guarantees(&self) -> &Guarantees;

    /// Describes the scope that this client resolved: the database, schema or folder within which a
    /// name means one lock with one token counter. Clients with different scopes do not exclude
    /// each other. The text is for people, and contains no secret.
    fn scope(&self) -> Option<&str> {
        None
    }

    /// Executes one request: one exchange where the store allows it. Nothing is sent before the
    /// future is first polled.
    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a>;

    /// Looks, without taking part: for a person, never for a decision (S27).
    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a>;

    /// The nodes, if this store is several servers that keep a lock by majority. A driver then asks
    /// them one by one, as a [`Quorum`](tenure_core::Quorum) wants it, and never calls
    /// [`execute`](Self::execute).
    fn nodes(&self) -> Option<&dyn Nodes> {
        None
    }

    /// The check at the resource, where data can live in this store.
    fn fences(&self) -> Option<&dyn Fences> {
        None
    }

    /// The leader's value beside each lock, where elections can be held in this store.
    fn leaders(&self) -> Option<&dyn Leaders> {
        None
    }

    /// Where many leases cost less to renew together: what does it, the same for all clones of this store.
    fn renewals(&self) -> Option<Arc<dyn Renewals>> {
        None
    }
}

impl<S: Store + ?Sized> Store for Arc<S> {
    fn profile(&self) -> Profile {
        (**self).profile()
    }

    fn guarantees(&self) -> &Guarantees {
        (**self).guarantees()
    }

    fn scope(&self) -> Option<&str> {
        (**self).scope()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        (**self).execute(call)
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        (**self).inspect(lock)
    }

    fn nodes(&self) -> Option<&dyn Nodes> {
        (**self).nodes()
    }

    fn fences(&self) -> Option<&dyn Fences> {
        (**self).fences()
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        (**self).leaders()
    }

    fn renewals(&self) -> Option<Arc<dyn Renewals>> {
        (**self).renewals()
    }
}

/// A request under way.
pub type Executing<'a> = Pin<Box<dyn Future<Output = Result<Answer, StoreError>> + Send + 'a>>;

/// A look under way.
pub type Inspecting<'a> = Pin<Box<dyn Future<Output = Result<Inspection, StoreError>> + Send + 'a>>;

/// What a look at a lock showed. Out of date when it arrives.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Inspection {
    /// Nobody has it.
    Free,
    /// Somebody has it.
    Held {
        /// The holder's token; `None` if the holder is not of Tenure (a plain `SET NX PX` client).
        token: Option<Token>,
        /// What is left of its term, where there is one.
        remaining: Option<Duration>,
        /// What the store can say about the holder (a process, a host), for a person.
        holder: Option<String>,
    },
}

/// One request of a machine.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "drivers build it")]
pub struct Call<'a> {
    /// The lock.
    pub lock: &'a LockName,
    /// What to ask.
    pub request: RequestKind,
    /// How long the machine will wait for the answer; `None`: as long as it takes. Once a request has left, go on
    /// listening until the future is dropped: a grant that comes later must be given back (S7).
    pub time_left: Option<Duration>,
    /// Where to leave hints (after `Watch`) and the end of a session.
    pub notices: &'a Notices,
}

/// A store's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Answer {
    /// What the store said.
    pub reply: Reply,
    /// When the exchange behind it was sent, if before this request was handed over.
    pub as_of: Option<Instant>,
}

impl Answer {
    /// The answer to an exchange that was sent at `as_of` on behalf of many requests.
    #[must_use]
    pub const fn shared(reply: Reply, as_of: Instant) -> Self {
        Self { reply, as_of: Some(as_of) }
    }
}

impl From<Reply> for Answer {
    fn from(reply: Reply) -> Self {
        Self { reply, as_of: None }
    }
}

/// What a machine must be told about a store, beside its [tenancy](crate::Guarantees::tenancy).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Profile {
    /// How one waits there.
    pub waiting: Waiting,
    /// The store's clock tick.
    pub quantum: Duration,
    /// The shortest and the longest term that it grants.
    pub terms: (Duration, Duration),
}

impl Profile {
    /// That of a store which grants every term.
    #[must_use]
    pub const fn new(waiting: Waiting, quantum: Duration) -> Self {
        Self { waiting, quantum, terms: (LeaseConfig::MIN_TERM, LeaseConfig::MAX_TERM) }
    }

    /// The same, where the store makes a shorter or longer term one between these.
    #[must_use]
    pub const fn with_terms(self, shortest: Duration, longest: Duration) -> Self {
        Self { terms: (shortest, longest), ..self }
    }
}
