//! Encodes lock requests as PostgreSQL statements, and decodes the responses.

use core::{ffi::c_char, time::Duration};

use tenure_core::RequestKind;
use tenure_dialects::{
    postgres::{SCHEMA, lease, replication},
    sql::{Conversation as _, DialectError, Step},
};

use crate::{
    boundary::{OutParam, bytes, call, read},
    input::tenure_input,
    output::tenure_request,
    sql::{self, c_texts, nul_terminated, tenure_answer, tenure_statement},
    tenure_result,
};

// Defines `c_text`, which returns a NUL-terminated copy of each of the three statements.
c_texts!(c_text = lease::STATEMENTS, 0, 1, 2);

/// Returns the SQL that creates Tenure's tables and functions in a PostgreSQL database. It is safe
/// to run repeatedly and concurrently. It includes the fence: run SELECT tenure_admit('orders',
/// token) in the transaction of each write.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_postgres_schema() -> *const c_char {
    static C_STRING: [u8; SCHEMA.len() + 1] = nul_terminated(SCHEMA);
    C_STRING.as_ptr().cast()
}

/// Encodes a request about `lock` as a PostgreSQL statement. `timeout` is how long, in
/// microseconds, the server may wait for another client's concurrent update. Keep it below your
/// response timeout.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_postgres_encode(
    request: *const tenure_request,
    lock: *const c_char,
    lock_length: usize,
    timeout: u64,
    statement: *mut tenure_statement,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (request, lock) = unsafe { (read(request)?, bytes(lock.cast(), lock_length)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let place = unsafe { OutParam::at(statement) }?;
        let request = RequestKind::try_from(request)?;
        let (_, step) = lease::start(lock, request, Duration::from_micros(timeout));
        sql::write_statement(place, step, c_text, lock)
    })
}

/// Decodes PostgreSQL's response to a request. Pass `input` to the state machine.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_postgres_decode(
    request: *const tenure_request,
    answer: *const tenure_answer,
    input: *mut tenure_input,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (request, answer) = unsafe { (read(request)?, read(answer)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let input = unsafe { OutParam::at(input) }?;
        let mut cells = sql::NO_CELLS;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let answer = unsafe { sql::answer(&answer, &mut cells) }?;

        // Decoding needs neither the lock's name nor the timeout.
        let (mut conversation, _) = lease::start(b"", request.try_into()?, Duration::ZERO);
        let outcome = match conversation.next(answer) {
            Step::Done(outcome) => outcome.map_err(DialectError::failure),
            Step::Send(_) => return Err(tenure_result::TENURE_ERROR_UNSUPPORTED),
        };
        input.put(tenure_input::outcome(request.op, outcome));
        Ok(())
    })
}

/// Returns 1 if a notice reports a commit that the synchronous standby has not confirmed, and
/// otherwise 0. `routine` is the notice's field PG_DIAG_SOURCE_FUNCTION.
///
/// PostgreSQL reports success after that notice, although a failover may undo the commit. Do not
/// decode the response: report TENURE_FAILURE_UNKNOWN for every request in flight on the connection.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_postgres_is_unreplicated(
    routine: *const c_char,
    routine_length: usize,
) -> u32 {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    let routine = unsafe { bytes(routine.cast(), routine_length) };
    routine.is_ok_and(|routine| replication::notice(routine).is_some()).into()
}
