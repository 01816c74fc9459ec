use core::ffi::c_char;

use tenure_core::Failure;
use tenure_dialects::redis::{
    Answer, Ask,
    leader::{self, Observation},
    resp,
};

use crate::{
    TENURE_NEVER,
    boundary::{Place, address, bytes, call, read},
    election::leader_of,
    input::{
        micros, tenure_input, tenure_reply,
        tenure_reply_kind::{self, TENURE_REPLY_PROCLAIMED, TENURE_REPLY_SEEN},
    },
    output::{
        tenure_request,
        tenure_request_kind::{self, TENURE_REQUEST_LOOK, TENURE_REQUEST_PROCLAIM},
    },
    redis::{encode, next, resumed},
    tenure_result::{self, *},
};

/// In bytes, of a lock that elections are held with.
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
        // SAFETY: as the header says.
        let (request, lock) = unsafe { (read(request)?, bytes(lock.cast(), lock_length)?) };
        // SAFETY: as the header says.
        let value = unsafe { bytes(value, value_length) }?;
        let mut room = [0; LONGEST_NAME + 32];
        let key = leader::key(lock, &mut room).ok_or(TENURE_ERROR_NAME)?;
        let kind = tenure_request_kind::read(request.kind)?;
        if kind == TENURE_REQUEST_PROCLAIM {
            let leader = leader_of(request.nonce, request.token, request.edition)?;
            let begun = leader::proclaim(lock, key, leader, value);
            // SAFETY: as the header says.
            unsafe { encode(resumed(&request, begun).1, buffer, capacity, length) }
        } else if kind == TENURE_REQUEST_LOOK {
            let begun = leader::look(lock, key, ReadLeader);
            // SAFETY: as the header says.
            unsafe { encode(resumed(&request, begun).1, buffer, capacity, length) }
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
        // SAFETY: as the header says.
        let (asked, received) = unsafe { (read(request)?, bytes(received, received_length)?) };
        // SAFETY: as the header says.
        let (request, input, used) =
            unsafe { (Place::at(request)?, Place::at(input)?, Place::at(used)?) };
        // SAFETY: as the header says.
        let (value, value_length) = unsafe { (Place::at(value)?, Place::at(value_length)?) };
        let (said, length) = resp::decode(received)?.ok_or(TENURE_INCOMPLETE)?;
        let answer = Answer::from(said);
        let mut shown: &[u8] = &[];
        let kind = tenure_request_kind::read(asked.kind)?;
        let answered = if kind == TENURE_REQUEST_PROCLAIM {
            let leader = leader_of(asked.nonce, asked.token, asked.edition)?;
            let begun = leader::proclaim(b"", b"", leader, b"");
            next(resumed(&asked, begun), answer)?.map(|outcome| match outcome {
                Ok(true) => Ok(of(TENURE_REPLY_PROCLAIMED)),
                Ok(false) => Err(Failure::Refused { permanent: true, retry_after: None }),
                Err(failure) => Err(failure),
            })
        } else if kind == TENURE_REQUEST_LOOK {
            if let Some(Some(sight)) = Observation::read(answer) {
                shown = sight.value;
            }
            next(resumed(&asked, leader::look(b"", b"", ReadLeader)), answer)?
        } else {
            return Err(TENURE_ERROR_UNSUPPORTED);
        };
        used.put(length);
        let Some(outcome) = answered else {
            request.put(tenure_request { round: 1, ..asked });
            return Err(TENURE_AGAIN);
        };
        value.put(address(shown));
        value_length.put(shown.len());
        input.put(tenure_input::outcome(asked.op, outcome));
        Ok(())
    })
}

fn of(kind: tenure_reply_kind) -> tenure_reply {
    tenure_reply { kind: kind as u32, ..tenure_reply::default() }
}

struct ReadLeader;

impl Ask for ReadLeader {
    type Reply = tenure_reply;

    fn read(&self, answer: Answer<'_>) -> Option<tenure_reply> {
        let seen = of(TENURE_REPLY_SEEN);
        Some(Observation::read(answer)?.map_or(
            seen,
            |Observation { leader, remaining, .. }| tenure_reply {
                nonce: leader.nonce.to_bytes(),
                token: leader.token.get(),
                edition: leader.edition,
                retry_after: remaining.map_or(TENURE_NEVER, micros),
                ..seen
            },
        ))
    }
}
