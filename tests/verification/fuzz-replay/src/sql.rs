//! Fuzzes the dialects of PostgreSQL, MySQL and SQL Server.

use std::time::Duration;

use tenure_core::{Leader, Reply, RequestKind, Token};
use tenure_dialects::{
    mysql, postgres,
    sql::{Answer, Cell, Conversation, ErrorCode, Step},
    sqlserver,
};

use crate::script::{LOCK, NONCE, Script, TTL, check_reply, may_free};

/// Gives arbitrary answers to the statements of the three SQL dialects.
///
/// A response is `!STATE NUMBER` for an error, `=CHANGED LAST_ID` for no row, or else cells between
/// `|`: empty for `NULL`, `#` and an integer, or text.
pub(crate) fn target(bytes: &[u8]) {
    let script = &mut Script::new(bytes);
    let token = Token::new(34).expect("not 0");
    let leader = Leader { nonce: NONCE, token, edition: 1 };
    // What an observer keeps of a leader's value. Any function will do.
    let keep = |_: Leader, _: Option<Duration>, value: &[u8]| value.len();
    let pg_kind = postgres::leader::Kind::Lease;
    let my_kind = mysql::leader::Kind::Lease;

    // Choose one operation of one dialect. The first four are lock requests, and the last two read
    // the server's settings.
    match script.choose(25) {
        dialect @ 0..4 => {
            let request = script.request();
            match dialect {
                0 => run_request(script, request, |kind| postgres::lease::start(LOCK, kind, TTL)),
                1 => run_request(script, request, |kind| mysql::lease::start(LOCK, kind)),
                2 => run_request(script, request, |kind| sqlserver::lease::start(LOCK, kind)),
                _ => run_request(script, request, |kind| sqlserver::applock::start(LOCK, kind)),
            }
        }
        4 => run_to_end(script, postgres::lease::inspect(LOCK)),
        5 => run_to_end(script, postgres::advisory::acquire(LOCK, false, None)),
        6 => run_to_end(script, postgres::advisory::inspect(LOCK)),
        7 => run_to_end(script, postgres::fence::admit(LOCK, token, None)),
        8 => run_to_end(script, postgres::leader::look(pg_kind, LOCK, keep)),
        9 => run_to_end(script, postgres::leader::proclaim(pg_kind, LOCK, leader, b"", TTL)),
        // A batch of three renewals must get a reply for each, or none.
        10 => {
            let renewals =
                [(); 3].map(|()| postgres::renewals::renewal(LOCK, NONCE, TTL).expect("valid"));
            let mut replies = 0;
            run_to_end(script, postgres::renewals::renew_many(&renewals, |_| replies += 1));
            assert!(replies == 0 || replies == renewals.len(), "{replies} replies");
        }
        11 => run_to_end(script, mysql::lease::inspect(LOCK)),
        12 => run_to_end(script, mysql::get_lock::acquire(LOCK)),
        13 => run_to_end(script, mysql::get_lock::inspect(LOCK)),
        14 => run_to_end(script, mysql::fence::admit(LOCK, token)),
        15 => run_to_end(script, mysql::leader::look(my_kind, LOCK, keep)),
        16 => run_to_end(script, mysql::leader::proclaim(my_kind, LOCK, leader, b"")),
        17 => run_to_end(script, sqlserver::lease::inspect(LOCK)),
        18 => run_to_end(script, sqlserver::applock::inspect(LOCK)),
        19 => run_to_end(script, sqlserver::fence::admit(LOCK, token)),
        20 => run_to_end(script, sqlserver::leader::look(LOCK, keep)),
        21 => run_to_end(script, sqlserver::leader::proclaim(LOCK, leader, b"")),
        22 => run_to_end(script, sqlserver::facts()),
        23 => {
            let settings = postgres::settings::Settings::read(&cells(script.response()));
            assert!(settings.concerns().all(|issue| !issue.text().is_empty()));
        }
        _ => {
            let mut settings = mysql::settings::Settings::default();
            for &query in mysql::settings::Query::ALL {
                let count = script.choose(8);
                for row in script.rows(count) {
                    settings.row(query, &cells(row));
                }
                settings.finish(query);
            }
            assert!(settings.concerns().all(|issue| !issue.text().is_empty()));
        }
    }
}

/// Runs a lock request. Only a release may use the statement that frees the lock, because any
/// request can arrive late (S47).
fn run_request<'a, C: Conversation<'a, Reply = Reply>>(
    script: &mut Script<'_>,
    request: RequestKind,
    start: impl Fn(RequestKind) -> (C, Step<'a, Reply>),
) {
    let (_, Step::Send(release)) = start(RequestKind::Release { nonce: NONCE }) else {
        panic!("a release sends nothing");
    };
    let check = |text: &str| {
        assert!(may_free(request) || text != release.text(), "S47: {request:?} sends a release");
    };
    if let Some(reply) = run(script, start(request), check) {
        check_reply(request, reply);
    }
}

/// Runs a conversation whose result does not matter. It only must end without a panic.
fn run_to_end<'a, C: Conversation<'a>>(script: &mut Script<'_>, started: (C, Step<'a, C::Reply>)) {
    run(script, started, |_| {});
}

/// Answers each statement with the script's next response. Returns the reply, or `None` on error.
fn run<'a, C: Conversation<'a>>(
    script: &mut Script<'_>,
    (mut conversation, mut step): (C, Step<'a, C::Reply>),
    check_statement: impl Fn(&str),
) -> Option<C::Reply> {
    loop {
        match step {
            Step::Send(statement) => check_statement(statement.text()),
            Step::Done(result) => return result.ok(),
        }

        let line = script.response();
        let text = String::from_utf8_lossy(line.get(1..).unwrap_or_default());
        let (first, second) = text.split_once(' ').unwrap_or((&text, ""));
        let row = cells(line);
        step = conversation.next(match line.first() {
            Some(b'!') => {
                Answer::Error(ErrorCode::new(second.parse().unwrap_or(0), first.as_bytes()))
            }
            Some(b'=') => Answer::done(first.parse().unwrap_or(0), second.parse().unwrap_or(0)),
            _ => Answer::Row(&row),
        });
    }
}

fn cells(line: &[u8]) -> Vec<Cell<'_>> {
    line.split(|&byte| byte == b'|').map(cell).collect()
}

fn cell(text: &[u8]) -> Cell<'_> {
    match text {
        [] => Cell::Null,
        [b'#', digits @ ..] => Cell::Integer(Cell::Text(digits).integer().unwrap_or(0)),
        _ => Cell::Text(text),
    }
}
