//! Leads a program through a transaction's lock on its own client of PostgreSQL.
//!
//! As with the stepper of a fenced call, the *host* is that program, or the Go or .NET package.

mod abi;
mod call;

use std::{
    ffi::{CStr, CString},
    sync::Mutex,
};

pub use abi::*;
use tenure::LockName;
use tenure_dialects::postgres::transaction_lock::{Evidence, Key, LONG_WAIT, Request};
use tenure_support::{locked, transaction_log::TransactionLog};

use self::call::{Action, Answer, Call, Sent};
use crate::{
    boundary::{Output, array, bytes, call, timeout},
    error::{Error, Result, c_string},
    handles::{self, Object},
    status::tenure_client_status,
};

/// Creates a call that takes an advisory lock in the transaction that you have open on PostgreSQL. The
/// lock ends with that transaction, and needs no store and no tables. Read the data after the call.
///
/// Call tenure_client_transaction_lock_step() and send each statement, until there is an outcome. Send
/// nothing else on the connection meanwhile. The logger gets a warning after 30 s of waiting, and the
/// event "request ended".
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_transaction_lock_new(
    request: *const tenure_client_transaction_lock_request,
    lock: *mut tenure_client_transaction_lock,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (output, call) = unsafe { (Output::handle("lock", lock)?, read_request(request)?) };

        let stepper = Stepper { call: Mutex::new(call), text: Mutex::default() };
        output.write(tenure_client_transaction_lock { id: handles::insert(stepper) });
        Ok(())
    })
}

/// Takes the answer to the last action, and writes the next one. The first answer is all zeros. This
/// neither blocks nor does I/O.
///
/// These statuses are outcomes too:
///
/// - TENURE_CLIENT_BUSY and TENURE_CLIENT_CANCELLED. The transaction is still usable, unless a
///   statement has failed.
/// - TENURE_CLIENT_INVALID_ARGUMENT if no transaction is open, and at REPEATABLE READ or SERIALIZABLE,
///   where the snapshot is older than the lock.
/// - TENURE_CLIENT_UNSAFE_SETTINGS on a standby or on YugabyteDB, and TENURE_CLIENT_UNSUPPORTED on
///   another database.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_transaction_lock_step(
    lock: tenure_client_transaction_lock,
    answer: *const tenure_client_transaction_lock_answer,
    action: *mut tenure_client_transaction_lock_action,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (output, answer) = unsafe { (Output::new("action", action)?, read_answer(answer)?) };
        let stepper = handles::get::<Stepper>(lock.id)?;

        let (kind, statement) = match locked(&stepper.call).step(&answer)? {
            Action::Query(statement) => (TENURE_CLIENT_TRANSACTION_LOCK_QUERY, statement),
            Action::Held => (TENURE_CLIENT_TRANSACTION_LOCK_HELD, String::new()),
            Action::OwnError => (TENURE_CLIENT_TRANSACTION_LOCK_OWN_ERROR, String::new()),
        };

        let mut text = locked(&stepper.text);
        *text = c_string(statement);
        output.write(tenure_client_transaction_lock_action { kind, text: text.as_ptr() });
        Ok(())
    })
}

/// Frees a call, which does not release the lock. If it has no outcome yet, roll the transaction back.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_transaction_lock_free(
    lock: tenure_client_transaction_lock,
) -> tenure_client_status {
    call(|| handles::remove::<Stepper>(lock.id).map(drop))
}

struct Stepper {
    call: Mutex<Call>,
    /// The last statement, to which the host has a pointer.
    text: Mutex<CString>,
}

impl Object for Stepper {
    const NAME: &'static str = "transaction's lock";
}

/// Checks the host's request, and begins its call.
///
/// # Safety
///
/// `request` and its name are each NULL, misaligned, or valid during the call.
unsafe fn read_request(request: *const tenure_client_transaction_lock_request) -> Result<Call> {
    // SAFETY: guaranteed by the caller.
    let given = unsafe { array("request", request, 1) }?[0];
    if given.reserved != [0; 4] {
        return Err(Error::argument("`reserved` must be zero"));
    }

    // SAFETY: guaranteed by the caller.
    let name = unsafe { bytes("name", given.name, given.name_length) }?;
    let numbers = given.numbers.map(i128::from);
    let key = match numbers.get(..given.number_count as usize) {
        Some([]) => Key::of_name(name),
        Some(numbers) if name.is_empty() => Key::of_numbers(numbers),
        Some(_) => return Err(Error::argument("a key is a name or numbers, but not both")),
        None => return Err(Error::argument("`number_count` must be 0, 1 or 2")),
    };

    let request = Request {
        key: key.map_err(Error::argument)?,
        is_shared: given.shared != 0,
        timeout: timeout(given.timeout_ms)?,
        is_cancellable: given.is_cancellable != 0,
        evidence: if given.has_status == 0 { Evidence::Setting } else { Evidence::Status },
        warn_after: TransactionLog::wants_warning().then_some(LONG_WAIT),
    };
    Ok(Call::new(request, LockName::new(name).ok().as_ref()))
}

/// Copies the host's answer.
///
/// # Safety
///
/// `answer` and its cell are each NULL, misaligned, or valid during the call.
unsafe fn read_answer(answer: *const tenure_client_transaction_lock_answer) -> Result<Answer> {
    // SAFETY: guaranteed by the caller.
    let given = unsafe { array("answer", answer, 1) }?[0];
    // SAFETY: guaranteed by the caller.
    let cell = if given.cell.is_null() { c"" } else { unsafe { CStr::from_ptr(given.cell) } };

    let sent = match given.kind {
        TENURE_CLIENT_TRANSACTION_LOCK_DONE => Sent::Done,
        TENURE_CLIENT_TRANSACTION_LOCK_FAILED => Sent::Failed,
        TENURE_CLIENT_TRANSACTION_LOCK_ENDED => Sent::Ended,
        TENURE_CLIENT_TRANSACTION_LOCK_OTHER_DATABASE => Sent::OtherDatabase,
        _ => return Err(Error::argument("the `kind` of the answer is unknown")),
    };
    Ok(Answer {
        sent,
        cell: cell.to_string_lossy().into_owned(),
        is_cancelled: given.is_cancelled != 0,
        is_in_transaction: given.is_in_transaction != 0,
    })
}
