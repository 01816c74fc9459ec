//! Tests the part of a transaction's lock that the Go and .NET packages do not use.
#![allow(missing_docs, reason = "a test is its own documentation")]

use std::{ffi::CStr, mem, ptr};

use tenure_client::{tenure_client_status::*, *};

/// Creates a call that waits without limit for the number 7, unless `change` changes that.
fn create(
    change: impl FnOnce(&mut tenure_client_transaction_lock_request),
) -> Result<tenure_client_transaction_lock, tenure_client_status> {
    // SAFETY: all zeros are the defaults of this struct.
    let mut request: tenure_client_transaction_lock_request = unsafe { mem::zeroed() };
    request.numbers = [7, 0];
    request.number_count = 1;
    request.has_status = 1;
    request.timeout_ms = TENURE_CLIENT_FOREVER;
    change(&mut request);

    let mut call = tenure_client_transaction_lock::default();
    // SAFETY: the pointers are valid.
    let status = unsafe { tenure_client_transaction_lock_new(&request, &mut call) };
    if status == TENURE_CLIENT_OK { Ok(call) } else { Err(status) }
}

/// Answers that a statement has succeeded, and returns the kind of the next action.
fn step(
    call: tenure_client_transaction_lock,
    cell: Option<&CStr>,
    is_cancelled: bool,
) -> Result<u32, tenure_client_status> {
    let answer = tenure_client_transaction_lock_answer {
        kind: TENURE_CLIENT_TRANSACTION_LOCK_DONE,
        is_cancelled: is_cancelled.into(),
        is_in_transaction: 1,
        cell: cell.map_or(ptr::null(), CStr::as_ptr),
    };
    let mut action = tenure_client_transaction_lock_action { kind: 0, text: ptr::null() };

    // SAFETY: the pointers are valid.
    let status = unsafe { tenure_client_transaction_lock_step(call, &answer, &mut action) };
    if status == TENURE_CLIENT_OK { Ok(action.kind) } else { Err(status) }
}

#[test]
fn an_invalid_request_is_refused() {
    let changes: [fn(&mut tenure_client_transaction_lock_request); 6] = [
        |request| request.number_count = 0,
        |request| request.number_count = 3,
        |request| request.timeout_ms = -2,
        |request| request.reserved[3] = 1,
        |request| {
            request.numbers = [1, 1 << 31];
            request.number_count = 2;
        },
        |request| {
            request.name = c"name".as_ptr();
            request.name_length = 4;
        },
    ];
    for change in changes {
        assert_eq!(create(change).err(), Some(TENURE_CLIENT_INVALID_ARGUMENT));
    }
}

#[test]
fn a_cancelled_call_completes_its_round_and_then_takes_no_further_step() {
    const QUERY: Result<u32, tenure_client_status> = Ok(TENURE_CLIENT_TRANSACTION_LOCK_QUERY);

    let call = create(|request| request.is_cancellable = 1).unwrap();
    assert_eq!(step(call, None, false), QUERY);
    assert_eq!(step(call, Some(c"busy,new"), false), QUERY);

    // The wait restores the setting that its preparation has changed. A try follows it.
    assert_eq!(step(call, None, true), QUERY);
    assert_eq!(step(call, None, true), QUERY);
    assert_eq!(step(call, Some(c"busy,new"), true), Err(TENURE_CLIENT_CANCELLED));

    assert_eq!(step(call, Some(c"held,new"), false), Err(TENURE_CLIENT_INVALID_ARGUMENT));
    assert_eq!(tenure_client_transaction_lock_free(call), TENURE_CLIENT_OK);
    assert_eq!(step(call, None, false), Err(TENURE_CLIENT_INVALID_HANDLE));
}
