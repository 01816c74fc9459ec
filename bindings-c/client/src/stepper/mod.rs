//! Leads a program through a fenced transaction on its own database client.
//!
//! The *host* is that program, or the Go or .NET package. It asks for a step, carries out its action,
//! and answers, until the action is an outcome. The *block* is the application's code.

mod abi;
mod action;
mod call;
mod holder;
mod nesting;
mod request;
mod running;
mod statement;

use std::{ffi::CStr, sync::Mutex, time::Duration};

pub use abi::*;
use tenure_support::locked;

use self::{
    action::{Answer, Exported},
    call::Call,
    request::Request,
};
use crate::{
    boundary::{Output, array, call, timeout},
    error::{Error, Result},
    handles::{self, Object},
    status::tenure_client_status::{self, TENURE_CLIENT_BUSY},
};

/// Creates a fenced call, which runs your *block* of code in one transaction on your own connection
/// to PostgreSQL, MySQL or SQLite. That commits only if no later holder of the lock has written. The
/// database needs the tables of tenure_client_init_store().
///
/// Call tenure_client_fenced_step() and carry out each action, until its kind is
/// TENURE_CLIENT_FENCED_COMMITTED or higher. The block runs at most once.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_fenced_new(
    request: *const tenure_client_fenced_request,
    fenced: *mut tenure_client_fenced,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (output, request) =
            unsafe { (Output::handle("fenced", fenced)?, Request::read(request)?) };

        let stepper =
            |id| Stepper { call: Mutex::new(Call::new(id, request)), action: Mutex::default() };
        output.write(tenure_client_fenced { id: handles::insert_with(stepper) });
        Ok(())
    })
}

/// Takes the answer to the last action, and writes the next one. The first answer is all zeros. This
/// neither blocks nor does I/O.
///
/// TENURE_CLIENT_INVALID_ARGUMENT refuses the answer, and leaves the call and its transaction as they were.
/// A cell that is NULL counts as empty.
///
/// These statuses are outcomes too, at which nothing was committed and no transaction
/// is open: TENURE_CLIENT_STALE_TOKEN, TENURE_CLIENT_NOT_INITIALISED, TENURE_CLIENT_PERMISSION,
/// TENURE_CLIENT_CANCELLED, TENURE_CLIENT_LEASE_LOST (before the block, or at its time limit), or
/// TENURE_CLIENT_INVALID_HANDLE for a lease that was released.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_fenced_step(
    fenced: tenure_client_fenced,
    answer: *const tenure_client_fenced_answer,
    action: *mut tenure_client_fenced_action,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (output, answer) = unsafe { (Output::new("action", action)?, read_answer(answer)?) };
        let stepper = handles::get::<Stepper>(fenced.id)?;

        let next = locked(&stepper.call).step(answer)?;
        output.write(locked(&stepper.action).replace(next));
        Ok(())
    })
}

/// Carries out the action WAIT in the library's own queue: pass its `duration_ms`. Answer DONE after
/// TENURE_CLIENT_OK, and FAILED after TENURE_CLIENT_BUSY.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_fenced_wait(
    fenced: tenure_client_fenced,
    timeout_ms: i64,
) -> tenure_client_status {
    call(|| {
        let limit = timeout(timeout_ms)?.unwrap_or(Duration::MAX);
        let stepper = handles::get::<Stepper>(fenced.id)?;

        if locked(&stepper.call).wait_for_turn(limit)? {
            Ok(())
        } else {
            Err(Error::new(TENURE_CLIENT_BUSY, "an earlier fenced call has not ended"))
        }
    })
}

/// Frees a call. If it has no outcome yet, roll its transaction back first.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_fenced_free(fenced: tenure_client_fenced) -> tenure_client_status {
    call(|| handles::remove::<Stepper>(fenced.id).map(drop))
}

struct Stepper {
    call: Mutex<Call>,
    action: Mutex<Exported>,
}

impl Object for Stepper {
    const NAME: &'static str = "fenced call";
}

/// Copies the host's answer.
///
/// # Safety
///
/// `answer` and its cells are each NULL, misaligned, or valid during the call.
unsafe fn read_answer(answer: *const tenure_client_fenced_answer) -> Result<Answer> {
    // SAFETY: guaranteed by the caller.
    let answer = unsafe { array("answer", answer, 1) }?[0];
    // SAFETY: guaranteed by the caller.
    let pointers = unsafe { array("cells", answer.cells, answer.cell_count as usize) }?;

    let mut cells = Vec::new();
    for &pointer in pointers {
        // libpq gives NULL as the SQLSTATE of a broken connection.
        // SAFETY: guaranteed by the caller.
        let cell = if pointer.is_null() { c"" } else { unsafe { CStr::from_ptr(pointer) } };
        cells.push(cell.to_string_lossy().into_owned());
    }

    match answer.kind {
        TENURE_CLIENT_FENCED_DONE => Ok(Answer::Done { row: cells, lease: answer.lease }),
        TENURE_CLIENT_FENCED_FAILED => Ok(Answer::Failed(cells.pop().unwrap_or_default())),
        TENURE_CLIENT_FENCED_CANCELLED => Ok(Answer::Cancelled),
        TENURE_CLIENT_FENCED_ENDED => Ok(Answer::Ended),
        TENURE_CLIENT_FENCED_ALREADY_OPEN => Ok(Answer::AlreadyOpen),
        _ => Err(Error::argument("the `kind` of the answer is unknown")),
    }
}
