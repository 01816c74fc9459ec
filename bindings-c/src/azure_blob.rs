//! Runs lock requests on Azure Blob Storage, one HTTP request at a time.

use core::ffi::c_char;

use tenure_core::RequestKind;
use tenure_dialects::azure_blob::{Answer, DialectError, Step, start};

use crate::{
    boundary::{OutParam, call, read},
    http::{answers, send, tenure_http_answer, tenure_http_request},
    input::tenure_input,
    output::tenure_request,
    tenure_result,
};

/// Like tenure_etcd_next(), for a lock that is a lease on a blob in Azure Storage. Your base URL is
/// the blob's, and `path` is a query to add to it. Use TENURE_WAITING_POLL and a TTL of 15 to 60 s.
/// Set `quantum` to 1 s, the resolution of this store's clock: with the default, two clients may
/// briefly hold the lock at once.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_azure_blob_next(
    request: *const tenure_request,
    answered: *const tenure_http_answer,
    count: usize,
    buffer: *mut c_char,
    capacity: usize,
    next: *mut tenure_http_request,
    input: *mut tenure_input,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let request = unsafe { read(request) }?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (next, input) = unsafe { (OutParam::at(next)?, OutParam::at(input)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let mut answers = unsafe { answers(answered, count) };

        // No state is kept between calls, so the conversation is replayed from its start.
        let (mut conversation, mut step) = start(RequestKind::try_from(request)?);
        let outcome = loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(outcome) => break outcome,
            };
            let Some(answer) = answers.next() else {
                let target = (operation.method(), operation.query());
                // SAFETY: the caller follows the pointer rules in tenure.h.
                return Err(unsafe {
                    send(next, (buffer.cast(), capacity), target, &operation.headers(), &"")
                });
            };
            let answer = answer?;
            step = conversation.next(Answer::new(answer.status, answer.headers));
        };
        let failed = |error: DialectError| conversation.interrupted(error.failure());
        input.put(tenure_input::outcome(request.op, outcome.map_err(failed)));
        Ok(())
    })
}
