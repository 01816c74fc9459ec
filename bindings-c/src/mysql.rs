use core::ffi::c_char;

use tenure_core::{Reply, RequestKind};
use tenure_dialects::{
    mysql::{SCHEMA, SESSION, lease},
    sql::{Answer, Conversation as _, DialectError, Step},
};

use crate::{
    boundary::{Place, bytes, call, read},
    input::tenure_input,
    output::tenure_request,
    sql::{self, ended, tenure_answer, tenure_statement, texts},
    tenure_result::{self, *},
};

texts!(text = lease::STATEMENTS, 0, 1, 2, 3);

/// Returns the SQL statements that create Tenure's tables in a MySQL or MariaDB database. They are
/// safe to run repeatedly and concurrently.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_mysql_schema() -> *const c_char {
    static ENDED: [u8; SCHEMA.len() + 1] = ended(SCHEMA);
    ENDED.as_ptr().cast()
}

/// Returns the SQL statements to run first on every connection. They also make the server close the
/// connection after 30 s of inactivity.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_mysql_session() -> *const c_char {
    static ENDED: [u8; SESSION.len() + 1] = ended(SESSION);
    ENDED.as_ptr().cast()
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
        // SAFETY: as the header says.
        let (request, lock) = unsafe { (read(request)?, bytes(lock.cast(), lock_length)?) };
        // SAFETY: as the header says.
        let place = unsafe { Place::at(statement) }?;
        sql::put(place, resumed(&request, lock)?.1, text, lock)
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
        // SAFETY: as the header says.
        let (asked, answer) = unsafe { (read(request)?, read(answer)?) };
        // SAFETY: as the header says.
        let (request, input) = unsafe { (Place::at(request)?, Place::at(input)?) };
        let mut cells = sql::NO_CELLS;
        // SAFETY: as the header says.
        let answer = unsafe { sql::answer(&answer, &mut cells) }?;
        let (mut conversation, Step::Send(_)) = resumed(&asked, b"")? else {
            return Err(TENURE_ERROR_UNSUPPORTED);
        };
        let Step::Done(outcome) = conversation.next(answer) else {
            request.put(tenure_request { round: 1, ..asked });
            return Err(TENURE_AGAIN);
        };
        input.put(tenure_input::outcome(asked.op, outcome.map_err(DialectError::failure)));
        Ok(())
    })
}

/// The conversation after as many answers as the request has had, the first of which said that somebody has it.
fn resumed<'a>(
    request: &tenure_request,
    lock: &'a [u8],
) -> Result<(lease::Lease, Step<'a, Reply>), tenure_result> {
    let (mut conversation, mut step) = lease::start(lock, RequestKind::try_from(*request)?);
    if request.round > 0 && matches!(step, Step::Send(_)) {
        step = conversation.next(Answer::done(0, 0));
    }
    Ok((conversation, step))
}
