#[cfg(unix)]
use std::os::fd::OwnedFd;
use std::{fmt, pin::Pin, ptr, sync::Arc, time::Duration};

use tenure_core::{LeaseConfig, Waiting};

use crate::{
    Admin, Answer, Call, Fences, Guarantees, Inspection, Leaders, LockName, Nodes, Permits, Pruner,
    Renewals, StoreError, Tickets,
};

/// A lock store, as a driver uses it.
///
/// A driver may drop a request's future at any await point, and the state machine then treats the
/// outcome as unknown. An implementation must therefore keep state between requests under the
/// request's nonce, never in the future. It must leave retries to the state machine.
///
/// A renewal must either keep every earlier promise (never move the expiry earlier), or always set
/// exactly the requested TTL. Its reply can be lost or it can arrive late, so any other shortening
/// could free the lock while the holder still relies on it.
// A new method also needs its rows in `forward.rs`. A test checks that.
#[doc(alias = "backend")]
pub trait Store: fmt::Debug + Send + Sync + 'static {
    /// Returns the store's waiting mode, clock resolution and TTL range.
    fn profile(&self) -> Profile;

    /// Returns this store's guarantees.
    fn guarantees(&self) -> &Guarantees;

    /// Describes the scope that this client resolved: the database, schema or folder within which a
    /// name means one lock with one token counter. Clients with different scopes do not exclude
    /// each other. The text is for people, and contains no secret.
    fn scope(&self) -> Option<&str> {
        None
    }

    /// Executes one request, in one round trip if the store allows it. Nothing is sent before the
    /// future is first polled.
    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a>;

    /// Reads the state of `lock` without acquiring it.
    ///
    /// The result is for diagnostics only. It may be out of date, so never base a decision on it
    /// (invariant S27).
    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a>;

    /// Returns the nodes, if this store consists of several servers that grant a lock by majority.
    /// The default is `None`.
    ///
    /// A driver then sends each request of a [`Quorum`](tenure_core::Quorum) to its node, and never
    /// calls [`execute`](Self::execute).
    fn nodes(&self) -> Option<&dyn Nodes> {
        None
    }

    /// Returns the store's fences, if it can protect data that it keeps. The default is `None`.
    fn fences(&self) -> Option<&dyn Fences> {
        None
    }

    /// Returns the storage for leader values, if the store supports elections. The default is
    /// `None`.
    fn leaders(&self) -> Option<&dyn Leaders> {
        None
    }

    /// Returns the batch renewer, if renewing leases together is cheaper in this store. All clones
    /// of a store must return the same one. The default is `None`.
    fn renewals(&self) -> Option<Arc<dyn Renewals>> {
        None
    }

    /// Returns the store's pruner, if it can remove what free locks leave behind. The default is
    /// `None`.
    fn pruner(&self) -> Option<&dyn Pruner> {
        None
    }

    /// Returns a view of this store, on the same connections, in which every `Acquire` asks for a
    /// shared grant. The default is `None`, for a store without a shared mode.
    ///
    /// Shared grants of a name exclude its exclusive grants, also those of clients that know no shared
    /// mode, and each draws its own token from the name's counter. The view has no
    /// [`renewals`](Self::renewals) and no [`leaders`](Self::leaders). A store that has one says so in
    /// [`Guarantees::sharing`].
    fn shared(&self) -> Option<Arc<dyn Store>> {
        None
    }

    /// Returns the store's way to acquire a semaphore's permit in one request, if it has one. The
    /// default is `None`.
    #[doc(hidden)]
    fn permits(&self) -> Option<&dyn Permits> {
        None
    }

    /// Returns a number that the clones of this store share, and that no other store has while this
    /// one exists. Waiters share a local queue only if their stores have the same number.
    ///
    /// The default is the address of `self`, so clones queue separately unless they share an `Arc`.
    fn instance(&self) -> usize {
        ptr::from_ref(self).addr()
    }

    /// Returns the operations for operators, if the store has any. The default is `None`.
    fn admin(&self) -> Option<&dyn Admin> {
        None
    }

    /// Returns the operations on detached leases, if the store supports tickets. The default is `None`.
    fn tickets(&self) -> Option<&dyn Tickets> {
        None
    }

    /// Returns whether this store's leases are driven on Tenure's own thread instead of the caller's
    /// runtime, as those of `tenure::connect` are. The default is `false`. A store that wraps another
    /// one should forward this method.
    fn uses_background_thread(&self) -> bool {
        false
    }

    /// Returns whether the application has begun to close this store, which ends its leases and
    /// waits. The default is `false`. A store that wraps another one should forward this method.
    fn is_closed(&self) -> bool {
        false
    }

    /// Duplicates the file descriptor that holds `lock`, if this store locks local files. The lock
    /// outlives this process for as long as the duplicate is open. The default is `Ok(None)`.
    ///
    /// # Errors
    ///
    /// The store locks files, but does not hold `lock` or cannot duplicate its descriptor.
    #[cfg(unix)]
    fn lock_descriptor(&self, _lock: &LockName) -> Result<Option<OwnedFd>, StoreError> {
        Ok(None)
    }
}

impl<S: Store + ?Sized> Store for Arc<S> {
    crate::forward_store!(**self);
}

/// The future returned by [`Store::execute`].
pub type Executing<'a> = Pin<Box<dyn Future<Output = Result<Answer, StoreError>> + Send + 'a>>;

/// The future returned by [`Store::inspect`].
pub type Inspecting<'a> = Pin<Box<dyn Future<Output = Result<Inspection, StoreError>> + Send + 'a>>;

/// The properties of a store that a state machine needs, besides its
/// [tenancy](crate::Guarantees::tenancy).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Profile {
    /// How a waiter waits for a held lock.
    pub waiting: Waiting,
    /// The resolution of the store's clock.
    #[doc(alias = "resolution")]
    pub quantum: Duration,
    /// The shortest and the longest TTL that the store grants.
    pub terms: (Duration, Duration),
    /// The most readers that a lock can have at a time, if there is a limit.
    pub max_readers: Option<u32>,
    /// The longest grace period that ends before the server drops a silent session, if the client
    /// cannot raise that limit.
    #[doc(hidden)]
    pub max_grace: Option<Duration>,
    /// The longest name of a lock in bytes, if there is a limit.
    #[doc(hidden)]
    pub max_name_len: Option<usize>,
    /// The longest value of a leader in bytes, if the client sets a limit.
    #[doc(hidden)]
    pub max_value_len: Option<usize>,
    /// Whether a lock's name is a key beside Tenure's own keys, whose names it must not take.
    #[doc(hidden)]
    pub has_reserved_names: bool,
    /// Whether an acquire that blocks tells [`Notices::wait_progress`](crate::Notices::wait_progress)
    /// of a holder, so that a driver need not try first.
    #[doc(hidden)]
    pub reports_wait_progress: bool,
    /// Whether a transaction of the application can block every request, as in a file that both use.
    #[doc(hidden)]
    pub can_wait_for_caller: bool,
}

impl Profile {
    /// Creates the profile of a store that grants any TTL.
    #[must_use]
    pub const fn new(waiting: Waiting, quantum: Duration) -> Self {
        let terms = (LeaseConfig::MIN_TTL, LeaseConfig::MAX_TTL);
        Self {
            waiting,
            quantum,
            terms,
            max_readers: None,
            max_grace: None,
            max_name_len: None,
            max_value_len: None,
            has_reserved_names: false,
            reports_wait_progress: false,
            can_wait_for_caller: false,
        }
    }

    /// Sets the range of TTLs that the store grants. A requested TTL is clamped to this range.
    #[must_use]
    pub const fn with_ttl_range(self, shortest: Duration, longest: Duration) -> Self {
        Self { terms: (shortest, longest), ..self }
    }
}
