//! The functions that inspect and release a lease.

use std::ffi::c_char;

use tenure::{ReadToken, Role, Token};

use crate::{
    boundary::{Output, TENURE_CLIENT_FOREVER, allocate, bytes, call},
    ending::Ending,
    error::{Error, Result},
    handles,
    lease_state::{AnyGuard, Lease, either},
    status::tenure_client_status::{self, TENURE_CLIENT_UNCONFIRMED},
};

/// An acquired lock, read lock, permit, multi-lock or leadership. Release it even after it is lost,
/// to free the handle.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct tenure_client_lease {
    /// Opaque; 0 is no lease.
    pub id: u64,
}

/// Writes the fencing token, which stays the same for the whole lease and after its loss. Send it
/// with every write. A read lock or a multi-lock gives TENURE_CLIENT_INVALID_ARGUMENT: use
/// tenure_client_get_holding() for those.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_token(
    lease: tenure_client_lease,
    token: *mut u64,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let output = unsafe { Output::new("token", token) }?;
        let cause = match holdings(lease)?[..] {
            [tenure_client_holding { token: 0, .. }] => "a read lock has no token for writes",
            [tenure_client_holding { token, .. }] => {
                output.write(token);
                return Ok(());
            }
            _ => "a multi-lock has a token for each member",
        };
        Err(Error::argument(format!("{cause}: use tenure_client_get_holding()")))
    })
}

/// What a lease holds of one lock.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_holding {
    /// The token for writes, or 0 for a read lock. A permit's token is that of its slot: keep one
    /// fence for each slot.
    pub token: u64,
    /// The token for the read functions of a fence. It is 0 for an exclusive lock, and with
    /// `slots_only`. Never use it for a write.
    pub read_token: u64,
    /// A permit's slot, from 0 and below the limit. Otherwise -1.
    pub slot: i64,
}

/// Writes the tokens of the member at `index`, in the order that was passed to
/// tenure_client_acquire_all(). Any other lease has only index 0.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_get_holding(
    lease: tenure_client_lease,
    index: usize,
    holding: *mut tenure_client_holding,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let output = unsafe { Output::new("holding", holding) }?;
        let all = holdings(lease)?;
        let invalid = || Error::argument(format!("`index` must be below {}", all.len()));
        output.write(*all.get(index).ok_or_else(invalid)?);
        Ok(())
    })
}

/// Writes the name of a semaphore's slot, followed by a NUL. It is also the name of the slot's fence.
/// Free it with free().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_slot_name(
    name: *const c_char,
    name_length: usize,
    slot: u32,
    slot_name: *mut *mut c_char,
    slot_name_length: *mut usize,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (output, length, name) = unsafe {
            (
                Output::handle("slot_name", slot_name)?,
                Output::new("slot_name_length", slot_name_length)?,
                bytes("name", name, name_length)?,
            )
        };
        let joined = [name, Role::Slot(slot).to_string().as_bytes()].concat();
        output.write(allocate(&joined)?);
        length.write(joined.len());
        Ok(())
    })
}

/// Reads the clock, and returns TENURE_CLIENT_OK if the lease is held, even in its grace period, or
/// else TENURE_CLIENT_LEASE_LOST. Unless `remaining_ms` is NULL, writes the time until the deadline,
/// or TENURE_CLIENT_FOREVER for a session lock, which has none.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_held(
    lease: tenure_client_lease,
    remaining_ms: *mut i64,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let output = || unsafe { Output::new("remaining_ms", remaining_ms) };
        let output = (!remaining_ms.is_null()).then(output).transpose()?;
        let lease = handles::get::<Lease>(lease.id)?;
        // Both a lost lease and a session lock have no remaining time. So check the lease after
        // reading that time, in case the deadline passes in between.
        let remaining = lease.with(|any| either!(any, guard => guard.remaining()))?;
        lease.check()?;
        let remaining = remaining.and_then(|time| time.as_millis().try_into().ok());
        output.inspect(|output| output.write(remaining.unwrap_or(TENURE_CLIENT_FOREVER)));
        Ok(())
    })
}

/// Releases the lease, and waits for the store to confirm that, for at most 5 s or the timeout of one
/// request if that is longer. The release then goes on in the background. The handle is invalid
/// afterwards, whatever the status.
///
/// Returns TENURE_CLIENT_LEASE_LOST if the lease was lost before this call, or the store no longer had
/// it, so that the work may have overlapped with another holder's. TENURE_CLIENT_UNCONFIRMED means that
/// no loss is known.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_release(lease: tenure_client_lease) -> tenure_client_status {
    call(|| Ending::release(Lease::remove(lease.id)?)?.wait())
}

/// Like tenure_client_release(), but does not wait for the store, and so cannot report a loss that only
/// the store knows of. For event loops.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_begin_release(lease: tenure_client_lease) -> tenure_client_status {
    call(|| Lease::remove(lease.id)?.begin_release()?.0)
}

/// Waits at most 2 s for the releases that run in the background, after
/// tenure_client_begin_release() or a cancelled wait. Leases that are held are left to expire.
///
/// exit() does this by itself. Call it before _exit() or exec(), and before a Go program ends.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_finish_releases() -> tenure_client_status {
    call(|| {
        let unfinished = || Error::new(TENURE_CLIENT_UNCONFIRMED, "a release is not confirmed yet");
        tenure::finish_releases().then_some(()).ok_or_else(unfinished)
    })
}

fn holdings(lease: tenure_client_lease) -> Result<Vec<tenure_client_holding>> {
    let convert = |holding: &tenure::Holding| tenure_client_holding {
        token: holding.token().map_or(0, Token::get),
        read_token: holding.read_token().map_or(0, ReadToken::get),
        slot: holding.slot().map_or(-1, i64::from),
    };
    handles::get::<Lease>(lease.id)?.with(|any| match any {
        AnyGuard::Locks(guard) => guard.holdings().iter().map(convert).collect(),
        AnyGuard::Leader(leadership) => {
            vec![tenure_client_holding { token: leadership.token().get(), read_token: 0, slot: -1 }]
        }
    })
}
