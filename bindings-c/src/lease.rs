//! Locks on one store: the C functions of the core's `Lease` state machine.

use tenure_core::{Instant, Lease, LeaseConfig};

use crate::{
    boundary::{OutParam, call, read},
    input::{tenure_input, token},
    opaque::{Opaque, init, open},
    output::{tenure_held, tenure_output},
    tenure_config,
    tenure_result::{self, TENURE_NOT_HELD},
};

/// The state machine of one client for one lock. You allocate it; its contents are private. It
/// holds no pointers and needs no destructor, so it can be discarded after TENURE_EVENT_CLOSED.
/// A language with a moving garbage collector can keep it in managed memory.
#[repr(C)]
#[derive(Debug)]
pub struct tenure_lease {
    opaque: [u64; 72],
}

impl Opaque for tenure_lease {
    type Inner = Lease;

    const MARK: u64 = u64::from_be_bytes(*b"tnrLease");
}

/// Initialises an idle state machine. Give each of your machines a different `instance`, which
/// identifies its requests.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_lease_init(
    lease: *mut tenure_lease,
    config: *const tenure_config,
    instance: u32,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let config = LeaseConfig::try_from(unsafe { read(config) }?)?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { init(lease, Lease::new(config, instance)) }
    })
}

/// Processes one input. `now` is the current reading of your clock. Afterwards, call
/// tenure_lease_poll() until it reports TENURE_OUTPUT_WAIT.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_lease_handle(
    lease: *mut tenure_lease,
    now: u64,
    input: *const tenure_input,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let input = unsafe { read(input) }?.try_into()?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { open(lease) }?.handle(Instant::from_micros(now), input);
        Ok(())
    })
}

/// Writes the next output. Call it until the output is TENURE_OUTPUT_WAIT.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_lease_poll(
    lease: *mut tenure_lease,
    output: *mut tenure_output,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let output = unsafe { OutParam::at(output) }?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        output.put(unsafe { open(lease) }?.poll().into());
        Ok(())
    })
}

/// Checks whether the lease is held at `now`. Call it before every protected step. Returns
/// TENURE_OK and fills `held`, or returns TENURE_NOT_HELD.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_lease_held(
    lease: *const tenure_lease,
    now: u64,
    held: *mut tenure_held,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let place = unsafe { OutParam::at(held) }?;
        // SAFETY: the caller follows tenure.h, and the object is only read.
        let held = unsafe { open(lease.cast_mut()) }?.held(Instant::from_micros(now));
        place.put(held.ok_or(TENURE_NOT_HELD)?.into());
        Ok(())
    })
}

/// Writes whether the release showed that the lease had been lost, so that another holder may have
/// overlapped with your work. Call it at TENURE_EVENT_RELEASED. It is 1 if the store answered
/// TENURE_REPLY_GONE before the deadline, to a release that the machine sent only once. If your
/// client may have repeated a release by itself, pass TENURE_REPLY_RELEASED instead.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_lease_release_found_gone(
    lease: *const tenure_lease,
    gone: *mut u32,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let place = unsafe { OutParam::at(gone) }?;
        // SAFETY: the caller follows tenure.h, and the object is only read.
        place.put(unsafe { open(lease.cast_mut()) }?.release_found_gone().into());
        Ok(())
    })
}

/// Records a token seen earlier for this lock, for example in a previous run of your program, so
/// that the machine can detect a store that lost its data.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_lease_remember(
    lease: *mut tenure_lease,
    seen: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { open(lease) }?.remember(token(seen)?);
        Ok(())
    })
}
