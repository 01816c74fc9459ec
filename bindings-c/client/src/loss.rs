//! The ways to learn that a lease is ending: waits, callbacks and file descriptors.

use std::{
    ffi::{c_char, c_int, c_void},
    sync::{Arc, atomic::AtomicPtr},
    time::Duration,
};

use tenure::{Stopping, blocking::Pending};

use crate::{
    boundary::{Output, array, call, timeout},
    error::{Error, Result},
    handles,
    lease::tenure_client_lease,
    lease_state::{Lease, either, released},
    status::tenure_client_status::{self, TENURE_CLIENT_INVALID_HANDLE},
    trigger::Trigger,
};

/// Waits at most `timeout_ms` for the work to have to stop. Returns TENURE_CLIENT_OK after the timeout
/// if the work can go on, TENURE_CLIENT_STOPPING in the grace period, TENURE_CLIENT_LEASE_LOST after a
/// loss, and TENURE_CLIENT_INVALID_HANDLE as soon as another thread releases the lease.
///
/// Use it as the sleep of a loop, or with a timeout of 0 as the check before each step. There is no
/// grace period if the store reports that the lease is gone, or if its session ends.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_wait_stopping(
    lease: tenure_client_lease,
    timeout_ms: i64,
) -> tenure_client_status {
    call(|| {
        let lease = handles::get::<Lease>(lease.id)?;
        let pending = lease.with(|any| either!(any, guard => guard.begin_wait_stopping()))?;
        match wait(pending, timeout_ms)? {
            Some(stopping) => Err(notice(&lease, stopping)),
            None => Ok(()),
        }
    })
}

/// Like tenure_client_wait_stopping(), but waits through the grace period.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_wait_lost(
    lease: tenure_client_lease,
    timeout_ms: i64,
) -> tenure_client_status {
    call(|| {
        let lease = handles::get::<Lease>(lease.id)?;
        let pending = lease.with(|any| either!(any, guard => guard.begin_wait_lost()))?;
        match wait(pending, timeout_ms)? {
            Some(reason) => Err(lease.causes.lost(reason)),
            None => Ok(()),
        }
    })
}

/// Receives TENURE_CLIENT_STOPPING or TENURE_CLIENT_LEASE_LOST, and a message that is valid during
/// the call. It runs on a thread of the library, whose signals are blocked. It may block and call any
/// function here, but must not throw or longjmp.
pub type tenure_client_callback = Option<
    unsafe extern "C" fn(data: *mut c_void, status: tenure_client_status, message: *const c_char),
>;

/// Calls `callback` once, when the grace period begins or the lease is lost without one, or soon if
/// that has happened already. A lease can have any number of callbacks.
///
/// A release waits for callbacks that are running on other threads, and none starts afterwards. So
/// `data` can be freed after the release, and a callback must not wait for the thread that releases.
/// If a callback has released the lease, the owner's release gives TENURE_CLIENT_INVALID_HANDLE, and
/// still waits for it. Only a release from within another callback does not wait in that case.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_on_stopping(
    lease: tenure_client_lease,
    callback: tenure_client_callback,
    data: *mut c_void,
) -> tenure_client_status {
    call(|| {
        let lease = handles::get::<Lease>(lease.id)?;
        // SAFETY: the header requires a callback that accepts `data` until the release.
        let callback = unsafe { bind(&lease, callback, data, notice) }?;
        lease.with(|any| either!(any, guard => guard.on_stopping(callback)))
    })
}

/// Like tenure_client_on_stopping(), but only for the loss.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_on_lost(
    lease: tenure_client_lease,
    callback: tenure_client_callback,
    data: *mut c_void,
) -> tenure_client_status {
    call(|| {
        let lease = handles::get::<Lease>(lease.id)?;
        let describe = |lease: &Lease, reason| lease.causes.lost(reason);
        // SAFETY: the header requires a callback that accepts `data` until the release.
        let callback = unsafe { bind(&lease, callback, data, describe) }?;
        lease.with(|any| either!(any, guard => guard.on_lost(callback)))
    })
}

/// Opens a descriptor for poll(), epoll or kqueue. It becomes readable, and stays so, when the grace
/// period begins or the lease is lost or released; tenure_client_wait_stopping() then says which. A
/// read returns end of file. The descriptor is close-on-exec, and is yours to close at any time.
/// On Windows this returns TENURE_CLIENT_UNSUPPORTED: set an event from a callback instead.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_stopping_fd(
    lease: tenure_client_lease,
    fd: *mut c_int,
) -> tenure_client_status {
    // SAFETY: the header requires valid pointers.
    call(|| unsafe {
        open(fd, lease, |lease, trigger| {
            lease.with(|any| either!(any, guard => guard.on_stopping(|_| drop(trigger))))
        })
    })
}

/// Like tenure_client_stopping_fd(), but not readable in the grace period.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_lost_fd(
    lease: tenure_client_lease,
    fd: *mut c_int,
) -> tenure_client_status {
    // SAFETY: the header requires valid pointers.
    call(|| unsafe {
        open(fd, lease, |lease, trigger| {
            lease.with(|any| either!(any, guard => guard.on_lost(|_| drop(trigger))))
        })
    })
}

/// Like tenure_client_held() for `count` leases, but also renews them, because a store may have
/// dropped one unnoticed. Call it before a commit that precedes their release. With
/// TENURE_CLIENT_LEASE_LOST, it writes the index of a lost lease to `lost`.
///
/// It waits for at most one request's timeout, and a quarter of any lease's remaining time. A store
/// that fails or does not answer has reported no loss, and SQLite is not asked.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_confirm(
    leases: *const tenure_client_lease,
    count: usize,
    lost: *mut usize,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (ids, output) =
            unsafe { (array("leases", leases, count)?, Output::new("lost", lost)?) };
        let leases = ids.iter().map(|lease| handles::get::<Lease>(lease.id));
        let leases = leases.collect::<Result<Vec<_>>>()?;

        let mut watches = Vec::new();
        for lease in &leases {
            watches.push(lease.with(|any| either!(any, guard => guard.as_async().watch()))?);
        }
        let Some((index, loss)) = Pending::new(tenure::find_loss(watches)).wait() else {
            return Ok(());
        };
        output.write(index);
        Err(leases[index].causes.lost(loss.reason))
    })
}

/// Waits for `pending`. Returns its event, `None` after the timeout, or an error if the lease is
/// released first.
fn wait<T>(mut pending: Pending<'_, Option<T>>, timeout_ms: i64) -> Result<Option<T>> {
    let waited = pending.wait_timeout(timeout(timeout_ms)?.unwrap_or(Duration::MAX));
    waited.map(|event| event.ok_or_else(released)).transpose()
}

/// Describes the grace period, or the loss if that has happened too.
pub(crate) fn notice(lease: &Lease, stopping: Stopping) -> Error {
    lease.check().err().unwrap_or_else(|| lease.causes.stopping(stopping.remaining))
}

/// Wraps a C callback in a closure that does nothing after the release.
///
/// # Safety
///
/// Any thread may call `callback` with `data` until `lease` is released.
unsafe fn bind<T>(
    lease: &Arc<Lease>,
    callback: tenure_client_callback,
    data: *mut c_void,
    describe: fn(&Lease, T) -> Error,
) -> Result<impl FnOnce(T) + Send + use<T>> {
    let callback = callback.ok_or_else(|| Error::argument("`callback` is NULL"))?;
    let lease = Arc::clone(lease);
    // An `AtomicPtr` can be sent to another thread.
    let data = AtomicPtr::new(data);
    Ok(move |event| {
        let Error { status, message, .. } = describe(&lease, event);
        if status != TENURE_CLIENT_INVALID_HANDLE {
            // SAFETY: guaranteed by the caller, and `run` does not overlap with a release's end.
            lease
                .callbacks
                .run(|| unsafe { callback(data.into_inner(), status, message.as_ptr()) });
        }
    })
}

/// Writes a new descriptor to `fd`, and passes its trigger to `subscribe`.
///
/// # Safety
///
/// `fd` is NULL, misaligned, or valid for writing.
unsafe fn open(
    fd: *mut c_int,
    lease: tenure_client_lease,
    subscribe: impl FnOnce(&Lease, Trigger) -> Result,
) -> Result {
    // SAFETY: guaranteed by the caller.
    let output = unsafe { Output::new("fd", fd) }?;
    let lease = handles::get::<Lease>(lease.id)?;
    output.write(Trigger::open(|trigger| subscribe(&lease, trigger))?);
    Ok(())
}
