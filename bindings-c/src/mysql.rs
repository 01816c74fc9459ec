//! Encodes lock requests as MySQL statements, and decodes the responses.

use core::ffi::c_char;

use tenure_core::{Reply, RequestKind};
use tenure_dialects::{
    mysql::{SCHEMA, SESSION, lease},
    sql::{Answer, Conversation as _, DialectError, Step},
};

use crate::{
    boundary::{OutParam, bytes, call, read},
    input::tenure_input,
    output::tenure_request,
    sql::{self, c_texts, nul_terminated, tenure_answer, tenure_statement},
    tenure_result::{self, *},
};

// Defines `c_text`, which returns a NUL-terminated copy of each of the four statements.
c_texts!(c_text = lease::STATEMENTS, 0, 1, 2, 3);

/// Returns the SQL statements that create Tenure's tables in a MySQL or MariaDB database. They are
/// safe to run repeatedly and concurrently.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_mysql_schema() -> *const c_char {
    static C_STRING: [u8; SCHEMA.len() + 1] = nul_terminated(SCHEMA);
    C_STRING.as_ptr().cast()
}

/// Returns the SQL statements to run first on every connection. They also make the server close the
/// connection after 30 s of inactivity.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_mysql_session() -> *const c_char {
    static C_STRING: [u8; SESSION.len() + 1] = nul_terminated(SESSION);
    C_STRING.as_ptr().cast()
}

/// Encodes a request about `lock` as a MySQL or MariaDB statement.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_mysql_encode(
    request: *const tenure_request,
    lock: *const c_char,
    lock_length: usize,
    statement: *mut tenure_statement,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (request, lock) = unsafe { (read(request)?, bytes(lock.cast(), lock_length)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let place = unsafe { OutParam::at(statement) }?;
        let (_, step) = resume(&request, lock)?;
        sql::write_statement(place, step, c_text, lock)
    })
}

/// Decodes the server's response to a request. On TENURE_OK, pass `input` to the state machine. On
/// TENURE_AGAIN, encode the request again and send it: the lock is held, and a second statement
/// reads its remaining TTL.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_mysql_decode(
    request: *mut tenure_request,
    answer: *const tenure_answer,
    input: *mut tenure_input,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (sent, answer) = unsafe { (read(request)?, read(answer)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (request, input) = unsafe { (OutParam::at(request)?, OutParam::at(input)?) };
        let mut cells = sql::NO_CELLS;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let answer = unsafe { sql::answer(&answer, &mut cells) }?;

        // Decoding does not need the lock's name.
        let (mut conversation, Step::Send(_)) = resume(&sent, b"")? else {
            return Err(TENURE_ERROR_UNSUPPORTED);
        };
        let Step::Done(outcome) = conversation.next(answer) else {
            request.put(tenure_request { round: 1, ..sent });
            return Err(TENURE_AGAIN);
        };
        input.put(tenure_input::outcome(sent.op, outcome.map_err(DialectError::failure)));
        Ok(())
    })
}

/// Starts the request's conversation and brings it to the round that the request has reached. Only
/// the answer that the lock is held leads to a second round, so that answer is replayed.
fn resume<'a>(
    request: &tenure_request,
    lock: &'a [u8],
) -> Result<(lease::Lease, Step<'a, Reply>), tenure_result> {
    let (mut conversation, mut step) = lease::start(lock, RequestKind::try_from(*request)?);
    if request.round > 0 && matches!(step, Step::Send(_)) {
        // Zero changed rows and no insert ID mean that the lock is held.
        step = conversation.next(Answer::done(0, 0));
    }
    Ok((conversation, step))
}
