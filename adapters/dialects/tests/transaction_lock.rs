//! The rules of a lock that ends with the caller's transaction.

use core::time::Duration;

use tenure_dialects::postgres::transaction_lock::{
    Evidence, InvalidKey, Key, LONG_WAIT, Refusal, Reply, Request, Step,
};

const REQUEST: Request = Request {
    key: Key::Number(7),
    is_shared: false,
    timeout: None,
    is_cancellable: false,
    evidence: Evidence::Setting,
    warn_after: None,
};

const BUSY: Reply<'_> = Reply {
    cell: "busy,new",
    is_first: true,
    is_in_transaction: Some(true),
    elapsed: Duration::ZERO,
};

/// Checks the expression for the `lock_timeout` of the wait that follows `elapsed`.
#[track_caller]
fn assert_waits(request: Request, elapsed: Duration, limit: &str) {
    let step = request.next(Reply { elapsed, ..BUSY });
    let texts: Vec<_> = match step {
        Step::Send(round) => round.statements().map(|text| text.to_string()).collect(),
        Step::Warn(_) | Step::Held | Step::Busy | Step::Refuse(_) => Vec::new(),
    };
    let expected = format!("'tenure.xact_wait', CAST({limit}");
    assert!(texts.iter().any(|text| text.contains(&expected)), "{step:?}");
}

#[test]
fn a_name_has_the_number_of_the_advisory_store() {
    assert_eq!(Key::of_name(b"nightly"), Ok(Key::Number(3_043_134_503_785_307_926)));
    assert_eq!(Key::of_name(b""), Err(InvalidKey::Name));
    assert_eq!(Key::of_name(&[b'a'; 4097]), Err(InvalidKey::Name));
}

#[test]
fn numbers_must_fit_their_type() {
    let bigint = 1 << 63;
    assert_eq!(Key::of_numbers(&[-bigint]), Ok(Key::Number(i64::MIN)));
    assert_eq!(Key::of_numbers(&[bigint - 1]), Ok(Key::Number(i64::MAX)));
    assert_eq!(Key::of_numbers(&[bigint]), Err(InvalidKey::Number));
    assert_eq!(Key::of_numbers(&[-bigint - 1]), Err(InvalidKey::Number));

    let integer = 1 << 31;
    assert_eq!(Key::of_numbers(&[-integer, integer - 1]), Ok(Key::Pair(i32::MIN, i32::MAX)));
    for numbers in [&[integer, 0][..], &[0, -integer - 1], &[], &[1, 2, 3]] {
        assert_eq!(Key::of_numbers(numbers), Err(InvalidKey::Pair));
    }
}

#[test]
fn a_client_that_hides_its_transaction_must_show_it_with_a_second_try() {
    let first = Reply { cell: "held,new", is_in_transaction: None, ..BUSY };
    assert_eq!(REQUEST.next(first), Step::Send(REQUEST.first()));

    let second = Reply { is_first: false, ..first };
    assert_eq!(REQUEST.next(second), Step::Refuse(Refusal::NoTransaction));
    assert_eq!(REQUEST.next(Reply { cell: "held,on", ..second }), Step::Held);
}

#[test]
fn a_client_that_tells_is_believed() {
    assert_eq!(REQUEST.next(Reply { cell: "held,new", ..BUSY }), Step::Held);
    for cell in ["held,new", "held,on", "busy,new"] {
        let reply = Reply { cell, is_in_transaction: Some(false), ..BUSY };
        assert_eq!(REQUEST.next(reply), Step::Refuse(Refusal::NoTransaction));
    }
}

#[test]
fn only_the_last_choice_of_evidence_leaves_a_setting() {
    let sets = |evidence| {
        let mut statements = Request { evidence, ..REQUEST }.first().statements();
        statements.any(|statement| statement.to_string().contains("set_config"))
    };
    assert!(!sets(Evidence::Status));
    assert!(!sets(Evidence::StartTime));
    assert!(sets(Evidence::Setting));
}

#[test]
fn without_a_setting_the_first_try_must_show_the_transaction() {
    let silent = Reply { cell: "held,new", is_in_transaction: None, ..BUSY };
    for evidence in [Evidence::Status, Evidence::StartTime] {
        let request = Request { evidence, ..REQUEST };
        assert_eq!(request.next(silent), Step::Refuse(Refusal::NoTransaction));
    }

    let request = Request { evidence: Evidence::StartTime, ..REQUEST };
    assert_eq!(request.next(Reply { cell: "held,on", ..silent }), Step::Held);
}

#[test]
fn an_unknown_reply_never_grants() {
    for cell in ["", "held", "held,", "true,on", "held,on,on"] {
        assert_eq!(REQUEST.next(Reply { cell, ..BUSY }), Step::Refuse(Refusal::Garbled));
    }
}

#[test]
fn a_wait_lasts_for_the_rest_of_the_timeout() {
    let timeout = Duration::from_secs(10);
    let request = Request { timeout: Some(timeout), ..REQUEST };
    assert_waits(request, Duration::from_secs(1), "9000 ");
    assert_waits(request, timeout.saturating_sub(Duration::from_nanos(1)), "1 ");
    assert_eq!(request.next(Reply { elapsed: timeout, ..BUSY }), Step::Busy);

    assert_waits(REQUEST, timeout, "0 ");
    assert_waits(Request { timeout: Some(Duration::MAX), ..REQUEST }, timeout, "2147483647 ");
}

#[test]
fn the_waits_of_a_caller_that_can_cancel_begin_short_and_grow() {
    let request = Request { is_cancellable: true, ..REQUEST };
    assert_waits(request, Duration::ZERO, "least(100,");
    assert_waits(request, Duration::from_secs(8), "least(4000,");

    let limited = Request { timeout: Some(Duration::from_secs(9)), ..request };
    assert_waits(limited, Duration::from_secs(8), "least(1000,");
}

#[test]
fn the_longest_slice_is_three_seconds_more_than_the_deadlock_timeout() {
    let limit = "least(30000, CAST(1000 * extract(epoch FROM CAST(current_setting(\
                 'deadlock_timeout') AS interval)) AS bigint) + 3000)";
    assert_waits(Request { is_cancellable: true, ..REQUEST }, Duration::from_secs(60), limit);
}

#[test]
fn an_unsliced_wait_is_interrupted_once_for_the_warning() {
    let mut request = Request { warn_after: Some(LONG_WAIT), ..REQUEST };
    assert_waits(request, Duration::from_secs(1), "29050 ");

    let overdue = Reply { elapsed: LONG_WAIT, ..BUSY };
    assert!(matches!(request.next(overdue), Step::Warn(_)));
    assert_eq!(request.after_warning(LONG_WAIT), REQUEST.next(overdue));
    assert_waits(request, LONG_WAIT, "0 ");
}

#[test]
fn a_call_that_ends_in_time_gives_no_warning() {
    let request = Request { warn_after: Some(LONG_WAIT), timeout: Some(LONG_WAIT), ..REQUEST };
    assert_waits(request, Duration::ZERO, "30000 ");

    let overdue = Reply { elapsed: LONG_WAIT, ..BUSY };
    assert_eq!(request.next(overdue), Step::Busy);
    let unlimited = Request { timeout: None, ..request };
    assert_eq!(unlimited.next(Reply { cell: "held,on", ..overdue }), Step::Held);
}

#[test]
fn the_search_for_the_holder_counts_towards_the_timeout() {
    let timeout = Duration::from_secs(31);
    let mut request = Request { warn_after: Some(LONG_WAIT), timeout: Some(timeout), ..REQUEST };
    assert_eq!(request.after_warning(timeout), Step::Busy);
}

#[test]
fn a_key_without_a_name_has_a_prefix_in_events() {
    assert_eq!(Key::Number(-7).to_string(), "number:-7");
    assert_eq!(Key::Pair(1, 2).to_string(), "pair:1,2");
}
