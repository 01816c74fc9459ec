//! Leader elections: campaigning, reading the leader, and observing changes.

use std::{ffi::c_char, time::Duration};

use tenure::{
    CancellationToken, Leader,
    blocking::{Election, Lock, Pending},
};
use tokio::sync::Mutex;

use crate::{
    acquire::{Acquiring, Attempt},
    boundary::{Output, allocate, bytes, call, timeout},
    error::{Error, Result},
    handles::{self, Object},
    lease::tenure_client_lease,
    lease_state::{AnyGuard, Lease},
    options::{Settings, tenure_client_options},
    status::tenure_client_status::{self, TENURE_CLIENT_CANCELLED, TENURE_CLIENT_UNCHANGED},
    store::{OpenStore, tenure_client_store},
};

/// Like tenure_client_acquire(), and then publishes `value`, such as this process's address. The
/// holder of the lease is the leader of the election `name`. Release the lease to resign.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_campaign(
    store: tenure_client_store,
    name: *const c_char,
    name_length: usize,
    value: *const c_char,
    value_length: usize,
    options: *const tenure_client_options,
    timeout_ms: i64,
    lease: *mut tenure_client_lease,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (lease, settings, name, value) = unsafe {
            (
                Output::handle("lease", lease)?,
                Settings::read(store, options)?,
                bytes("name", name, name_length)?,
                bytes("value", value, value_length)?,
            )
        };
        settings.ensure_no_mode("tenure_client_campaign")?;
        lease.write(campaign(&settings, name, value, timeout_ms)?.wait()?);
        Ok(())
    })
}

/// Checks the arguments of a campaign, and returns its wait.
pub(crate) fn campaign(
    settings: &Settings<'_>,
    name: &[u8],
    value: &[u8],
    timeout_ms: i64,
) -> Result<Acquiring> {
    let mut attempt = Attempt::new(settings);
    let election = Election::new(attempt.lock(settings, name)?)?;
    let leadership = election.begin_campaign(value, timeout(timeout_ms)?);
    Ok(attempt.wait(async { Ok((AnyGuard::Leader(leadership.await?), None)) }))
}

/// Publishes a new value for a lease from tenure_client_campaign(). It returns at once, and the value
/// is written as soon as the store is reachable.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_proclaim(
    lease: tenure_client_lease,
    value: *const c_char,
    value_length: usize,
) -> tenure_client_status {
    call(|| {
        let lease = handles::get::<Lease>(lease.id)?;
        // SAFETY: the header requires valid pointers.
        let value = unsafe { bytes("value", value, value_length) }?;
        lease.check()?;
        let proclaimed = lease.with(|any| match any {
            AnyGuard::Leader(leadership) => {
                leadership.proclaim(value);
                true
            }
            AnyGuard::Locks(_) => false,
        })?;
        let message = "only a lease from tenure_client_campaign() can publish a value";
        proclaimed.then_some(()).ok_or_else(|| Error::argument(message))
    })
}

/// An election's leader. All fields are zero if there is none.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct tenure_client_leader {
    /// The fencing token of the leadership.
    pub token: u64,
    /// The published value, followed by a NUL. Free it with free().
    pub value: *mut c_char,
    /// The number of bytes in `value`, without the NUL.
    pub value_length: usize,
}

/// Reads the leader of the election `name` from the store once.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_get_leader(
    store: tenure_client_store,
    name: *const c_char,
    name_length: usize,
    leader: *mut tenure_client_leader,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (leader, name) =
            unsafe { (Output::new("leader", leader)?, bytes("name", name, name_length)?) };
        leader.write(export(election(store, name)?.leader()?)?);
        Ok(())
    })
}

/// Follows the leader of an election, without campaigning.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct tenure_client_observer {
    /// Opaque; 0 is no observer.
    pub id: u64,
}

pub(crate) struct Observer {
    /// An async mutex, so that a thread's timeout also covers its wait for another thread.
    changes: Mutex<tenure::Observer>,
    closed: CancellationToken,
}

impl Object for Observer {
    const NAME: &'static str = "observer";
}

impl Observer {
    /// Waits for the next change of leader. No change is lost if the future is dropped.
    pub(crate) async fn next(&self) -> Result<Option<Leader>> {
        let changed = async { self.changes.lock().await.changed().await };
        let change = self.closed.run_until_cancelled(changed).await;
        change.ok_or_else(|| Error::new(TENURE_CLIENT_CANCELLED, "the observer was closed"))
    }
}

/// Creates an observer of the election `name`. Close it when it is no longer needed.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_observe(
    store: tenure_client_store,
    name: *const c_char,
    name_length: usize,
    observer: *mut tenure_client_observer,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (observer, name) =
            unsafe { (Output::handle("observer", observer)?, bytes("name", name, name_length)?) };
        let changes = Mutex::new(election(store, name)?.as_async().observe());
        let id = handles::insert(Observer { changes, closed: CancellationToken::new() });
        observer.write(tenure_client_observer { id });
        Ok(())
    })
}

/// Waits at most `timeout_ms` for a new leader, a new value, or the end of a leadership. The first
/// change is the current leader, if there is one. Returns TENURE_CLIENT_UNCHANGED after the timeout,
/// and TENURE_CLIENT_CANCELLED if another thread closes the observer.
///
/// The store is read about once a second, and only during these calls. If several threads wait, one
/// of them gets each change.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_observer_next(
    observer: tenure_client_observer,
    timeout_ms: i64,
    leader: *mut tenure_client_leader,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let leader = unsafe { Output::new("leader", leader) }?;
        let observer = handles::get::<Observer>(observer.id)?;
        let change = Pending::new(observer.next())
            .wait_timeout(timeout(timeout_ms)?.unwrap_or(Duration::MAX))
            .ok_or_else(|| Error::new(TENURE_CLIENT_UNCHANGED, "the leader did not change"))??;
        leader.write(export(change)?);
        Ok(())
    })
}

/// Cancels any wait for the observer, and closes the handle.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_observer_close(
    observer: tenure_client_observer,
) -> tenure_client_status {
    call(|| handles::remove::<Observer>(observer.id).map(|observer| observer.closed.cancel()))
}

fn election(store: tenure_client_store, name: &[u8]) -> Result<Election> {
    let store = handles::get::<OpenStore>(store.id)?.client.clone();
    Ok(Election::new(Lock::new(store, name)?)?)
}

/// Copies a leader into memory from C's allocator.
pub(crate) fn export(leader: Option<Leader>) -> Result<tenure_client_leader> {
    let Some(Leader { token, value, .. }) = leader else {
        return Ok(tenure_client_leader::default());
    };
    Ok(tenure_client_leader {
        token: token.get(),
        value: allocate(&value)?,
        value_length: value.len(),
    })
}
