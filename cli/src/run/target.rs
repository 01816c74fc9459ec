//! One of the locks that a run wants, configured from the command line.

use std::{ffi::OsString, sync::Arc, time::Duration};

use tenure::{
    Access, ConfigError, Drift, Fencing, LeaseConfig, Lock, LockBuilder, LockError, Store,
};
use tenure_core::TimeLimit;
use tokio::time::timeout;

use super::request::Request;
use crate::{
    args,
    duration::{millis, typed},
    exit::Failure,
    holders::Holders,
    seen::SeenToken,
    store::{self, Address},
};

/// The shortest default grace period.
const MIN_GRACE: Duration = Duration::from_millis(100);

/// A lock, with the mode in which it is requested.
pub(super) struct Target {
    pub(super) name: OsString,
    pub(super) access: Access,
    pub(super) lock: Lock,
    /// The file that keeps the lock's highest token from run to run, if that is tracked.
    pub(super) seen: Option<SeenToken>,
}

impl Target {
    /// Builds the lock from the command line's options. `observe` adds the callbacks.
    pub(super) fn new(
        (name, mut access): (OsString, Access),
        request: &Request,
        address: &Address,
        store: &Arc<dyn Store>,
        observe: impl FnOnce(LockBuilder) -> LockBuilder,
    ) -> Result<Self, Failure> {
        let lock_name = store::lock_name(&name)?;
        let lease = &request.lease;
        let builder = |ttl| {
            let mut builder = Lock::builder(Arc::clone(store), lock_name.as_bytes()).ttl(ttl);
            if let Some(grace) = lease.grace {
                builder = builder.grace(grace);
            }
            if let Some(ppm) = lease.drift_ppm {
                builder = builder.drift(Drift::from_ppm(ppm));
            }
            if let Some(attempt_timeout) = lease.timeouts.attempt_timeout {
                builder = builder.attempt_timeout(attempt_timeout);
            }
            builder
        };
        let mut lock = observe(builder(lease.ttl)).identify(lease.label.as_deref());
        if address.is_folder() {
            // Polling a file is cheap, and nothing else reports its release.
            lock = lock.poll_pause(Duration::from_millis(20), Duration::from_millis(100));
        }
        let lock = lock.build().map_err(|error| {
            let works_without_drift = builder(lease.ttl).drift(Drift::DEFAULT).build().is_ok();
            let is_too_large =
                matches!(error, LockError::Config(ConfigError::DriftTooLarge { .. }));
            if is_too_large || works_without_drift {
                return Failure::usage(format_args!(
                    "--drift-ppm leaves no room in --ttl: {error}"
                ));
            }
            in_terms_of_options(&error, lease, |ttl| builder(ttl).build().is_ok())
        })?;

        // `--slots-only` takes effect only if the store has no shared locks.
        if let Access::Permit { slots_only, .. } = &mut access
            && store.shared().is_some()
        {
            *slots_only = false;
        }

        // Track the highest token only where it should always rise. The counters of a folder in
        // memory restart at every boot, and each slot of a semaphore has its own.
        let volatile = address.is_folder() && store.guarantees().fencing != Fencing::Durable;
        let tracked = !volatile && !matches!(access, Access::Permit { .. });
        let identity = if tracked { address.identity() } else { None };
        let seen = identity.and_then(|identity| SeenToken::of(&identity, &lock_name));
        if let Some(token) = seen.as_ref().and_then(SeenToken::recall) {
            lock.remember(token);
        }
        Ok(Self { name, access, lock, seen })
    }

    /// Reads who holds the lock. Returns no holder if the store does not answer.
    pub(super) async fn holders(&self) -> Holders {
        let store = self.lock.store();
        let name = self.lock.name();
        let read = async {
            let mut holders = Holders::read(&**store, name).await.ok()?;
            if let Access::Permit { limit, .. } = self.access {
                holders.add_permits(store, name, limit.try_into().ok()?).await.ok()?;
            }
            // A waiting writer does not block another writer, and may be the caller itself.
            if self.access == Access::Exclusive {
                holders.waiting_writer = None;
            }
            Some(holders)
        };
        timeout(self.lock.config().attempt_timeout(), read).await.ok().flatten().unwrap_or_default()
    }
}

/// Combines `targets`, each in its mode.
pub(super) fn request(targets: &[Target]) -> Result<tenure::Request, Failure> {
    let refusal = |consequence: &str| {
        Failure::unsupported(format_args!(
            "this store has no shared locks, {consequence} (`tenure doctor` shows what a store \
             offers; a database may need `tenure store init` after an upgrade)"
        ))
    };
    match tenure::Request::new(targets.iter().map(|it| (it.lock.clone(), it.access))) {
        Err(LockError::NoSharedMode) => {
            Err(refusal("so --shared cannot be used: leave it out to run exclusively"))
        }
        Err(LockError::NeedsSlotsOnly) => Err(refusal(
            "so --limit would not exclude a run without it: add --slots-only to accept that",
        )),
        other => other.map_err(Failure::usage),
    }
}

/// Returns the time limit for `--at-most`. Without `--grace`, the grace period is at most a tenth
/// of the limit, or [`MIN_GRACE`] if that is longer.
pub(super) fn time_limit(
    limit: Duration,
    grace: Option<Duration>,
    config: &LeaseConfig,
) -> Result<TimeLimit, Failure> {
    let tenth = (limit / 10).max(MIN_GRACE);
    let time_limit = match TimeLimit::new(limit, grace, config) {
        Ok(default) if grace.is_none() && default.grace() > tenth => {
            TimeLimit::new(limit, Some(tenth), config)
        }
        other => other,
    };
    time_limit.map_err(|error| {
        let grace = typed(error.grace);
        Failure::usage(format_args!("--at-most must be longer than --grace, which is {grace}"))
    })
}

/// Explains invalid settings by naming the options to change. `works` returns whether another TTL
/// would be valid.
fn in_terms_of_options(
    error: &LockError,
    lease: &args::Lease,
    works: impl Fn(Duration) -> bool,
) -> Failure {
    let LockError::Config(cause) = error else { return Failure::usage(error) };
    if matches!(cause, ConfigError::TermTooLong { .. }) {
        return Failure::usage("--ttl must be at most 365d");
    }
    let options = [("--grace", lease.grace), ("--attempt-timeout", lease.timeouts.attempt_timeout)];
    let (names, given): (Vec<_>, Vec<_>) = options
        .into_iter()
        .filter_map(|(name, value)| Some((name, format!("{name} {}", typed(value?)))))
        .unzip();
    let names = names.join(" or ");
    let given = given.join(" and ");
    Failure::usage(match shortest_ttl(lease.ttl, works).map(typed) {
        Some(shortest) if given.is_empty() => format!(
            "--ttl must be at least {shortest}, to leave time for renewing the lock and stopping \
             the command"
        ),
        Some(shortest) => {
            format!(
                "--ttl must be at least {shortest} with {given}: raise --ttl, or shorten {names}"
            )
        }
        None if given.is_empty() => error.to_string(),
        None => format!("{names} is too long for any --ttl that this store allows"),
    })
}

/// Returns the shortest round TTL above `too_short` that `works`.
fn shortest_ttl(too_short: Duration, works: impl Fn(Duration) -> bool) -> Option<Duration> {
    let works = |millis| works(Duration::from_millis(millis));
    // Binary search, in milliseconds.
    let mut low = millis(too_short);
    let mut high = millis(LeaseConfig::MAX_TTL);
    if !works(high) {
        return None;
    }
    while low + 1 < high {
        let middle = low.midpoint(high);
        if works(middle) { high = middle } else { low = middle }
    }
    let step = if high < 1_000 { 10 } else { 1_000 };
    Some(Duration::from_millis(high.next_multiple_of(step)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grace_ms(limit: u64, grace: Option<u64>) -> Option<u128> {
        let limit = Duration::from_millis(limit);
        let grace = grace.map(Duration::from_millis);
        time_limit(limit, grace, &LeaseConfig::default()).ok().map(|it| it.grace().as_millis())
    }

    #[test]
    fn at_most_warns_one_grace_before() {
        assert_eq!(grace_ms(3_600_000, None), Some(3_000));
        assert_eq!(grace_ms(10_000, None), Some(1_000));
        assert_eq!(grace_ms(10_000, Some(8_000)), Some(8_000));
    }

    #[test]
    fn at_most_within_the_grace() {
        assert_eq!(grace_ms(100, None), Some(50));
        assert_eq!(grace_ms(2_000, Some(2_000)), None);
    }
}
