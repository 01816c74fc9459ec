//! Locks on a majority of stores: the C functions of the core's `Quorum` state machine.

use tenure_core::{Held, Instant, LeaseConfig, Quorum, QuorumInput, QuorumOutput, Token};

use crate::{
    boundary::{OutParam, call, read},
    input::{tenure_input, token},
    opaque::{Opaque, init, open},
    output::{tenure_held, tenure_output},
    tenure_config,
    tenure_result::{self, TENURE_ERROR_NODES, TENURE_NOT_HELD},
};

/// The state machine of one client for a lock that is held on a majority of 3, 5, 7 or 9
/// independent stores. Use it like a tenure_lease, but send each request to the node that it names.
#[repr(C)]
#[derive(Debug)]
pub struct tenure_quorum {
    opaque: [u64; 336],
}

impl Opaque for tenure_quorum {
    type Inner = AnyQuorum;

    const MARK: u64 = u64::from_be_bytes(*b"tnQuorum");
}

/// A quorum of any supported size. In the core, the size is a const parameter.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "there is no allocator to box it with")]
pub(crate) enum AnyQuorum {
    Of3(Quorum<3>),
    Of5(Quorum<5>),
    Of7(Quorum<7>),
    Of9(Quorum<9>),
}

/// Evaluates an expression on the quorum inside an [`AnyQuorum`], whatever its size.
macro_rules! each {
    ($any:expr, $quorum:ident => $body:expr) => {
        match $any {
            AnyQuorum::Of3($quorum) => $body,
            AnyQuorum::Of5($quorum) => $body,
            AnyQuorum::Of7($quorum) => $body,
            AnyQuorum::Of9($quorum) => $body,
        }
    };
}

impl AnyQuorum {
    fn new(config: LeaseConfig, instance: u32, nodes: u32) -> Result<Self, tenure_result> {
        Ok(match nodes {
            3 => Self::Of3(Quorum::new(config, instance)),
            5 => Self::Of5(Quorum::new(config, instance)),
            7 => Self::Of7(Quorum::new(config, instance)),
            9 => Self::Of9(Quorum::new(config, instance)),
            _ => return Err(TENURE_ERROR_NODES),
        })
    }

    fn handle(&mut self, now: Instant, input: QuorumInput) {
        each!(self, quorum => quorum.handle(now, input));
    }

    fn poll(&mut self) -> QuorumOutput {
        each!(self, quorum => quorum.poll())
    }

    fn held(&self, now: Instant) -> Option<Held> {
        each!(self, quorum => quorum.held(now))
    }

    fn release_found_gone(&self) -> bool {
        each!(self, quorum => quorum.release_found_gone())
    }

    fn remember(&mut self, token: Token) {
        each!(self, quorum => quorum.remember(token));
    }
}

/// Like tenure_lease_init(), for `nodes` stores. A quorum always polls and uses a TTL, regardless
/// of `waiting` and `assurance` in `config`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_quorum_init(
    quorum: *mut tenure_quorum,
    config: *const tenure_config,
    instance: u32,
    nodes: u32,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let config = unsafe { read(config) }?.try_into()?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { init(quorum, AnyQuorum::new(config, instance, nodes)?) }
    })
}

/// Processes one input. See tenure_lease_handle().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_quorum_handle(
    quorum: *mut tenure_quorum,
    now: u64,
    input: *const tenure_input,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let input = unsafe { read(input) }?.try_into()?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { open(quorum) }?.handle(Instant::from_micros(now), input);
        Ok(())
    })
}

/// Writes the next output. See tenure_lease_poll().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_quorum_poll(
    quorum: *mut tenure_quorum,
    output: *mut tenure_output,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let output = unsafe { OutParam::at(output) }?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        output.put(unsafe { open(quorum) }?.poll().into());
        Ok(())
    })
}

/// Checks whether the lease is held. See tenure_lease_held().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_quorum_held(
    quorum: *const tenure_quorum,
    now: u64,
    held: *mut tenure_held,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let place = unsafe { OutParam::at(held) }?;
        // SAFETY: the caller follows tenure.h, and the object is only read.
        let held = unsafe { open(quorum.cast_mut()) }?.held(Instant::from_micros(now));
        place.put(held.ok_or(TENURE_NOT_HELD)?.into());
        Ok(())
    })
}

/// Writes whether the release found no majority. See tenure_lease_release_found_gone().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_quorum_release_found_gone(
    quorum: *const tenure_quorum,
    gone: *mut u32,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let place = unsafe { OutParam::at(gone) }?;
        // SAFETY: the caller follows tenure.h, and the object is only read.
        place.put(unsafe { open(quorum.cast_mut()) }?.release_found_gone().into());
        Ok(())
    })
}

/// Records a token seen earlier. See tenure_lease_remember().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_quorum_remember(
    quorum: *mut tenure_quorum,
    seen: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { open(quorum) }?.remember(token(seen)?);
        Ok(())
    })
}
