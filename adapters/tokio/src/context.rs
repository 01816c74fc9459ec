//! The store, name and settings that all acquires of one lock share.

use std::{
    any::TypeId,
    fmt, io,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tenure_core::{Instant, LeaseConfig, Nonce, PermitLease, TimeLimit, Token, Wait};
use tenure_store::{Clock, LockName, RecordedGrant, Store, StoreError, SystemClock};

/// What the store reported about a lock that has another holder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Contended {
    /// The holder's fencing token, if the store reports it.
    pub holder: Option<Token>,
    /// The time until the holder's lease expires unless it is renewed, if the store reports it.
    pub remaining: Option<Duration>,
    /// In the error of a multi-lock, the position of the member that was held.
    #[doc(hidden)]
    pub member: usize,
}

impl fmt::Display for Contended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the lock is held by another client")?;
        if let Some(token) = self.holder {
            write!(f, ", with token {token}")?;
        }
        if let Some(remaining) = self.remaining {
            write!(f, ", for another {remaining:?} unless it is renewed")?;
        }
        Ok(())
    }
}

/// A lock's store, name and settings.
pub(crate) struct LockContext {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) name: LockName,
    pub(crate) config: LeaseConfig,
    /// Whether the leases are driven on Tenure's thread instead of the caller's runtime.
    pub(crate) background: bool,
    /// Boxed, because most locks have no options, and a process may have a million locks.
    options: Option<Box<Options>>,
    /// The highest token seen for this lock, or zero if there is none yet.
    highest_token: AtomicU64,
}

/// The settings that few locks have.
#[derive(Clone, Default)]
pub(crate) struct Options {
    pub(crate) clock: Option<Arc<dyn Clock>>,
    /// The clock's type, if it has no state, so that all its values are the same clock.
    pub(crate) stateless_clock: Option<TypeId>,
    /// The semaphore's lock, if this one is a part of a permit.
    pub(crate) parent: Option<Arc<LockContext>>,
    pub(crate) entropy: Option<Arc<dyn Fn() -> [u8; 16] + Send + Sync>>,
    pub(crate) time_limit: Option<TimeLimit>,
    pub(crate) on_contended: Option<Arc<dyn Fn(Contended) + Send + Sync>>,
    pub(crate) on_failure: Option<Arc<OnFailure>>,
    pub(crate) on_release_failure: Option<Arc<OnFailure>>,
    pub(crate) identity: Option<Identity>,
    /// Whether a lease without an `identity` stays unrecorded after its first renewal too.
    pub(crate) is_anonymous: bool,
    /// The name and token of the granted slot, if this is a permit whose slot and shared hold are
    /// one lease.
    pub(crate) slot: OnceLock<(LockName, Token)>,
}

/// What a holder that identifies itself records, besides its host and process.
#[derive(Clone)]
pub(crate) struct Identity {
    pub(crate) label: Option<String>,
}

type OnFailure = dyn Fn(&StoreError) + Send + Sync;

impl LockContext {
    pub(crate) fn new(
        store: Arc<dyn Store>,
        name: LockName,
        config: LeaseConfig,
        background: bool,
        options: Option<Box<Options>>,
    ) -> Self {
        Self { store, name, config, background, options, highest_token: AtomicU64::new(0) }
    }

    /// Returns the context of an auxiliary lock, such as a turnstile or a slot, with the same timing.
    pub(crate) fn derive(&self, store: Arc<dyn Store>, name: LockName, options: Options) -> Self {
        Self::new(store, name, self.config, self.background, Some(Box::new(options)))
    }

    pub(crate) fn options(&self) -> Options {
        self.options.as_deref().cloned().unwrap_or_default()
    }

    pub(crate) fn parent(&self) -> Option<&Self> {
        self.options.as_ref()?.parent.as_deref()
    }

    /// Returns whether a lease that was acquired through `other`, which has the same name, can be
    /// given to a caller of this lock (S46). Two wrappers of one store may treat a request
    /// differently, so they do not count as equal.
    pub(crate) fn has_settings_of(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.store, &other.store)
            && self.config == other.config
            && self.time_limit() == other.time_limit()
            && self.clock_id() == other.clock_id()
    }

    /// Identifies the clock: `Ok` with its type if it has no state, or else `Err` with its address.
    fn clock_id(&self) -> Result<TypeId, *const ()> {
        match self.options.as_deref() {
            Some(Options { clock: Some(clock), stateless_clock, .. }) => {
                stateless_clock.ok_or(Arc::as_ptr(clock).cast())
            }
            _ => Ok(TypeId::of::<SystemClock>()),
        }
    }

    /// Returns random bytes. Nonces and every other random choice come from here.
    pub(crate) fn entropy(&self) -> io::Result<[u8; 16]> {
        if let Some(Options { entropy: Some(source), .. }) = self.options.as_deref() {
            return Ok(source());
        }
        let mut entropy = [0; 16];
        getrandom::fill(&mut entropy)?;
        Ok(entropy)
    }

    pub(crate) fn identity(&self) -> Option<&Identity> {
        self.options.as_ref()?.identity.as_ref()
    }

    /// Returns whether a lease records its holder once it has been renewed, if the store allows it.
    pub(crate) fn records_by_default(&self) -> bool {
        self.options.as_ref().is_none_or(|it| it.identity.is_none() && !it.is_anonymous)
    }

    /// Returns whether the caller has turned off all records of who it is.
    pub(crate) fn is_anonymous(&self) -> bool {
        self.options.as_ref().is_some_and(|it| it.identity.is_none() && it.is_anonymous)
    }

    /// Returns the grants of a lease: that of its slot if it is a permit, and that of the name.
    pub(crate) fn grants(&self, nonce: Nonce, token: Token) -> Vec<RecordedGrant> {
        let slot = self.slot().map(|(slot, token)| RecordedGrant {
            lock: slot.clone(),
            nonce: PermitLease::slot_nonce(nonce),
            token: *token,
        });
        slot.into_iter().chain([RecordedGrant { lock: self.name.clone(), nonce, token }]).collect()
    }

    pub(crate) fn slot(&self) -> Option<&(LockName, Token)> {
        self.options.as_ref()?.slot.get()
    }

    /// Records a permit's slot. The context must be a derived one, and belong to one acquire.
    pub(crate) fn set_slot(&self, name: LockName, token: Token) {
        if let Some(options) = &self.options {
            options.slot.get_or_init(|| (name, token));
        }
    }

    pub(crate) fn now(&self) -> Instant {
        self.custom_clock().map_or_else(|| SystemClock::default().now(), Clock::now)
    }

    /// Returns whether `wait` has time left.
    pub(crate) fn can_wait(&self, wait: Wait) -> bool {
        wait == Wait::Forever || matches!(wait, Wait::Until(end) if end > self.now())
    }

    pub(crate) fn custom_clock(&self) -> Option<&dyn Clock> {
        self.options.as_ref()?.clock.as_deref()
    }

    pub(crate) fn time_limit(&self) -> Option<TimeLimit> {
        self.options.as_ref()?.time_limit
    }

    pub(crate) fn remember(&self, token: Token) {
        self.highest_token.fetch_max(token.get(), Ordering::Relaxed);
    }

    pub(crate) fn highest_token(&self) -> Option<Token> {
        Token::new(self.highest_token.load(Ordering::Relaxed))
    }

    pub(crate) fn has_contended_callback(&self) -> bool {
        self.options.as_ref().is_some_and(|options| options.on_contended.is_some())
    }

    pub(crate) fn notify_contended(&self, contended: Contended) {
        if let Some(Options { on_contended: Some(callback), .. }) = self.options.as_deref() {
            callback(contended);
        }
    }

    pub(crate) fn notify_release_failure(&self, error: &StoreError) {
        if let Some(Options { on_release_failure: Some(callback), .. }) = self.options.as_deref() {
            callback(error);
        }
    }

    pub(crate) fn notify_failure(&self, error: &StoreError) {
        if let Some(Options { on_failure: Some(callback), .. }) = self.options.as_deref() {
            callback(error);
        }
    }
}
