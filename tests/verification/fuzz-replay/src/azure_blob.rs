//! Fuzzes the Azure Blob Storage dialect.

use tenure_core::{Leader, Token};
use tenure_dialects::{
    azure_blob::{
        Answer, DialectError, Observation, Operation, Step, fence, leader, mark,
        settings::Settings, start,
    },
    record,
};

use crate::script::{NONCE, Script, check_reply, may_free};

// The operations that a script chooses from. The last number selects the parsers.
const LOCK_REQUEST: u8 = 0;
const FENCE_OPERATION: u8 = 1;
const OPERATIONS: u8 = 3;

/// Feeds arbitrary responses to a lock request, a fence operation or the response parsers.
pub(crate) fn target(bytes: &[u8]) {
    let script = &mut Script::new(bytes);
    match script.choose(OPERATIONS) {
        LOCK_REQUEST => {
            let request = script.request();
            let (mut conversation, step) = start(request);
            // Only a release may free the lock, because any request can arrive late (S47).
            let checked = |step| {
                let releases = matches!(step, Step::Send(Operation::Release { .. }));
                assert!(may_free(request) || !releases, "S47: {request:?} sends a release");
                step
            };
            let next = |answer: Answer<'_>| checked(conversation.next(answer));
            if let Ok(reply) = run(script, checked(step), next) {
                check_reply(request, reply);
            }
        }
        FENCE_OPERATION => {
            let token = Token::new(34).expect("not 0");
            let (mut fence_check, step) = if script.choose(2) == 0 {
                fence::install(token)
            } else {
                let first_page = (0, 511);
                fence::write(token, first_page)
            };
            let _ = run(script, step, |answer| fence_check.next(answer));
        }
        _ => {
            let (status, headers, _) = script.http_response();
            check_parsers(status, Answer::new(status, &headers));
        }
    }
}

/// Answers each operation of a conversation with the script's next response.
fn run<R>(
    script: &mut Script<'_>,
    mut step: Step<R>,
    mut next: impl FnMut(Answer<'_>) -> Step<R>,
) -> Result<R, DialectError> {
    loop {
        match step {
            Step::Send(operation) => check_headers(&operation),
            Step::Done(result) => return result,
        }
        let (status, headers, _) = script.http_response();
        step = next(Answer::new(status, &headers));
    }
}

/// Checks that text from a response, such as an `ETag`, adds no header to the next request.
fn check_headers(operation: &Operation) {
    let headers = operation.headers().to_string();
    let is_ours = |line: &str| {
        line.starts_with("x-ms-") || line.starts_with("if-") || line.starts_with("content-")
    };
    assert!(!headers.contains('\r') && headers.lines().all(is_ours), "{headers:?}");
}

/// Checks the parsers that read a single response, outside a conversation.
fn check_parsers(status: u16, answer: Answer<'_>) {
    if Observation::read(answer) == Ok(Observation::Free) {
        assert!(matches!(status, 200 | 404), "status {status} means a free lock");
    }

    // These parsers must not panic.
    let _ = leader::leads(answer);
    let _ = leader::is_shown(answer);
    let _ = DialectError::of(answer).to_string();
    if let Ok(published) = leader::read(answer) {
        let newest = Leader { nonce: NONCE, token: Token::MAX, edition: u32::MAX };
        check_headers(&leader::show(newest, published).expect("no value is newer"));
    }
    let _ = mark::read(record::Operation::Read, answer);

    let mut settings = Settings::default();
    settings.read_account(answer);
    settings.read_probe(answer);
    assert!(settings.concerns().all(|concern| !concern.text().is_empty()));
}
