use std::{ffi::c_char, time::Duration};

use tenure::{
    AcquireError,
    blocking::{Lock, Member, MultiLock, Pending, Semaphore},
};

use crate::{
    boundary::{Output, array, bytes, call, timeout},
    causes::{Causes, LastFailure},
    error::{Error, Result},
    handles,
    lease::tenure_client_lease,
    lease_state::{AnyGuard, Lease},
    options::{Settings, tenure_client_options},
    status::tenure_client_status::{self, TENURE_CLIENT_CANCELLED},
    store::tenure_client_store,
};

/// Acquires the lock `name`, and renews it in the background until it is released or lost. Locks are
/// not re-entrant: two threads exclude each other just as two processes do.
///
/// With a `timeout_ms` of 0 it does not wait for another holder, and with TENURE_CLIENT_FOREVER it
/// waits without a limit, even while the store is unreachable. Returns TENURE_CLIENT_BUSY if the lock
/// stays held, and TENURE_CLIENT_CANCELLED if the canceller in `options` is cancelled first. After
/// any error there is nothing to release.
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
        lease.write(unsafe { acquire(settings, &[member], timeout_ms) }?);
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
        settings.refuse_mode("tenure_client_acquire_all")?;
        // SAFETY: as above.
        lease.write(unsafe { acquire(settings, array("members", members, count)?, timeout_ms) }?);
        Ok(())
    })
}

/// # Safety
///
/// The name of each member is NULL, or valid during the call.
unsafe fn acquire(
    settings: Settings<'_>,
    members: &[tenure_client_member],
    timeout_ms: i64,
) -> Result<tenure_client_lease> {
    let mut attempt = Attempt::new(settings);
    let members = members.iter().map(|member| {
        // SAFETY: guaranteed by the caller.
        let name = unsafe { bytes("name", member.name, member.name_length) }?;
        in_mode(attempt.lock(name)?, member)
    });
    let locks = MultiLock::new(members.collect::<Result<Vec<_>>>()?)?;
    attempt.wait(locks.begin_acquire(timeout(timeout_ms)?), AnyGuard::Locks)
}

fn in_mode(lock: Lock, member: &tenure_client_member) -> Result<Member> {
    Ok(match (member.shared != 0, member.limit, member.slots_only != 0) {
        (false, 0, false) => Member::lazy_writer(lock),
        (true, 0, false) => Member::reader(lock)?,
        (_, 0, true) => return Err(Error::argument("`slots_only` needs a `limit`")),
        (true, ..) => return Err(Error::argument("set either `shared` or `limit`, not both")),
        (false, limit, false) => Semaphore::from_lock(lock, limit)?.into(),
        (false, limit, true) => Semaphore::slots_only(lock, limit)?.into(),
    })
}

/// One call that waits for a lease.
pub(crate) struct Attempt<'a> {
    settings: Settings<'a>,
    failure: LastFailure,
    /// The effective grace period, which is the same for all locks of the attempt.
    grace: Duration,
    /// Likewise, the effective timeout of one request.
    attempt_timeout: Duration,
}

impl<'a> Attempt<'a> {
    pub(crate) fn new(settings: Settings<'a>) -> Self {
        Self {
            settings,
            failure: LastFailure::default(),
            grace: Duration::ZERO,
            attempt_timeout: Duration::ZERO,
        }
    }

    pub(crate) fn lock(&mut self, name: &[u8]) -> Result<Lock> {
        let lock = self.failure.record(self.settings.builder(name)).build()?;
        self.grace = lock.config().grace();
        self.attempt_timeout = lock.config().attempt_timeout();
        Ok(lock)
    }

    /// Waits for the grant, and returns a new handle for it.
    pub(crate) fn wait<G>(
        self,
        pending: Pending<'_, std::result::Result<G, AcquireError>>,
        wrap: fn(G) -> AnyGuard,
    ) -> Result<tenure_client_lease> {
        let guard = pending.wait_or_cancel(&self.settings.cancel).ok_or_else(|| {
            let message = format!("the wait for the lock was cancelled{}", self.failure.clause());
            Error::new(TENURE_CLIENT_CANCELLED, message)
        })??;
        let at_most = Some(self.settings.options.at_most_ms).filter(|limit| *limit != 0);
        let causes = Causes::new(self.failure, at_most.map(Duration::from_millis), self.grace);
        let lease = Lease::new(wrap(guard), causes, self.attempt_timeout);
        Ok(tenure_client_lease { id: handles::insert(lease) })
    }
}
