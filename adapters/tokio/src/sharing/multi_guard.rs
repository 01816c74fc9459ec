//! The guards of multi-locks, readers and permits.

#[cfg(unix)]
use std::os::fd::OwnedFd;
use std::{
    fmt,
    ops::Deref,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::future::join_all;
use tenure_core::{Basis, LossReason, ReadToken, Token};
use tenure_store::{FenceError, Holder, LockName};
use tenure_support::fenced::CommitCount;
use tokio_util::sync::CancellationToken;

use super::{
    holding::{Holding, Part},
    named::Named,
};
use crate::{
    driver::{GroupView, JobPart, LeaseView},
    error::Lost,
    guard::{Guard, run_while_held},
    scoped::Scope,
    status::{Released, StatusReceiver, Stopping},
    watch::Watch,
};

/// The leases of a [`MultiLock`](crate::MultiLock), which are valid only together.
///
/// It works like a [`Guard`] whose deadline is the earliest of them. When one lease is lost, the
/// others are still renewed until the guard is released or dropped, so that the work can stop
/// first. Deadlines are compared as they are, so all members should have the same
/// [`Clock`](crate::Clock).
///
/// Every other guard converts into this type, for code that treats them all alike.
#[must_use = "a guard that is dropped at once releases its leases"]
pub struct MultiGuard {
    holdings: Vec<Holding>,
    /// The holdings' positions, sorted by name.
    order: Arc<[usize]>,
    view: GroupView,
    stop: OnceLock<CancellationToken>,
}

impl MultiGuard {
    /// Returns what is held for each member, in the order in which the members were given.
    #[must_use]
    pub fn holdings(&self) -> &[Holding] {
        &self.holdings
    }

    /// Returns what is held for one member, given as its lock or its name.
    #[must_use]
    pub fn get(&self, member: impl Named) -> Option<&Holding> {
        let name = |position: &usize| self.holdings[*position].name().as_bytes();
        let rank = self.order.binary_search_by_key(&member.name_bytes(), name).ok()?;
        Some(&self.holdings[self.order[rank]])
    }

    /// Returns the fencing token of one member. Tokens of different members are not comparable.
    ///
    /// # Panics
    ///
    /// Panics if there is no such member, or if it is a reader. [`get`](Self::get) does not panic.
    #[must_use]
    #[track_caller]
    pub fn token(&self, member: impl Named) -> Token {
        let Some(token) = self.get(&member).and_then(Holding::token) else {
            let name = tenure_store::Excerpt::of(member.name_bytes());
            panic!(
                "this guard has no token for writes to \"{name}\": it is a reader, or no member"
            );
        };
        token
    }

    /// Reads the clock and returns the validity that ends first, or `None` once a lease is lost.
    #[must_use]
    pub fn held(&self) -> Option<Basis> {
        self.view.held()
    }

    /// Checks that every lease is still held, like [`Guard::check`].
    ///
    /// # Errors
    ///
    /// [`Lost`] if [`held`](Self::held) would return `None`.
    pub fn check(&self) -> Result<(), Lost> {
        self.view.check()
    }

    /// Returns the time until the earliest deadline, like [`Guard::remaining`].
    #[must_use]
    pub fn remaining(&self) -> Option<Duration> {
        self.view.remaining()
    }

    /// Waits until a lease is lost, like [`Guard::lost`].
    pub async fn lost(&self) -> LossReason {
        // A guard that is borrowed cannot have been released.
        self.view.wait_lost().await.unwrap_or(LossReason::Expired)
    }

    /// Waits until the work should stop because of any lease, like [`Guard::stopping`].
    pub async fn stopping(&self) -> Stopping {
        self.view.wait_stopping().await.unwrap_or(Stopping { remaining: Duration::ZERO })
    }

    /// Returns a receiver for the worst status of the leases, like [`Guard::status`].
    #[must_use]
    pub fn status(&self) -> StatusReceiver {
        StatusReceiver(self.view.0.iter().map(LeaseView::subscribe).collect())
    }

    /// Returns a handle that follows the leases without borrowing the guard.
    #[must_use]
    pub fn watch(&self) -> Watch {
        Watch(self.view.clone())
    }

    /// Returns a token that is cancelled when the work should stop because of any lease, like
    /// [`Guard::cancellation_token`].
    #[must_use]
    pub fn cancellation_token(&self) -> CancellationToken {
        if let Some(inherited) = self.view.0.iter().find(|lease| lease.is_inherited()) {
            return inherited.cancellation_token();
        }

        let stop = self.stop.get_or_init(|| {
            let stop = CancellationToken::new();
            for lease in &self.view.0 {
                lease.also_cancel(&stop);
            }
            stop
        });
        if self.view.should_stop() {
            stop.cancel();
        }
        stop.child_token()
    }

    /// Runs `work`, and drops it if a lease is lost, like [`Guard::run`].
    ///
    /// # Errors
    ///
    /// [`Lost`] if a lease is lost before `work` completes.
    pub async fn run<F: Future>(&self, work: F) -> Result<F::Output, Lost> {
        let part = JobPart::start(&self.view.0);
        let output = run_while_held(|| self.view.loss(), self.lost(), work).await;
        part.finish();
        output.map_err(|reason| Lost::new(reason, self.view.commits()))
    }

    /// Calls [`Holding::install_fence`] for every member. Call it once, before reading any of the
    /// protected data.
    ///
    /// # Errors
    ///
    /// The first error of a member.
    pub async fn install_fence(&self) -> Result<(), FenceError> {
        for holding in &self.holdings {
            holding.install_fence().await?;
        }
        Ok(())
    }

    /// Calls [`Holding::check_fence`] for every member.
    ///
    /// # Errors
    ///
    /// The first error of a member.
    pub async fn check_fence(&self) -> Result<(), FenceError> {
        for holding in &self.holdings {
            holding.check_fence().await?;
        }
        Ok(())
    }

    /// Duplicates the descriptors of the lock files that are held, if any. Those locks outlive this
    /// process for as long as the duplicates are open.
    ///
    /// # Errors
    ///
    /// The error of [`Store::lock_descriptor`](crate::Store::lock_descriptor).
    #[cfg(unix)]
    pub fn lock_descriptors(&self) -> Result<Vec<OwnedFd>, tenure_store::StoreError> {
        let locks = self.view.0.iter().map(LeaseView::context);
        locks.filter_map(|lock| lock.store.lock_descriptor(&lock.name).transpose()).collect()
    }

    /// Releases all leases at once, like [`Guard::release`]. The result is confirmed if each of
    /// them is.
    #[doc(alias = "unlock")]
    pub fn release(self) -> impl Future<Output = Released> + Send {
        self.release_each(Guard::release)
    }

    pub(crate) fn clean_up(self) -> impl Future<Output = Released> + Send {
        self.release_each(Guard::clean_up)
    }

    pub(crate) const fn view(&self) -> &GroupView {
        &self.view
    }

    /// Creates a guard that holds nothing yet. `order` has the positions of `names`, sorted by name.
    pub(super) fn empty(names: impl IntoIterator<Item = LockName>, order: Arc<[usize]>) -> Self {
        let holdings = names.into_iter().map(Holding::empty).collect();
        Self { holdings, order, view: GroupView::default(), stop: OnceLock::new() }
    }

    /// Adds a lease to a member, and returns its view.
    pub(super) fn add(&mut self, member: usize, part: Part) -> &LeaseView {
        let lease = self.holdings[member].add(part).view();
        self.view.0.push(lease.clone());
        lease
    }

    /// Returns the lease of a guard whose only member is exclusive.
    pub(crate) fn into_exclusive(mut self) -> Guard {
        let guard = self.holdings.pop().and_then(|holding| holding.exclusive);
        guard.unwrap_or_else(|| unreachable!("the member is exclusive"))
    }

    fn release_each<F: Future<Output = Released> + Send>(
        self,
        release: fn(Guard) -> F,
    ) -> impl Future<Output = Released> + Send {
        let guards = self
            .holdings
            .into_iter()
            .flat_map(|holding| [holding.exclusive, holding.shared])
            .flatten();
        let releases = join_all(guards.map(release));
        async move {
            let results = releases.await;
            let confirmed = results.iter().all(|released| released.confirmed);
            let found_gone = results.iter().any(|released| released.found_gone);
            Released { confirmed, found_gone }
        }
    }
}

impl From<Guard> for MultiGuard {
    fn from(guard: Guard) -> Self {
        let mut all = Self::empty([guard.name().clone()], Arc::new([0]));
        all.add(0, Part::Exclusive(guard));
        all
    }
}

impl AsRef<Self> for MultiGuard {
    fn as_ref(&self) -> &Self {
        self
    }
}

impl<G: AsRef<MultiGuard> + Into<MultiGuard>> Scope for G {
    fn loss(&self) -> Option<LossReason> {
        self.as_ref().view.loss()
    }

    fn commits(&self) -> CommitCount {
        self.as_ref().view.commits()
    }

    fn wait_lost(&self) -> impl Future<Output = LossReason> + Send {
        self.as_ref().lost()
    }

    fn end(self) -> impl Future<Output = Released> + Send {
        self.into().clean_up()
    }
}

impl fmt::Debug for MultiGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MultiGuard")
            .field("holdings", &self.holdings)
            .field("status", &self.view.status())
            .finish_non_exhaustive()
    }
}

/// A shared hold on a [`RwLock`](crate::RwLock). It has the methods of [`MultiGuard`], such as
/// [`run`](MultiGuard::run) and [`install_fence`](MultiGuard::install_fence).
#[derive(Debug)]
#[must_use = "a guard that is dropped at once releases the lease"]
pub struct ReadGuard(pub(super) MultiGuard);

impl ReadGuard {
    /// Returns this reader's own token, with which a [`SharedFence`](crate::SharedFence) rejects
    /// earlier writers, and rejects this reader after a later writer.
    #[must_use]
    pub fn token(&self) -> ReadToken {
        self.0.holdings[0].read_token().unwrap_or_else(|| unreachable!("the member is a reader"))
    }
}

/// One permit of a [`Semaphore`](crate::Semaphore). It has the methods of [`MultiGuard`], such as
/// [`run`](MultiGuard::run) and [`install_fence`](MultiGuard::install_fence).
#[derive(Debug)]
#[must_use = "a permit that is dropped at once is released"]
pub struct Permit(pub(super) MultiGuard);

impl Permit {
    /// Returns the permit's slot, which is below the semaphore's limit. No other valid permit has
    /// the same one.
    #[must_use]
    pub fn slot(&self) -> u32 {
        self.0.holdings[0].slot().unwrap_or_else(|| unreachable!("the member is a permit"))
    }

    /// Returns the slot's fencing token. Tokens of different slots are not comparable, so a
    /// resource keeps one fence for each slot.
    #[must_use]
    pub fn token(&self) -> Token {
        self.slot_lease().token()
    }

    /// Returns the token that fences this permit against exclusive holders of the name, or `None`
    /// with [`slots_only`](crate::Semaphore::slots_only).
    #[must_use]
    pub fn read_token(&self) -> Option<ReadToken> {
        self.0.holdings[0].read_token()
    }

    fn slot_lease(&self) -> &Guard {
        self.0.holdings[0].exclusive().unwrap_or_else(|| unreachable!("the member is a permit"))
    }
}

/// The holder of the slot, whose fence is named `NAME~slot~K`.
impl Holder for Permit {
    fn lock_name(&self) -> &LockName {
        self.slot_lease().name()
    }

    fn token(&self) -> Token {
        self.slot_lease().token()
    }
}

/// Implements what the guards with one member have in common.
macro_rules! one_member {
    ($guard:ident) => {
        impl $guard {
            /// Returns the name that is held.
            #[must_use]
            pub fn name(&self) -> &LockName {
                self.0.holdings[0].name()
            }

            /// Ends the hold, and waits for the store like [`Guard::release`].
            pub fn release(self) -> impl Future<Output = Released> + Send {
                self.0.release()
            }
        }

        impl Deref for $guard {
            type Target = MultiGuard;

            fn deref(&self) -> &MultiGuard {
                &self.0
            }
        }

        impl AsRef<MultiGuard> for $guard {
            fn as_ref(&self) -> &MultiGuard {
                &self.0
            }
        }

        impl From<$guard> for MultiGuard {
            fn from(guard: $guard) -> Self {
                guard.0
            }
        }
    };
}

one_member!(ReadGuard);
one_member!(Permit);
