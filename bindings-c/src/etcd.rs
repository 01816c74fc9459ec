//! Runs lock requests through etcd's JSON gateway, one HTTP request at a time.

use core::ffi::c_char;

use tenure_core::RequestKind;
use tenure_dialects::etcd::{DialectError, ReusableLease, Step, gateway, start};

use crate::{
    boundary::{OutParam, bytes, call, read},
    http::{answers, send, tenure_http_answer, tenure_http_request},
    input::tenure_input,
    output::tenure_request,
    tenure_result,
};

/// Computes the next step of a request about `lock` for the JSON gateway of etcd 3.4 or later. Pass
/// all responses received for this request so far, oldest first. On TENURE_AGAIN, send `next`,
/// append its response and call again. On TENURE_OK, pass `input` to the state machine, whose
/// `waiting` must be TENURE_WAITING_QUEUE.
///
/// If a response does not arrive, report TENURE_FAILURE_UNKNOWN, or TENURE_FAILURE_NOT_SENT if not
/// even the first HTTP request was sent. With TENURE_ERROR_BUFFER_TOO_SMALL, `next.length` is the
/// required size.
///
/// etcd answers TENURE_REQUEST_WATCH with an endless stream. Either report TENURE_FAILURE_NOT_SENT
/// without calling this function, so that the machine polls, or keep the stream open: its first
/// line is the response, and each later line is a TENURE_INPUT_HINT. No other request needs more
/// than 8 responses.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_etcd_next(
    request: *const tenure_request,
    lock: *const c_char,
    lock_length: usize,
    answered: *const tenure_http_answer,
    count: usize,
    buffer: *mut c_char,
    capacity: usize,
    next: *mut tenure_http_request,
    input: *mut tenure_input,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (request, lock) = unsafe { (read(request)?, bytes(lock.cast(), lock_length)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (next, input) = unsafe { (OutParam::at(next)?, OutParam::at(input)?) };
        let kind = RequestKind::try_from(request)?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let mut answers = unsafe { answers(answered, count) };

        // No state is kept between calls, so the conversation is replayed from its start.
        let (mut conversation, mut step) = start(lock, kind, ReusableLease::own(kind.nonce()));
        let outcome = loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(outcome) => break outcome,
            };
            let Some(answer) = answers.next() else {
                let target = ("POST", gateway::path(&operation));
                let headers = &"Content-Type: application/json";
                let body = &gateway::body(&operation);
                // SAFETY: the caller follows the pointer rules in tenure.h.
                return Err(unsafe {
                    send(next, (buffer.cast(), capacity), target, headers, body)
                });
            };
            step = gateway::read(&operation, answer?.body, |answer| conversation.next(answer));
        };
        input.put(tenure_input::outcome(request.op, outcome.map_err(DialectError::failure)));
        Ok(())
    })
}
