use alloc::{format, string::String, vec, vec::Vec};

use proptest::prelude::*;
use tenure_core::Nonce;

use super::*;

const NONCE: Nonce = Nonce::from_bytes([0xab; 16]);
const TTL: Duration = Duration::from_secs(30);
const SESSION: Session = Session { id: 77, term: TTL };
const ENQUEUE: RequestKind = RequestKind::Enqueue { nonce: NONCE, term: Duration::from_secs(10) };
const CLAIM: RequestKind = RequestKind::Claim { nonce: NONCE, term: TTL };
const RENEW: RequestKind = RequestKind::Renew { nonce: NONCE, term: TTL };
const RELEASE: RequestKind = RequestKind::Release { nonce: NONCE };
const WATCH: RequestKind = RequestKind::Watch { nonce: NONCE };

/// The path of the attempt's queue entry, without its sequence number.
const PREFIX: &str = "/a/_c_abababab-abab-abab-abab-abababababab-lock-";
/// The name of the attempt's own entry, which has the sequence number 5.
const OWN: &str = "_c_abababab-abab-abab-abab-abababababab-lock-0000000005";
/// Another client's entry, which is ahead in the queue.
const BEFORE: &str = "x__lock__0000000004";
/// The response that creates `OWN`. Its `czxid` becomes the token.
const CREATED: Answer<'_> =
    Answer::Created { number: 5, stat: Stat { czxid: 34, ephemeral_owner: SESSION.id } };
const OTHER_SESSION: Stat = Stat { czxid: 33, ephemeral_owner: 78 };
const NO_NODE: Answer<'_> = Answer::Error(ErrorCode::NO_NODE);
const NO_AUTH: Answer<'_> = Answer::Error(ErrorCode(-102));
/// The error `ConnectionLoss`.
const LOST: Answer<'_> = Answer::Error(ErrorCode(-4));
const EXPIRED: Answer<'_> = Answer::Error(ErrorCode::SESSION_EXPIRED);

fn token() -> Token {
    Token::new(34).unwrap()
}

/// Returns the state of an attempt whose entry `OWN` is in the queue.
fn placed() -> Attempt {
    Attempt::Placed { number: 5, token: token() }
}

fn granted(promise: Promise) -> Step {
    done(Ok(Reply::Granted { nonce: NONCE, token: token(), promise }))
}

/// Runs `request` against scripted `answers`. Returns the operations that were sent, the last step
/// and the conversation.
fn run(
    attempt: Attempt,
    request: RequestKind,
    answers: &[Answer<'_>],
) -> (Vec<String>, Step, Conversation) {
    let (mut conversation, mut step) =
        start(Layout::Curator, &LockPath::of(b"a"), SESSION, attempt, request);
    let mut sent = vec![];
    let mut answers = answers.iter();
    while let Step::Send(operation) = &step {
        let kind = format!("{operation:?}");
        let (kind, _) = kind.split_once('(').unwrap();
        sent.push(format!("{kind} {}", operation.path()));
        let Some(answer) = answers.next() else { break };
        step = conversation.next(*answer);
    }
    assert_eq!(answers.next(), None, "an answer was not used");
    (sent, step, conversation)
}

#[test]
fn enqueue_creates_and_lists_and_grants_only_the_first() {
    let term = Promise::Term(TTL);
    for (children, expected) in [
        (&[OWN][..], granted(term)),
        (&["x-lock-0000000006", OWN, "readme"], granted(term)),
        (&[OWN, BEFORE], done(Ok(Reply::Enqueued { nonce: NONCE, term: TTL, retry_after: None }))),
    ] {
        let (sent, step, conversation) =
            run(Attempt::Fresh, ENQUEUE, &[CREATED, Answer::Children(children)]);
        assert_eq!(sent, [format!("Create {PREFIX}"), "List /a".into()]);
        assert_eq!((step, conversation.attempt()), (expected, placed()));
    }
}

#[test]
fn missing_container_is_created() {
    let (sent, step, _) =
        run(Attempt::Fresh, ENQUEUE, &[NO_NODE, Answer::Done, CREATED, Answer::Children(&[OWN])]);
    let create = format!("Create {PREFIX}");
    assert_eq!(sent, [&create, "MakeFolder /a", &create, "List /a"]);
    assert_eq!(step, granted(Promise::Term(TTL)));

    // If the container keeps vanishing, the request fails after a limited number of rounds.
    let forever: Vec<_> = [NO_NODE, Answer::Done].repeat(usize::from(MAX_ROUNDS));
    let (_, step, conversation) = run(Attempt::Fresh, ENQUEUE, &forever);
    assert_eq!(step, done(Err(DialectError::Vanishing)));
    assert_eq!(conversation.attempt(), Attempt::Fresh);
}

/// A request without a response may still have taken effect (S10). The retry therefore finds the
/// attempt's entry, and creates no second one.
#[test]
fn unresolved_entry_is_found_by_its_nonce() {
    let (_, _, conversation) = run(Attempt::Fresh, ENQUEUE, &[]);
    assert_eq!(conversation.attempt(), Attempt::Unresolved);

    let mine = Answer::Exists(Some(Stat { czxid: 34, ephemeral_owner: SESSION.id }));
    let children = Answer::Children(&[OWN]);
    let answers = [children, mine, Answer::Done, children];
    let (sent, step, _) = run(Attempt::Unresolved, ENQUEUE, &answers);
    let [look, check] = ["Look", "Check"].map(|operation| format!("{operation} /a/{OWN}"));
    assert_eq!(sent, ["SyncAndList /a", &look, &check, "List /a"]);
    assert_eq!(step, granted(Promise::Term(TTL)));
}

/// Only a write proves that the session is alive, so one precedes each grant with a TTL.
#[test]
fn earlier_entry_is_confirmed_by_a_write() {
    let children = Answer::Children(&[OWN]);
    let (sent, step, _) = run(placed(), ENQUEUE, &[Answer::Done, children]);
    assert_eq!(sent, [format!("Check /a/{OWN}"), "List /a".into()]);
    assert_eq!(step, granted(Promise::Term(TTL)));

    // If the write shows that the entry is gone, a new one is created.
    let (sent, ..) = run(placed(), ENQUEUE, &[NO_NODE]);
    assert_eq!(sent.last(), Some(&format!("Create {PREFIX}")));
}

#[test]
fn unresolved_entry_is_created_if_missing() {
    for nothing in [NO_NODE, Answer::Children(&[]), Answer::Children(&[BEFORE])] {
        let (sent, ..) = run(Attempt::Unresolved, ENQUEUE, &[nothing]);
        assert_eq!(sent, ["SyncAndList /a".into(), format!("Create {PREFIX}")]);
    }
}

/// An entry of an older session disappears with that session, so no grant may rely on it. Apache
/// Curator had this bug (CURATOR-696).
#[test]
fn entry_of_an_older_session_is_not_reused() {
    let older = Answer::Exists(Some(OTHER_SESSION));
    let (sent, ..) = run(Attempt::Unresolved, ENQUEUE, &[Answer::Children(&[OWN]), older]);
    assert_eq!(sent.last(), Some(&format!("Create {PREFIX}")));

    let (_, step, conversation) =
        run(Attempt::Fresh, ENQUEUE, &[Answer::created(5, OTHER_SESSION)]);
    assert_eq!(step, done(Err(DialectError::Garbled)));
    assert_eq!(conversation.attempt(), Attempt::Unresolved);
}

// `Promise::Place` means that the grant lasts as long as the queue entry, and has no new TTL.
#[test]
fn a_claim_grants_the_place_if_it_is_first() {
    for (answer, expected) in [
        (Answer::Children(&[OWN]), granted(Promise::Place)),
        (Answer::Children(&[OWN, BEFORE]), done(Ok(Reply::NotYet { retry_after: None }))),
        (Answer::Children(&[BEFORE]), done(Ok(Reply::Gone))),
        (NO_NODE, done(Ok(Reply::Gone))),
        (EXPIRED, done(Ok(Reply::Gone))),
    ] {
        let (sent, step, _) = run(placed(), CLAIM, &[answer]);
        assert_eq!(sent, ["List /a"]);
        assert_eq!(step, expected);
    }
}

#[test]
fn a_renewal_checks_the_node() {
    for (answer, expected) in [
        (Answer::Done, Ok(Reply::Renewed { term: TTL })),
        (NO_NODE, Ok(Reply::Gone)),
        (EXPIRED, Ok(Reply::Gone)),
        (LOST, Err(DialectError::Answered(ErrorCode(-4)))),
    ] {
        let (sent, step, _) = run(placed(), RENEW, &[answer]);
        assert_eq!(sent, [format!("Check /a/{OWN}")]);
        assert_eq!(step, done(expected));
    }
}

#[test]
fn a_release_deletes_the_node_and_no_other() {
    for (answer, expected) in [(Answer::Done, Reply::Released), (NO_NODE, Reply::Gone)] {
        let (sent, step, conversation) = run(placed(), RELEASE, &[answer]);
        assert_eq!(sent, [format!("Delete /a/{OWN}")]);
        assert_eq!(step, done(Ok(expected)));
        assert_eq!(conversation.attempt(), Attempt::Fresh);
    }
}

#[test]
fn release_removes_every_entry_with_the_nonce() {
    let older = "_c_abababab-abab-abab-abab-abababababab-lock-0000000003";
    let (sent, step, _) = run(
        Attempt::Unresolved,
        RELEASE,
        &[
            Answer::Children(&[older, BEFORE, OWN]),
            Answer::Done,
            Answer::Children(&[older, BEFORE]),
            NO_NODE,
            Answer::Children(&[BEFORE]),
        ],
    );
    let deletes = [format!("Delete /a/{OWN}"), format!("Delete /a/{older}")];
    let list = "SyncAndList /a";
    assert_eq!(sent, [list, &deletes[0], list, &deletes[1], list]);
    assert_eq!(step, done(Ok(Reply::Released)));

    for nothing in [NO_NODE, Answer::Children(&[BEFORE])] {
        let (_, step, _) = run(Attempt::Unresolved, RELEASE, &[nothing]);
        assert_eq!(step, done(Ok(Reply::Gone)));
    }
}

#[test]
fn fresh_attempt_is_gone_without_any_operation() {
    for request in [CLAIM, RENEW, RELEASE] {
        let (sent, step, _) = run(Attempt::Fresh, request, &[]);
        assert_eq!((sent.len(), step), (0, done(Ok(Reply::Gone))));
    }
}

#[test]
fn only_the_predecessor_is_watched() {
    let children = Answer::Children(&["x-lock-0000000001", BEFORE, OWN, "y-lock-0000000009"]);
    for (stat, woken) in [(Some(OTHER_SESSION), false), (None, true)] {
        let (sent, step, conversation) = run(placed(), WATCH, &[children, Answer::Exists(stat)]);
        assert_eq!(sent, ["List /a", &format!("Watch /a/{BEFORE}")]);
        assert_eq!((step, conversation.woken()), (done(Ok(Reply::Watching)), woken));
    }
    for no_predecessor in [Answer::Children(&[OWN]), Answer::Children(&[]), NO_NODE] {
        let (_, step, conversation) = run(placed(), WATCH, &[no_predecessor]);
        assert_eq!((step, conversation.woken()), (done(Ok(Reply::Watching)), true));
    }
    let long = format!("{}-lock-0000000004", "x".repeat(64));
    let (_, step, conversation) = run(placed(), WATCH, &[Answer::Children(&[&long, OWN])]);
    assert_eq!((step, conversation.woken()), (done(Ok(Reply::Watching)), false));
}

#[test]
fn error_reports_whether_an_entry_may_exist() {
    let unknown = Failure::Unknown;
    let never = Failure::Refused { permanent: true, retry_after: None };
    for (answers, failure, attempt) in [
        (&[NO_AUTH][..], never, Attempt::Fresh),
        (&[NO_NODE, NO_AUTH], never, Attempt::Fresh),
        (&[LOST], unknown, Attempt::Unresolved),
        (&[CREATED, NO_AUTH], unknown, placed()),
        (&[Answer::Done], unknown, Attempt::Unresolved),
    ] {
        let (_, step, conversation) = run(Attempt::Fresh, ENQUEUE, answers);
        let Step::Done(Err(error)) = step else { panic!("{step:?}") };
        assert_eq!((error.failure(), conversation.attempt()), (failure, attempt));
    }
}

#[test]
fn entry_with_an_overflowed_number_is_deleted() {
    let own = Stat { czxid: 34, ephemeral_owner: SESSION.id };
    for number in [i32::MAX, i32::MIN] {
        let created = Answer::created(number, own);
        let delete = format!("Delete {PREFIX}{number:010}");
        let (sent, step, conversation) = run(Attempt::Fresh, ENQUEUE, &[created, Answer::Done]);
        assert_eq!(sent.last(), Some(&delete));
        assert_eq!(step, done(Err(DialectError::NumbersUsedUp)));
        assert_eq!(conversation.attempt(), Attempt::Fresh);
        let (_, _, conversation) = run(Attempt::Fresh, ENQUEUE, &[created, LOST]);
        assert_eq!(conversation.attempt(), Attempt::Unresolved);

        // The response was lost, and another client's entry has the same number.
        let [mine, other] = [&PREFIX[3..], "x-lock-"].map(|name| format!("{name}{number:010}"));
        let places = [other.as_str(), &mine];
        let answers = [Answer::Children(&places), Answer::Exists(Some(own)), Answer::Done];
        let (sent, step, _) = run(Attempt::Unresolved, ENQUEUE, &answers);
        assert_eq!(sent.last(), Some(&delete));
        assert_eq!(step, done(Err(DialectError::NumbersUsedUp)));
    }
}

fn any_request() -> impl Strategy<Value = RequestKind> {
    prop_oneof![Just(ENQUEUE), Just(CLAIM), Just(RENEW), Just(RELEASE), Just(WATCH)]
}

fn any_attempt() -> impl Strategy<Value = Attempt> {
    prop_oneof![Just(Attempt::Fresh), Just(Attempt::Unresolved), Just(placed())]
}

#[derive(Clone, Debug)]
enum Any {
    Created(i32, i64, bool),
    Children(Vec<String>),
    Exists(Option<bool>),
    Done,
    Error(i32),
}

fn any_answer() -> impl Strategy<Value = Any> {
    let name = prop_oneof![
        Just(String::from(OWN)),
        Just(String::from(BEFORE)),
        ".{0,80}",
        "[x_-]{0,70}lock-[0-9]{9,11}",
    ];
    prop_oneof![
        (any::<i32>(), any::<i64>(), any::<bool>())
            .prop_map(|(number, czxid, own)| Any::Created(number, czxid, own)),
        prop::collection::vec(name, 0..6).prop_map(Any::Children),
        any::<Option<bool>>().prop_map(Any::Exists),
        Just(Any::Done),
        prop_oneof![Just(-101), Just(-112), any::<i32>()].prop_map(Any::Error),
    ]
}

proptest! {
/// Arbitrary responses cause no panic, no endless loop, and no grant without an entry.
    #[test]
    fn conversation_ends_on_arbitrary_responses(
        attempt in any_attempt(),
        request in any_request(),
        answers in prop::collection::vec(any_answer(), 64),
    ) {
        let (mut conversation, mut step) =
            start(Layout::Kazoo, &LockPath::of(b"a"), SESSION, attempt, request);
        for answer in &answers {
            if matches!(step, Step::Done(_)) {
                break;
            }
            let stat = |own: bool| Stat { czxid: 34, ephemeral_owner: if own { 77 } else { 0 } };
            step = match answer {
                Any::Created(number, czxid, own) => conversation
                    .next(Answer::created(*number, Stat { czxid: *czxid, ..stat(*own) })),
                Any::Children(children) => {
                    let children: Vec<_> = children.iter().map(String::as_str).collect();
                    conversation.next(Answer::Children(&children))
                }
                Any::Exists(own) => conversation.next(Answer::Exists(own.map(stat))),
                Any::Done => conversation.next(Answer::Done),
                Any::Error(code) => conversation.next(Answer::Error(ErrorCode(*code))),
            };
        }
let Step::Done(result) = step else { panic!("the conversation does not finish") };
        if let Ok(Reply::Granted { .. } | Reply::Enqueued { .. }) = result {
            let is_placed = matches!(conversation.attempt(), Attempt::Placed { .. });
            prop_assert!(is_placed);
        }
    }
}
