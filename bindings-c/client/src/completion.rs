//! The asynchronous functions, which report their results to a completion callback.

use std::{
    ffi::{c_char, c_void},
    sync::atomic::AtomicPtr,
};

use tenure::Leader;

use crate::{
    acquire::{acquire, tenure_client_member},
    boundary::{array, bytes, call},
    canceller::tenure_client_canceller,
    dispatcher::Dispatcher,
    election::{Observer, campaign, export, tenure_client_leader, tenure_client_observer},
    ending::Ending,
    error::{Error, Result},
    handles,
    lease::tenure_client_lease,
    lease_state::{Lease, either, released},
    loss::notice,
    options::{Settings, tenure_client_options},
    period::tenure_client_schedule,
    status::tenure_client_status::{self, TENURE_CLIENT_CANCELLED, TENURE_CLIENT_OK},
    store::tenure_client_store,
};

/// The result of an asynchronous function. Later versions may add fields at the end.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_result {
    /// What the blocking function would have returned.
    pub status: tenure_client_status,
    /// As from tenure_client_error_message(), or "" after a success. Valid during the completion.
    pub message: *const c_char,
    /// Likewise, as from tenure_client_error_code().
    pub code: *const c_char,
    /// The lease of an acquire or a campaign that has succeeded. Release it.
    pub lease: tenure_client_lease,
    /// The leader that an observer has seen. Free its value.
    pub leader: tenure_client_leader,
}

/// Receives the result of a function whose name ends in _async. Such a function copies its arguments,
/// and holds no thread while it waits. If it returns TENURE_CLIENT_OK, the completion is called exactly
/// once, possibly before it returns. Otherwise the completion is never called.
///
/// All completions run on one thread of the library, whose signals are blocked. One that blocks delays
/// all asynchronous functions, but no renewal. It must not wait for a lock, throw or longjmp.
pub type tenure_client_completion =
    Option<unsafe extern "C" fn(data: *mut c_void, result: *const tenure_client_result)>;

/// The asynchronous form of tenure_client_acquire_all(), or with a `schedule` that is not NULL, of
/// tenure_client_acquire_scheduled(). A wait that is cancelled just after its grant still succeeds.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_acquire_async(
    store: tenure_client_store,
    members: *const tenure_client_member,
    count: usize,
    schedule: *const tenure_client_schedule,
    options: *const tenure_client_options,
    timeout_ms: i64,
    completion: tenure_client_completion,
    data: *mut c_void,
) -> tenure_client_status {
    // SAFETY: the header requires valid pointers, and a completion that accepts `data`.
    unsafe {
        begin(completion, data, || {
            let settings = Settings::read(store, options)?;
            settings.ensure_no_mode("tenure_client_acquire_async")?;

            // A schedule is optional: it is read as an array of one element, or of none if NULL.
            let schedule = array("schedule", schedule, (!schedule.is_null()).into())?;
            let period = schedule.first().map(tenure_client_schedule::period).transpose()?;
            let lease = acquire(&settings, array("members", members, count)?, period, timeout_ms)?;
            Ok(async { lease.await.map(Value::Lease) })
        })
    }
}

/// The asynchronous form of tenure_client_campaign().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_campaign_async(
    store: tenure_client_store,
    name: *const c_char,
    name_length: usize,
    value: *const c_char,
    value_length: usize,
    options: *const tenure_client_options,
    timeout_ms: i64,
    completion: tenure_client_completion,
    data: *mut c_void,
) -> tenure_client_status {
    // SAFETY: the header requires valid pointers, and a completion that accepts `data`.
    unsafe {
        begin(completion, data, || {
            let settings = Settings::read(store, options)?;
            settings.ensure_no_mode("tenure_client_campaign_async")?;
            let name = bytes("name", name, name_length)?;
            let value = bytes("value", value, value_length)?;
            let lease = campaign(&settings, name, value, timeout_ms)?;
            Ok(async { lease.await.map(Value::Lease) })
        })
    }
}

/// The asynchronous form of tenure_client_observer_next(), with a canceller in place of the timeout.
/// The canceller may be zero. A wait that is cancelled loses no change.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_observer_next_async(
    observer: tenure_client_observer,
    canceller: tenure_client_canceller,
    completion: tenure_client_completion,
    data: *mut c_void,
) -> tenure_client_status {
    let wait = || {
        let observer = handles::get::<Observer>(observer.id)?;
        let canceller = canceller.get()?;
        Ok(async move {
            let cancelled = || Error::new(TENURE_CLIENT_CANCELLED, "the wait was cancelled");
            let change = canceller.token.run_until_cancelled(observer.next()).await;
            change.ok_or_else(cancelled)?.map(Value::Leader)
        })
    };
    // SAFETY: the header requires a completion that accepts `data`.
    unsafe { begin(completion, data, wait) }
}

/// The asynchronous form of tenure_client_wait_stopping(), without a timeout. A release completes it
/// with TENURE_CLIENT_INVALID_HANDLE, but does not wait for the completion.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_wait_stopping_async(
    lease: tenure_client_lease,
    completion: tenure_client_completion,
    data: *mut c_void,
) -> tenure_client_status {
    let wait = || {
        let lease = handles::get::<Lease>(lease.id)?;
        let stopping = lease.with(|any| either!(any, guard => guard.begin_wait_stopping()))?;
        Ok(async move { Err(stopping.await.map_or_else(released, |it| notice(&lease, it))) })
    };
    // SAFETY: the header requires a completion that accepts `data`.
    unsafe { begin(completion, data, wait) }
}

/// Like tenure_client_wait_stopping_async(), but waits through the grace period.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_wait_lost_async(
    lease: tenure_client_lease,
    completion: tenure_client_completion,
    data: *mut c_void,
) -> tenure_client_status {
    let wait = || {
        let lease = handles::get::<Lease>(lease.id)?;
        let lost = lease.with(|any| either!(any, guard => guard.begin_wait_lost()))?;
        Ok(async move { Err(lost.await.map_or_else(released, |reason| lease.causes.lost(reason))) })
    };
    // SAFETY: the header requires a completion that accepts `data`.
    unsafe { begin(completion, data, wait) }
}

/// The asynchronous form of tenure_client_release(). After TENURE_CLIENT_OK the handle is invalid. Like
/// every release, the call itself waits for the lease's running callbacks and fence requests.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_release_async(
    lease: tenure_client_lease,
    completion: tenure_client_completion,
    data: *mut c_void,
) -> tenure_client_status {
    let wait = || Ending::release(Lease::remove(lease.id)?).map(finish);
    // SAFETY: the header requires a completion that accepts `data`.
    unsafe { begin(completion, data, wait) }
}

/// Like tenure_client_release_async(), for tenure_client_done().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_done_async(
    lease: tenure_client_lease,
    completion: tenure_client_completion,
    data: *mut c_void,
) -> tenure_client_status {
    let wait = || Ending::done(Lease::remove(lease.id)?).map(finish);
    // SAFETY: the header requires a completion that accepts `data`.
    unsafe { begin(completion, data, wait) }
}

async fn finish(ending: Ending) -> Result<Value> {
    ending.finish().await.map(|()| Value::None)
}

/// What a successful wait returns.
enum Value {
    None,
    Lease(tenure_client_lease),
    Leader(Option<Leader>),
}

/// Runs the body of an asynchronous function. `wait` is called last, so nothing fails after it.
///
/// # Safety
///
/// Another thread may call `completion` with `data` once.
unsafe fn begin<F: Future<Output = Result<Value>> + Send + 'static>(
    completion: tenure_client_completion,
    data: *mut c_void,
    wait: impl FnOnce() -> Result<F>,
) -> tenure_client_status {
    call(|| {
        let completion = completion.ok_or_else(|| Error::argument("`completion` is NULL"))?;
        let dispatcher = Dispatcher::get()?;
        // An `AtomicPtr` can be sent to another thread.
        let data = AtomicPtr::new(data);
        dispatcher.run(wait()?, move |value| {
            let mut result = tenure_client_result {
                status: TENURE_CLIENT_OK,
                message: c"".as_ptr(),
                code: c"".as_ptr(),
                lease: tenure_client_lease::default(),
                leader: tenure_client_leader::default(),
            };
            let error = value.and_then(|value| result.set(value)).err();
            if let Some(Error { status, message, code }) = &error {
                result.status = *status;
                result.message = message.as_ptr();
                result.code = code.as_ptr();
            }
            // SAFETY: guaranteed by the caller.
            unsafe { completion(data.into_inner(), &raw const result) };
        });
        Ok(())
    })
}

impl tenure_client_result {
    fn set(&mut self, value: Value) -> Result {
        match value {
            Value::None => {}
            Value::Lease(lease) => self.lease = lease,
            Value::Leader(leader) => self.leader = export(leader)?,
        }
        Ok(())
    }
}
