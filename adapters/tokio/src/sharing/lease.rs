//! Helpers with which composed locks derive and acquire ordinary leases.

use std::{sync::Arc, time::Duration};

use tenure_core::{LeaseConfig, LeaseConfigBuilder, Role, Token, Wait, Waiting};
use tenure_store::{Inspection, LockName, Profile, Store, StoreError};
use tracing::Instrument as _;

pub(super) use crate::lock_status::derived_name;
use crate::{
    contention::Mode,
    context::{Contended, LockContext, Options},
    driver::{Driver, Purpose},
    error::{AcquireError, LockError},
    guard::Guard,
    local_queue::Acquire,
};

/// Acquires one lease. Its holder is not recorded yet.
pub(super) async fn acquire(lock: &Arc<LockContext>, wait: Wait) -> Result<Guard, AcquireError> {
    let (driver, token) = grant(lock, wait).await?;
    Ok(Guard::new(driver, token))
}

/// Like [`acquire`], for a caller that first queues with the other waiters of its process.
pub(super) async fn acquire_queued(
    lock: &Arc<LockContext>,
    mode: Mode,
    wait: Wait,
    needs_more: bool,
) -> Result<Guard, AcquireError> {
    let span = tracing::debug_span!("acquire", lock = %lock.name);
    let (driver, token) =
        Acquire::start(lock, mode, wait, needs_more)?.granted().instrument(span).await?;
    Ok(Guard::new(driver, token))
}

/// Like [`acquire`], for a caller that builds the guard itself.
pub(super) async fn grant(
    lock: &Arc<LockContext>,
    wait: Wait,
) -> Result<(Driver, Token), AcquireError> {
    let span = tracing::debug_span!("acquire", lock = %lock.name);
    Driver::acquire(lock, wait, Purpose::Part).instrument(span).await
}

/// Returns how long a caller waits for a slot before it joins the semaphore's queue: five times the
/// shortest poll pause.
pub(super) fn brief_wait(lock: &LockContext) -> Duration {
    let (shortest_poll_pause, _) = lock.config.poll_pause();
    shortest_poll_pause.saturating_mul(5)
}

pub(super) fn busy() -> AcquireError {
    AcquireError::Busy(Contended::default())
}

/// Returns how much of `wait` is left, or `None` if it has no end.
pub(super) fn time_left(lock: &LockContext, wait: Wait) -> Option<Duration> {
    match wait {
        Wait::Once => Some(Duration::ZERO),
        Wait::Until(end) => Some(end.saturating_since(lock.now())),
        Wait::Forever | _ => None,
    }
}

/// Returns a random number below `bound`, which must not be zero.
pub(super) fn random_below(lock: &LockContext, bound: u32) -> Result<u32, AcquireError> {
    let [a, b, c, d, ..] = lock.entropy().map_err(AcquireError::Entropy)?;
    Ok(u32::from_le_bytes([a, b, c, d]) % bound)
}

/// Returns whether `name` has a holder. The answer may be out of date, so it may affect the order
/// of waiters, but must never grant a lock (S27).
pub(super) async fn is_taken(store: &dyn Store, name: &LockName) -> Result<bool, StoreError> {
    Ok(store.inspect(name).await? != Inspection::Free)
}

/// Returns a lock that only orders the waiters of `lock`. It has a short TTL, no time limit and
/// no default record.
pub(super) fn for_ordering(lock: &LockContext, role: Role, options: Options) -> LockContext {
    let name = derived_name(&lock.name, role);
    let options = Options { time_limit: None, is_anonymous: true, ..options };
    let mut ordering = lock.derive(Arc::clone(&lock.store), name, options);
    let (shortest_ttl, _) = lock.store.profile().terms;
    ordering.config = lock.config.for_waiter(shortest_ttl);
    ordering
}

/// Returns `config` for a store with this `profile`, and another way of `waiting`.
pub(super) fn reconfigured(
    config: &LeaseConfig,
    profile: Profile,
    waiting: Waiting,
) -> Result<LeaseConfig, LockError> {
    LeaseConfigBuilder::from(*config)
        .quantum(profile.quantum)
        .waiting(waiting)
        .build()
        .map_err(LockError::Config)
}
