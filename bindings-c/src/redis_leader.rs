//! Encodes and decodes the Redis commands that publish and read a leader's value.

use core::ffi::c_char;

use tenure_core::Failure;
use tenure_dialects::redis::{
    Answer, Ask,
    leader::{self, Observation},
    resp,
};

use crate::{
    TENURE_NEVER,
    boundary::{OutParam, address, bytes, call, read},
    election::leader_of,
    input::{
        micros, tenure_input, tenure_reply,
        tenure_reply_kind::{self, TENURE_REPLY_PROCLAIMED, TENURE_REPLY_SEEN},
    },
    output::{
        tenure_request,
        tenure_request_kind::{self, TENURE_REQUEST_LOOK, TENURE_REQUEST_PROCLAIM},
    },
    redis::{advance, encode, resume},
    tenure_result::{self, *},
};

/// The maximum length of an election's lock name, in bytes.
const LONGEST_NAME: usize = 512;

/// Like tenure_redis_encode(), for the two requests that only a tenure_election makes: PROCLAIM,
/// which publishes `value`, and LOOK, which ignores it. The lock name may have at most 512 bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_encode_leader(
    request: *const tenure_request,
    lock: *const c_char,
    lock_length: usize,
    value: *const u8,
    value_length: usize,
    buffer: *mut u8,
    capacity: usize,
    length: *mut usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (request, lock) = unsafe { (read(request)?, bytes(lock.cast(), lock_length)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let value = unsafe { bytes(value, value_length) }?;

        // The leader's key is a prefix of at most 32 bytes, and the lock's name.
        let mut key_buffer = [0; LONGEST_NAME + 32];
        let key = leader::key(lock, &mut key_buffer).ok_or(TENURE_ERROR_NAME)?;

        let kind = tenure_request_kind::read(request.kind)?;
        if kind == TENURE_REQUEST_PROCLAIM {
            let leader = leader_of(request.nonce, request.token, request.edition)?;
            let (_, step) = resume(&request, leader::proclaim(lock, key, leader, value));
            // SAFETY: the caller follows the pointer rules in tenure.h.
            unsafe { encode(step, buffer, capacity, length) }
        } else if kind == TENURE_REQUEST_LOOK {
            let (_, step) = resume(&request, leader::look(lock, key, ReadLeader));
            // SAFETY: the caller follows the pointer rules in tenure.h.
            unsafe { encode(step, buffer, capacity, length) }
        } else {
            Err(TENURE_ERROR_UNSUPPORTED)
        }
    })
}

/// Like tenure_redis_decode(), for PROCLAIM and LOOK. After a LOOK, `value` points to the leader's
/// value inside `received`, or is NULL if there is none.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_redis_decode_leader(
    request: *mut tenure_request,
    received: *const u8,
    received_length: usize,
    input: *mut tenure_input,
    value: *mut *const u8,
    value_length: *mut usize,
    used: *mut usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (sent, received) = unsafe { (read(request)?, bytes(received, received_length)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (request, input, used) =
            unsafe { (OutParam::at(request)?, OutParam::at(input)?, OutParam::at(used)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (value, value_length) = unsafe { (OutParam::at(value)?, OutParam::at(value_length)?) };

        let (reply, length) = resp::decode(received)?.ok_or(TENURE_INCOMPLETE)?;
        let answer = Answer::from(reply);
        let mut leader_value: &[u8] = &[];
        let kind = tenure_request_kind::read(sent.kind)?;
        // Decoding does not need the lock's name, its key or the value, so they are left empty.
        let outcome = if kind == TENURE_REQUEST_PROCLAIM {
            let leader = leader_of(sent.nonce, sent.token, sent.edition)?;
            let exchange = leader::proclaim(b"", b"", leader, b"");
            advance(resume(&sent, exchange), answer)?.map(|outcome| match outcome {
                Ok(true) => Ok(empty_reply(TENURE_REPLY_PROCLAIMED)),
                Ok(false) => Err(Failure::Refused { permanent: true, retry_after: None }),
                Err(failure) => Err(failure),
            })
        } else if kind == TENURE_REQUEST_LOOK {
            if let Some(Some(observation)) = Observation::read(answer) {
                leader_value = observation.value;
            }
            advance(resume(&sent, leader::look(b"", b"", ReadLeader)), answer)?
        } else {
            return Err(TENURE_ERROR_UNSUPPORTED);
        };

        used.put(length);
        let Some(outcome) = outcome else {
            // The server did not have the script cached, so the caller must send the request again.
            request.put(tenure_request { round: 1, ..sent });
            return Err(TENURE_AGAIN);
        };
        value.put(address(leader_value));
        value_length.put(leader_value.len());
        input.put(tenure_input::outcome(sent.op, outcome));
        Ok(())
    })
}

fn empty_reply(kind: tenure_reply_kind) -> tenure_reply {
    tenure_reply { kind: kind as u32, ..tenure_reply::default() }
}

/// Decodes the answer to LOOK as a C reply.
struct ReadLeader;

impl Ask for ReadLeader {
    type Reply = tenure_reply;

    fn read(&self, answer: Answer<'_>) -> Option<tenure_reply> {
        let no_leader = empty_reply(TENURE_REPLY_SEEN);
        let Some(Observation { leader, remaining, .. }) = Observation::read(answer)? else {
            return Some(no_leader);
        };
        Some(tenure_reply {
            nonce: leader.nonce.to_bytes(),
            token: leader.token.get(),
            edition: leader.edition,
            retry_after: remaining.map_or(TENURE_NEVER, micros),
            ..no_leader
        })
    }
}
