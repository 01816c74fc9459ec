//! Leader election: the C functions of the core's `Election` state machine.

use core::time::Duration;

use tenure_core::{
    Election, ElectionInput, ElectionOutput, Instant, Leader, LeaseConfig, Nonce, OpId,
};

use crate::{
    boundary::{OutParam, call, read},
    input::{
        tenure_input,
        tenure_input_kind::{self, *},
        tenure_reply_kind::{self, *},
        token, unless_never,
    },
    opaque::{Opaque, init, open},
    output::{
        tenure_event,
        tenure_event_kind::TENURE_EVENT_LEADER_CHANGED,
        tenure_held, tenure_output,
        tenure_output_kind::{TENURE_OUTPUT_EVENT, TENURE_OUTPUT_REQUEST},
        tenure_request,
        tenure_request_kind::{self, TENURE_REQUEST_LOOK, TENURE_REQUEST_PROCLAIM},
    },
    tenure_config,
    tenure_result::{self, TENURE_NOT_HELD},
};

/// The state machine of one participant in a leader election. The holder of the lease is the leader
/// and publishes a value, such as its address. Use it like a tenure_lease; it has a few more inputs
/// and requests and one more event. Your program stores the value, and the machine says when to
/// publish it and when to read the leader's.
#[repr(C)]
#[derive(Debug)]
pub struct tenure_election {
    opaque: [u64; 96],
}

impl Opaque for tenure_election {
    type Inner = Election;

    // The magic number of an initialised object.
    const MARK: u64 = u64::from_be_bytes(*b"tnrElect");
}

/// Initialises an idle state machine. See tenure_lease_init().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_election_init(
    election: *mut tenure_election,
    config: *const tenure_config,
    instance: u32,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let config = LeaseConfig::try_from(unsafe { read(config) }?)?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { init(election, Election::new(config, instance)) }
    })
}

/// Processes one input. TENURE_INPUT_ACQUIRE campaigns and TENURE_INPUT_RELEASE resigns. See
/// tenure_lease_handle().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_election_handle(
    election: *mut tenure_election,
    now: u64,
    input: *const tenure_input,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let input = unsafe { read(input) }?.try_into()?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { open(election) }?.handle(Instant::from_micros(now), input);
        Ok(())
    })
}

/// Writes the next output. See tenure_lease_poll().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_election_poll(
    election: *mut tenure_election,
    output: *mut tenure_output,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let output = unsafe { OutParam::at(output) }?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        output.put(unsafe { open(election) }?.poll().into());
        Ok(())
    })
}

/// Checks whether this participant is the leader. See tenure_lease_held().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_election_held(
    election: *const tenure_election,
    now: u64,
    held: *mut tenure_held,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let place = unsafe { OutParam::at(held) }?;
        // SAFETY: the caller follows tenure.h, and the object is only read.
        let held = unsafe { open(election.cast_mut()) }?.held(Instant::from_micros(now));
        place.put(held.ok_or(TENURE_NOT_HELD)?.into());
        Ok(())
    })
}

/// Writes whether resigning revealed a loss. See tenure_lease_release_found_gone().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_election_release_found_gone(
    election: *const tenure_election,
    gone: *mut u32,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let place = unsafe { OutParam::at(gone) }?;
        // SAFETY: the caller follows tenure.h, and the object is only read.
        place.put(unsafe { open(election.cast_mut()) }?.release_found_gone().into());
        Ok(())
    })
}

/// Writes the token of the leader that this observer knows of at `now`. Send that token with every
/// request to the leader. Returns TENURE_NOT_HELD if no leader is known.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_election_leader(
    election: *const tenure_election,
    now: u64,
    token: *mut u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let place = unsafe { OutParam::at(token) }?;
        // SAFETY: the caller follows tenure.h, and the object is only read.
        let leader = unsafe { open(election.cast_mut()) }?.leader(Instant::from_micros(now));
        place.put(leader.ok_or(TENURE_NOT_HELD)?.token.get());
        Ok(())
    })
}

/// Records a token seen earlier. See tenure_lease_remember().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_election_remember(
    election: *mut tenure_election,
    seen: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { open(election) }?.remember(token(seen)?);
        Ok(())
    })
}

impl TryFrom<tenure_input> for ElectionInput {
    type Error = tenure_result;

    fn try_from(input: tenure_input) -> Result<Self, tenure_result> {
        let op = input.op.into();
        let reply = input.reply;
        let kinds = (tenure_input_kind::read(input.kind)?, tenure_reply_kind::read(reply.kind));
        Ok(match kinds {
            (TENURE_INPUT_PROCLAIM, _) => Self::Proclaim,
            (TENURE_INPUT_OBSERVE, _) => Self::Observe,
            (TENURE_INPUT_REPLY, Ok(TENURE_REPLY_PROCLAIMED)) => Self::Proclaimed { op },
            (TENURE_INPUT_REPLY, Ok(TENURE_REPLY_SEEN)) => {
                let leader = match reply.token {
                    0 => None,
                    token => Some(leader_of(reply.nonce, token, reply.edition)?),
                };
                let remaining = unless_never(reply.retry_after).map(Duration::from_micros);
                Self::Seen { op, leader, remaining }
            }
            _ => Self::Lease(input.try_into()?),
        })
    }
}

impl From<ElectionOutput> for tenure_output {
    fn from(output: ElectionOutput) -> Self {
        let request = |kind: tenure_request_kind, op: OpId, respond_by: Instant| tenure_request {
            op: op.into(),
            kind: kind as u32,
            respond_by: respond_by.as_micros(),
            ..tenure_request::default()
        };
        let request_output =
            |request| Self { kind: TENURE_OUTPUT_REQUEST as u32, request, ..Self::default() };
        match output {
            ElectionOutput::Lease(output) => output.into(),
            ElectionOutput::Proclaim { op, leader, respond_by } => request_output(tenure_request {
                nonce: leader.nonce.to_bytes(),
                token: leader.token.get(),
                edition: leader.edition,
                ..request(TENURE_REQUEST_PROCLAIM, op, respond_by)
            }),
            ElectionOutput::Look { op, respond_by } => {
                request_output(request(TENURE_REQUEST_LOOK, op, respond_by))
            }
            ElectionOutput::LeaderChanged(leader) => Self {
                kind: TENURE_OUTPUT_EVENT as u32,
                event: tenure_event {
                    kind: TENURE_EVENT_LEADER_CHANGED as u32,
                    token: leader.map_or(0, |leader| leader.token.get()),
                    ..tenure_event::default()
                },
                ..Self::default()
            },
        }
    }
}

/// Builds a leader from the fields of a request or a reply. `number` is its token.
pub(crate) fn leader_of(
    nonce: [u8; 16],
    number: u64,
    edition: u32,
) -> Result<Leader, tenure_result> {
    Ok(Leader { nonce: Nonce::from_bytes(nonce), token: token(number)?, edition })
}
