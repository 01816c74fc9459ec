//! Leads the Go and .NET packages through a fenced transaction on the application's own client.
//!
//! The *host* is the package. It asks for a step, carries out its action, and answers, until the
//! action is an outcome. No step blocks or does I/O. The *block* is the application's code.
//!
//! This is in no installed header, but the packages and the library are upgraded separately, so its
//! ABI is permanent. `bindings-go/stepper.h` is generated from this file and `abi.rs`.

mod abi;
mod action;
mod call;
mod holder;
mod nesting;
mod request;
mod statement;
mod transactions;

use std::{ffi::CStr, sync::Mutex};

pub use abi::*;
use tenure_support::locked;

use self::{
    action::{Answer, Exported},
    call::Call,
    request::Request,
};
use crate::{
    boundary::{Output, array, call},
    error::{Error, Result},
    handles::{self, Object},
    status::tenure_client_status,
};

/// Checks the arguments of a fenced call, and creates it.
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

/// Takes the answer to the last action, and writes the next one.
///
/// Any status but TENURE_CLIENT_OK is an outcome too, at which nothing was committed and no transaction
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

/// Frees a call. If it has no outcome yet, the host must roll its transaction back first.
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
        if pointer.is_null() {
            return Err(Error::argument("a cell is NULL"));
        }
        // SAFETY: guaranteed by the caller.
        cells.push(unsafe { CStr::from_ptr(pointer) }.to_string_lossy().into_owned());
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
