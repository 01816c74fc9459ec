//! The functions that acquire one lock or several, and the wait that all acquires share.

use std::{
    collections::BTreeMap,
    ffi::c_char,
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure::{
    Access, AcquireError, Contended, Due, Outcome, Period, Request, StoreError,
    blocking::{Lock, Pending},
};
use tenure_support::locked;

use crate::{
    boundary::{Output, array, bytes, call, timeout},
    canceller::Canceller,
    causes::{Causes, LastFailure},
    error::{Error, Result},
    lease::tenure_client_lease,
    lease_state::{AnyGuard, Lease},
    options::{Settings, tenure_client_options},
    status::tenure_client_status,
    store::tenure_client_store,
};

/// Acquires the lock `name`, and renews it in the background until it is released or lost. Locks are
/// not re-entrant: two threads exclude each other just as two processes do.
///
/// With a `timeout_ms` of 0 it does not wait for another holder, and with TENURE_CLIENT_FOREVER it
/// waits without a limit, even while the store is unreachable. Returns TENURE_CLIENT_BUSY if the lock
/// stays held, and TENURE_CLIENT_CANCELLED if the canceller in `options` is cancelled first. After
/// any error there is nothing to release.
///
/// If only another waiter's reservation has kept it from a free lock, the wait ends with one try,
/// which adds a round trip and at most 1 s.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_acquire(
    store: tenure_client_store,
    name: *const c_char,
    name_length: usize,
    options: *const tenure_client_options,
    timeout_ms: i64,
    lease: *mut tenure_client_lease,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (lease, settings) =
            unsafe { (Output::handle("lease", lease)?, Settings::read(store, options)?) };
        let tenure_client_options { shared, limit, slots_only, .. } = settings.options;
        let member = tenure_client_member { name, name_length, shared, limit, slots_only };
        // SAFETY: as above.
        lease.write(unsafe { acquire(&settings, &[member], None, timeout_ms) }?.wait()?);
        Ok(())
    })
}

/// One lock of a multi-lock.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_member {
    /// The lock's name.
    pub name: *const c_char,
    /// The number of bytes in `name`.
    pub name_length: usize,
    /// As in tenure_client_options.
    pub shared: u32,
    /// As in tenure_client_options.
    pub limit: u32,
    /// As in tenure_client_options.
    pub slots_only: u32,
}

/// Like tenure_client_acquire(), for several locks with different names: all or none. Two such calls
/// never deadlock, whatever the order of their members. The one lease ends when any member's does.
/// Each member has its own mode, so `shared`, `limit` and `slots_only` must be 0 in `options`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_acquire_all(
    store: tenure_client_store,
    members: *const tenure_client_member,
    count: usize,
    options: *const tenure_client_options,
    timeout_ms: i64,
    lease: *mut tenure_client_lease,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (lease, settings) =
            unsafe { (Output::handle("lease", lease)?, Settings::read(store, options)?) };
        settings.ensure_no_mode("tenure_client_acquire_all")?;
        // SAFETY: as above.
        let acquiring =
            unsafe { acquire(&settings, array("members", members, count)?, None, timeout_ms) }?;
        lease.write(acquiring.wait()?);
        Ok(())
    })
}

/// Checks the arguments of an acquire, and returns its wait.
///
/// # Safety
///
/// The name of each member is NULL, or valid during the call.
pub(crate) unsafe fn acquire(
    settings: &Settings<'_>,
    members: &[tenure_client_member],
    period: Option<Period>,
    timeout_ms: i64,
) -> Result<Acquiring> {
    let mut attempt = Attempt::new(settings);
    let locks = members.iter().map(|member| {
        // SAFETY: guaranteed by the caller.
        let name = unsafe { bytes("name", member.name, member.name_length) }?;
        Ok((attempt.lock(settings, name)?.as_async().clone(), member.access()?))
    });
    let mut request = Request::new(locks.collect::<Result<Vec<_>>>()?)?;
    if let Some(period) = period {
        request = request.period(period)?;
    }
    let timeout = timeout(timeout_ms)?;
    Ok(attempt.wait(async move {
        match request.acquire(timeout).await? {
            Outcome::Granted(guard, due) => Ok((AnyGuard::Locks(guard.into()), due)),
            Outcome::Skipped(skip) => Err(skip.into()),
        }
    }))
}

impl tenure_client_member {
    pub(crate) fn access(&self) -> Result<Access> {
        // The three fields are `shared`, `limit` (0 for none) and `slots_only`.
        match (self.shared != 0, self.limit, self.slots_only != 0) {
            (false, 0, false) => Ok(Access::Exclusive),
            (true, 0, false) => Ok(Access::Shared),
            (_, 0, true) => Err(Error::argument("`slots_only` needs a `limit`")),
            (true, ..) => Err(Error::argument("set either `shared` or `limit`, not both")),
            (false, limit, slots_only) => Ok(Access::Permit { limit, slots_only }),
        }
    }
}

/// A wait for a lease, which a thread or the dispatcher can perform.
pub(crate) type Acquiring = Pending<'static, Result<tenure_client_lease>>;

/// For each lock of a call, a function that returns the holder or the failure that blocks it. The
/// keys are the locks' names, which sort in the order in which the locks are acquired.
type Obstacles =
    BTreeMap<Vec<u8>, Box<dyn Fn() -> Option<std::result::Result<Contended, StoreError>> + Send>>;

/// One call that waits for a lease.
pub(crate) struct Attempt {
    canceller: Arc<Canceller>,
    obstacles: Obstacles,
    /// The name of the lock at which the call last met a holder or a failure.
    reached: Arc<Mutex<Vec<u8>>>,
    at_most: Option<Duration>,
    failure: LastFailure,
    /// The effective grace period, which is the same for all locks of the attempt.
    grace: Duration,
    /// Likewise, the effective timeout of one request.
    attempt_timeout: Duration,
    /// Likewise, the effective TTL.
    ttl: Duration,
}

impl Attempt {
    pub(crate) fn new(settings: &Settings<'_>) -> Self {
        let at_most = Some(settings.options.at_most_ms).filter(|limit| *limit != 0);
        Self {
            canceller: Arc::clone(&settings.canceller),
            obstacles: Obstacles::new(),
            reached: Arc::default(),
            at_most: at_most.map(Duration::from_millis),
            failure: LastFailure::default(),
            grace: Duration::ZERO,
            attempt_timeout: Duration::ZERO,
            ttl: Duration::ZERO,
        }
    }

    /// Builds one lock of the call, with callbacks that record its progress and its failures.
    pub(crate) fn lock(&mut self, settings: &Settings<'_>, name: &[u8]) -> Result<Lock> {
        let failure = self.failure.clone();
        let reached = Arc::clone(&self.reached);
        let own_name = name.to_vec();
        let mark_reached = move || locked(&reached).clone_from(&own_name);
        let mut builder = settings.builder(name);

        // Only a cancelled wait is explained, and finding its obstacle early can cost a request.
        let is_cancellable = settings.options.canceller.id != 0;
        if is_cancellable {
            let on_contended = mark_reached.clone();
            builder = builder.on_contended(move |_| on_contended());
        }
        let builder = builder.on_failure(move |error| {
            mark_reached();
            failure.record(error);
        });
        let lock = builder.build()?;

        if is_cancellable {
            self.obstacles.insert(name.to_vec(), Box::new(lock.as_async().track_obstacle()));
        }
        self.grace = lock.config().grace();
        self.attempt_timeout = lock.config().attempt_timeout();
        self.ttl = lock.config().ttl();
        Ok(lock)
    }

    /// Returns the wait for `grant`, unless the canceller comes first. It ends with a new handle.
    pub(crate) fn wait(
        self,
        grant: impl Future<Output = Result<(AnyGuard, Option<Due>)>> + Send + 'static,
    ) -> Acquiring {
        Pending::new(async move {
            let has_begun = !self.canceller.token.is_cancelled();
            let (guard, due) = tokio::select! {
                biased;
                () = self.canceller.token.cancelled() => {
                    let explain = || explain(&self.obstacles, locked(&self.reached).clone());
                    return Err(self.canceller.end_wait(has_begun.then(explain)));
                }
                granted = grant => granted?,
            };
            let causes = Causes::new(self.failure, self.at_most, self.grace);
            let id = Lease::insert(guard, due, causes, self.attempt_timeout, self.ttl);
            Ok(tenure_client_lease { id })
        })
    }
}

/// Describes the first obstacle, searching from the lock that the call has `reached`.
fn explain(obstacles: &Obstacles, reached: Vec<u8>) -> Error {
    match obstacles.range(reached..).find_map(|(_, obstacle)| obstacle()) {
        Some(Ok(holder)) => AcquireError::Busy(holder).into(),
        Some(Err(error)) => {
            let message = format!("a request to the store failed: {error}");
            Error::new(error.kind().into(), message).with_code(error.code())
        }
        None => Error::new(
            tenure_client_status::TENURE_CLIENT_UNREACHABLE,
            "the store had not answered yet",
        ),
    }
}
