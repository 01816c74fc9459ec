//! Detaches a lease, and extends or releases it by its ticket.

use std::{ffi::c_char, time::Duration};

use tenure::{Ticket, blocking};

use crate::{
    boundary::{Output, allocate, call, text},
    error::{Error, Result},
    handles,
    lease::tenure_client_lease,
    lease_state::{AnyGuard, Lease},
    status::tenure_client_status::{self, TENURE_CLIENT_LEASE_LOST, TENURE_CLIENT_UNSUPPORTED},
    store::{OpenStore, tenure_client_store},
};

/// Stops holding and renewing the lease, leaves it in the store, and writes its ticket: a string with
/// which any process can extend or release it. Free the ticket with free(). It is a secret, so keep it
/// out of logs and command lines. Two processes with one ticket would be two holders with one token, so
/// fence every write.
///
/// After TENURE_CLIENT_OK the handle is invalid, and the lease ends with its TTL unless it is extended.
/// Otherwise `*ticket` is NULL and the lease is unchanged, so release it or call this again:
/// TENURE_CLIENT_UNREACHABLE means that its last renewal failed or was not answered, and
/// TENURE_CLIENT_UNSUPPORTED that it is not a plain exclusive lock on a store with tickets.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_detach(
    lease: tenure_client_lease,
    ticket: *mut *mut c_char,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let output = unsafe { Output::handle("ticket", ticket) }?;
        let state = handles::get::<Lease>(lease.id)?;
        let detaching = state.with(|any| match any {
            AnyGuard::Locks(guard) => Ok(guard.as_async().detach_in_place()),
            AnyGuard::Leader(_) => Err(Error::new(
                TENURE_CLIENT_UNSUPPORTED,
                "a leadership cannot be detached: tickets are for plain exclusive locks",
            )),
        })??;
        let ticket = blocking::Pending::new(detaching).wait()?;
        // The lease is detached, so this releases nothing in the store. It only ends the handle and
        // its callbacks, unless another thread has just done so.
        drop(Lease::remove(lease.id).and_then(|state| state.begin_release()));
        output.write(allocate(ticket.expose().as_bytes())?);
        Ok(())
    })
}

/// Makes the ticket's lease last for at least `ttl_ms` from now, or with 0 for its own TTL. It never
/// shortens the lease. Unless `remaining_ms` is NULL, writes how long the caller can rely on it.
///
/// Returns TENURE_CLIENT_LEASE_LOST if the lease has ended, and TENURE_CLIENT_INVALID_ARGUMENT if the
/// ticket is malformed or from another store. A failed request is retried for 5 s, and at least once.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_extend_ticket(
    store: tenure_client_store,
    ticket: *const c_char,
    ttl_ms: u64,
    remaining_ms: *mut i64,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (ticket, output) = unsafe {
            let output =
                (!remaining_ms.is_null()).then(|| Output::new("remaining_ms", remaining_ms));
            (parse(ticket)?, output.transpose()?)
        };
        let ttl = (ttl_ms != 0).then(|| Duration::from_millis(ttl_ms));
        let store = handles::get::<OpenStore>(store.id)?;
        let left = blocking::ticket::extend(&store.client, &ticket, ttl)?;
        output.inspect(|output| output.write(left.as_millis().try_into().unwrap_or(i64::MAX)));
        Ok(())
    })
}

/// Releases the ticket's lease, and never a later holder's. The statuses are those of
/// tenure_client_extend_ticket(): after TENURE_CLIENT_LEASE_LOST, the work may have overlapped with
/// another holder's.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_release_ticket(
    store: tenure_client_store,
    ticket: *const c_char,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let ticket = unsafe { parse(ticket) }?;
        let store = handles::get::<OpenStore>(store.id)?;
        let ended = || Error::new(TENURE_CLIENT_LEASE_LOST, "the ticket's lease had already ended");
        blocking::ticket::release(&store.client, &ticket)?.then_some(()).ok_or_else(ended)
    })
}

/// Writes the fencing token of the ticket's lease. Nothing is sent to the store.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_ticket_token(
    ticket: *const c_char,
    token: *mut u64,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (ticket, output) = unsafe { (parse(ticket)?, Output::new("token", token)?) };
        output.write(ticket.token().get());
        Ok(())
    })
}

/// Writes the name of the ticket's lock, followed by a NUL. Free it with free(). Nothing is sent to the
/// store.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_ticket_name(
    ticket: *const c_char,
    name: *mut *mut c_char,
    name_length: *mut usize,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (output, length, ticket) = unsafe {
            (
                Output::handle("name", name)?,
                Output::new("name_length", name_length)?,
                parse(ticket)?,
            )
        };

        let name = ticket.name().as_bytes();
        output.write(allocate(name)?);
        length.write(name.len());
        Ok(())
    })
}

/// # Safety
///
/// The same as for [`text`].
unsafe fn parse(ticket: *const c_char) -> Result<Ticket> {
    // SAFETY: guaranteed by the caller.
    Ok(Ticket::parse(unsafe { text("ticket", ticket) }?)?)
}
