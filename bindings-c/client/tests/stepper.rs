//! Tests the part of the stepper that the Go and .NET packages do not use.
#![allow(missing_docs, reason = "a test is its own documentation")]

use std::{mem, ptr};

use tenure_client::{tenure_client_status::*, *};

/// Creates a call with a received token for `name`.
fn call_for(name: &str) -> tenure_client_fenced {
    // SAFETY: all zeros are the defaults of these structs.
    let (mut member, mut request): (tenure_client_member, tenure_client_fenced_request) =
        unsafe { mem::zeroed() };
    member.name = name.as_ptr().cast();
    member.name_length = name.len();
    request.form = TENURE_CLIENT_FENCED_ON_TOKEN;
    request.server = TENURE_CLIENT_FENCED_POSTGRES;
    request.placeholders = TENURE_CLIENT_FENCED_DOLLARS;
    request.token = 1;
    request.members = &member;
    request.member_count = 1;

    let mut call = tenure_client_fenced::default();
    // SAFETY: the pointers are valid.
    assert_eq!(unsafe { tenure_client_fenced_new(&request, &mut call) }, TENURE_CLIENT_OK);
    call
}

/// Answers with this `kind`, and returns that of the next action. A failure has the SQLSTATE NULL,
/// as libpq gives it for a broken connection.
fn step(call: tenure_client_fenced, kind: u32) -> u32 {
    // SAFETY: all zeros are valid values of these structs.
    let (mut answer, mut action): (tenure_client_fenced_answer, tenure_client_fenced_action) =
        unsafe { mem::zeroed() };
    answer.kind = kind;
    let cells = [ptr::null()];
    if kind == TENURE_CLIENT_FENCED_FAILED {
        answer.cells = cells.as_ptr();
        answer.cell_count = 1;
    }

    // SAFETY: the pointers are valid.
    assert_eq!(unsafe { tenure_client_fenced_step(call, &answer, &mut action) }, TENURE_CLIENT_OK);
    action.kind
}

#[test]
fn calls_get_their_turns_in_the_order_of_their_first_waits() {
    let [first, second, third] = ["orders"; 3].map(call_for);
    assert_eq!(tenure_client_fenced_wait(first, 0), TENURE_CLIENT_INVALID_ARGUMENT);
    for call in [first, second, third] {
        assert_eq!(step(call, TENURE_CLIENT_FENCED_DONE), TENURE_CLIENT_FENCED_WAIT);
    }

    assert_eq!(tenure_client_fenced_wait(first, 0), TENURE_CLIENT_OK);
    assert_eq!(step(first, TENURE_CLIENT_FENCED_DONE), TENURE_CLIENT_FENCED_BEGIN);
    for call in [second, third] {
        assert_eq!(tenure_client_fenced_wait(call, 1), TENURE_CLIENT_BUSY);
        assert_eq!(step(call, TENURE_CLIENT_FENCED_FAILED), TENURE_CLIENT_FENCED_WAIT);
    }

    assert_eq!(tenure_client_fenced_free(first), TENURE_CLIENT_OK);
    assert_eq!(tenure_client_fenced_wait(third, 1), TENURE_CLIENT_BUSY);
    assert_eq!(tenure_client_fenced_wait(second, 0), TENURE_CLIENT_OK);
    assert_eq!(step(second, TENURE_CLIENT_FENCED_DONE), TENURE_CLIENT_FENCED_BEGIN);

    assert_eq!(tenure_client_fenced_free(second), TENURE_CLIENT_OK);
    assert_eq!(tenure_client_fenced_wait(third, TENURE_CLIENT_FOREVER), TENURE_CLIENT_OK);
}
