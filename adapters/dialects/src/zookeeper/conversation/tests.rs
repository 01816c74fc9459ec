use alloc::{format, string::String, vec, vec::Vec};

use proptest::prelude::*;
use tenure_core::Nonce;

use super::*;

const NONCE: Nonce = Nonce::from_bytes([0xab; 16]);
const TERM: Duration = Duration::from_secs(30);
const SESSION: Session = Session { id: 77, term: TERM };
const ENQUEUE: RequestKind = RequestKind::Enqueue { nonce: NONCE, term: Duration::from_secs(10) };
const CLAIM: RequestKind = RequestKind::Claim { nonce: NONCE, term: TERM };
const RENEW: RequestKind = RequestKind::Renew { nonce: NONCE, term: TERM };
const RELEASE: RequestKind = RequestKind::Release { nonce: NONCE };
const WATCH: RequestKind = RequestKind::Watch { nonce: NONCE };

const PREFIX: &str = "/a/_c_abababab-abab-abab-abab-abababababab-lock-";
const OWN: &str = "_c_abababab-abab-abab-abab-abababababab-lock-0000000005";
const BEFORE: &str = "x__lock__0000000004";
const MINE: Answer<'_> =
    Answer::Created { number: 5, stat: Stat { czxid: 34, ephemeral_owner: SESSION.id } };
const STRANGER: Stat = Stat { czxid: 33, ephemeral_owner: 78 };
const NO_NODE: Answer<'_> = Answer::Error(ErrorCode::NO_NODE);
const NO_AUTH: Answer<'_> = Answer::Error(ErrorCode(-102));
const LOST: Answer<'_> = Answer::Error(ErrorCode(-4));
const EXPIRED: Answer<'_> = Answer::Error(ErrorCode::SESSION_EXPIRED);

fn token() -> Token {
    Token::new(34).unwrap()
}

fn placed() -> Attempt {
    Attempt::Placed { number: 5, token: token() }
}

fn granted(promise: Promise) -> Step {
    done(Ok(Reply::Granted { nonce: NONCE, token: token(), promise }))
}

/// What is asked, and how it ends, if the server answers like this.
fn talk(
    attempt: Attempt,
    request: RequestKind,
    answers: &[Answer<'_>],
) -> (Vec<String>, Step, Conversation) {
    let (mut conversation, mut step) =
        start(Layout::Curator, &LockPath::of(b"a"), SESSION, attempt, request);
    let mut asked = vec![];
    let mut answers = answers.iter();
    while let Step::Send(operation) = &step {
        let kind = format!("{operation:?}");
        let (kind, _) = kind.split_once('(').unwrap();
        asked.push(format!("{kind} {}", operation.path()));
        let Some(answer) = answers.next() else { break };
        step = conversation.next(*answer);
    }
    assert_eq!(answers.next(), None, "an answer too many");
    (asked, step, conversation)
}

#[test]
fn a_place_is_two_operations_and_only_the_first_has_the_lock() {
    let term = Promise::Term(TERM);
    for (children, end) in [
        (&[OWN][..], granted(term)),
        (&["x-lock-0000000006", OWN, "readme"], granted(term)),
        (&[OWN, BEFORE], done(Ok(Reply::Enqueued { nonce: NONCE, term: TERM, retry_after: None }))),
    ] {
        let (asked, step, conversation) =
            talk(Attempt::Fresh, ENQUEUE, &[MINE, Answer::Children(children)]);
        assert_eq!(asked, [format!("Create {PREFIX}"), "List /a".into()]);
        assert_eq!((step, conversation.attempt()), (end, placed()));
    }
}

#[test]
fn the_lock_s_node_is_made_when_it_is_missed() {
    let (asked, step, _) =
        talk(Attempt::Fresh, ENQUEUE, &[NO_NODE, Answer::Done, MINE, Answer::Children(&[OWN])]);
    let create = format!("Create {PREFIX}");
    assert_eq!(asked, [&create, "MakeFolder /a", &create, "List /a"]);
    assert_eq!(step, granted(Promise::Term(TERM)));

    let forever: Vec<_> = [NO_NODE, Answer::Done].repeat(usize::from(ROUNDS));
    let (_, step, conversation) = talk(Attempt::Fresh, ENQUEUE, &forever);
    assert_eq!(step, done(Err(DialectError::Vanishing)));
    assert_eq!(conversation.attempt(), Attempt::Fresh);
}

/// S10: asked again after a lost answer it finds its place, and takes no second one.
#[test]
fn a_place_without_an_answer_is_found_by_its_nonce() {
    let (_, _, conversation) = talk(Attempt::Fresh, ENQUEUE, &[]);
    assert_eq!(conversation.attempt(), Attempt::Unresolved);

    let mine = Answer::Exists(Some(Stat { czxid: 34, ephemeral_owner: SESSION.id }));
    let children = Answer::Children(&[OWN]);
    let answers = [children, mine, Answer::Done, children];
    let (asked, step, _) = talk(Attempt::Unresolved, ENQUEUE, &answers);
    let [look, check] = ["Look", "Check"].map(|operation| format!("{operation} /a/{OWN}"));
    assert_eq!(asked, ["SyncAndList /a", &look, &check, "List /a"]);
    assert_eq!(step, granted(Promise::Term(TERM)));
}

/// Only a write proves that the session lives, and so there is one before each grant of a term.
#[test]
fn a_place_that_was_taken_earlier_is_confirmed_by_a_write() {
    let children = Answer::Children(&[OWN]);
    let (asked, step, _) = talk(placed(), ENQUEUE, &[Answer::Done, children]);
    assert_eq!(asked, [format!("Check /a/{OWN}"), "List /a".into()]);
    assert_eq!(step, granted(Promise::Term(TERM)));
    let (asked, ..) = talk(placed(), ENQUEUE, &[NO_NODE]);
    assert_eq!(asked.last(), Some(&format!("Create {PREFIX}")));
}

#[test]
fn a_place_without_an_answer_that_is_not_there_is_taken() {
    for nothing in [NO_NODE, Answer::Children(&[]), Answer::Children(&[BEFORE])] {
        let (asked, ..) = talk(Attempt::Unresolved, ENQUEUE, &[nothing]);
        assert_eq!(asked, ["SyncAndList /a".into(), format!("Create {PREFIX}")]);
    }
}

/// CURATOR-696: it goes with the session that made it, so nothing must rest on it.
#[test]
fn a_node_of_an_older_session_is_not_mistaken_for_ones_own() {
    let older = Answer::Exists(Some(STRANGER));
    let (asked, ..) = talk(Attempt::Unresolved, ENQUEUE, &[Answer::Children(&[OWN]), older]);
    assert_eq!(asked.last(), Some(&format!("Create {PREFIX}")));

    let (_, step, conversation) = talk(Attempt::Fresh, ENQUEUE, &[Answer::created(5, STRANGER)]);
    assert_eq!(step, done(Err(DialectError::Garbled)));
    assert_eq!(conversation.attempt(), Attempt::Unresolved);
}

#[test]
fn a_claim_grants_the_place_if_it_is_first() {
    for (answer, end) in [
        (Answer::Children(&[OWN]), granted(Promise::Place)),
        (Answer::Children(&[OWN, BEFORE]), done(Ok(Reply::NotYet { retry_after: None }))),
        (Answer::Children(&[BEFORE]), done(Ok(Reply::Gone))),
        (NO_NODE, done(Ok(Reply::Gone))),
        (EXPIRED, done(Ok(Reply::Gone))),
    ] {
        let (asked, step, _) = talk(placed(), CLAIM, &[answer]);
        assert_eq!(asked, ["List /a"]);
        assert_eq!(step, end);
    }
}

#[test]
fn a_renewal_checks_the_node() {
    for (answer, end) in [
        (Answer::Done, Ok(Reply::Renewed { term: TERM })),
        (NO_NODE, Ok(Reply::Gone)),
        (EXPIRED, Ok(Reply::Gone)),
        (LOST, Err(DialectError::Answered(ErrorCode(-4)))),
    ] {
        let (asked, step, _) = talk(placed(), RENEW, &[answer]);
        assert_eq!(asked, [format!("Check /a/{OWN}")]);
        assert_eq!(step, done(end));
    }
}

#[test]
fn a_release_deletes_the_node_and_no_other() {
    for (answer, end) in [(Answer::Done, Reply::Released), (NO_NODE, Reply::Gone)] {
        let (asked, step, conversation) = talk(placed(), RELEASE, &[answer]);
        assert_eq!(asked, [format!("Delete /a/{OWN}")]);
        assert_eq!(step, done(Ok(end)));
        assert_eq!(conversation.attempt(), Attempt::Fresh);
    }
}

#[test]
fn a_release_removes_whatever_carries_the_nonce() {
    let older = "_c_abababab-abab-abab-abab-abababababab-lock-0000000003";
    let (asked, step, _) = talk(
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
    assert_eq!(asked, [list, &deletes[0], list, &deletes[1], list]);
    assert_eq!(step, done(Ok(Reply::Released)));

    for nothing in [NO_NODE, Answer::Children(&[BEFORE])] {
        let (_, step, _) = talk(Attempt::Unresolved, RELEASE, &[nothing]);
        assert_eq!(step, done(Ok(Reply::Gone)));
    }
}

#[test]
fn of_a_nonce_that_was_never_sent_nothing_is_asked() {
    for request in [CLAIM, RENEW, RELEASE] {
        let (asked, step, _) = talk(Attempt::Fresh, request, &[]);
        assert_eq!((asked.len(), step), (0, done(Ok(Reply::Gone))));
    }
}

#[test]
fn only_the_next_before_is_watched() {
    let children = Answer::Children(&["x-lock-0000000001", BEFORE, OWN, "y-lock-0000000009"]);
    for (stat, woken) in [(Some(STRANGER), false), (None, true)] {
        let (asked, step, conversation) = talk(placed(), WATCH, &[children, Answer::Exists(stat)]);
        assert_eq!(asked, ["List /a", &format!("Watch /a/{BEFORE}")]);
        assert_eq!((step, conversation.woken()), (done(Ok(Reply::Watching)), woken));
    }
    for nobody in [Answer::Children(&[OWN]), Answer::Children(&[]), NO_NODE] {
        let (_, step, conversation) = talk(placed(), WATCH, &[nobody]);
        assert_eq!((step, conversation.woken()), (done(Ok(Reply::Watching)), true));
    }
    let long = format!("{}-lock-0000000004", "x".repeat(64));
    let (_, step, conversation) = talk(placed(), WATCH, &[Answer::Children(&[&long, OWN])]);
    assert_eq!((step, conversation.woken()), (done(Ok(Reply::Watching)), false));
}

#[test]
fn a_refusal_says_whether_a_place_may_have_been_taken() {
    let unknown = Failure::Unknown;
    let never = Failure::Refused { permanent: true, retry_after: None };
    for (answers, failure, attempt) in [
        (&[NO_AUTH][..], never, Attempt::Fresh),
        (&[NO_NODE, NO_AUTH], never, Attempt::Fresh),
        (&[LOST], unknown, Attempt::Unresolved),
        (&[MINE, NO_AUTH], unknown, placed()),
        (&[Answer::Done], unknown, Attempt::Unresolved),
    ] {
        let (_, step, conversation) = talk(Attempt::Fresh, ENQUEUE, answers);
        let Step::Done(Err(trouble)) = step else { panic!("{step:?}") };
        assert_eq!((trouble.failure(), conversation.attempt()), (failure, attempt));
    }
}

#[test]
fn a_number_that_says_nothing_of_the_order_is_given_back() {
    let own = Stat { czxid: 34, ephemeral_owner: SESSION.id };
    for number in [i32::MAX, i32::MIN] {
        let created = Answer::created(number, own);
        let delete = format!("Delete {PREFIX}{number:010}");
        let (asked, step, conversation) = talk(Attempt::Fresh, ENQUEUE, &[created, Answer::Done]);
        assert_eq!(asked.last(), Some(&delete));
        assert_eq!(step, done(Err(DialectError::NumbersUsedUp)));
        assert_eq!(conversation.attempt(), Attempt::Fresh);
        let (_, _, conversation) = talk(Attempt::Fresh, ENQUEUE, &[created, LOST]);
        assert_eq!(conversation.attempt(), Attempt::Unresolved);

        // The answer was lost, and somebody else has the same number.
        let [mine, other] = [&PREFIX[3..], "x-lock-"].map(|name| format!("{name}{number:010}"));
        let places = [other.as_str(), &mine];
        let answers = [Answer::Children(&places), Answer::Exists(Some(own)), Answer::Done];
        let (asked, step, _) = talk(Attempt::Unresolved, ENQUEUE, &answers);
        assert_eq!(asked.last(), Some(&delete));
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
    /// Whatever a server answers: no panic, an end, and no grant without a place.
    #[test]
    fn a_hostile_server_gets_no_further_than_an_error(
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
        let Step::Done(result) = step else { panic!("it goes on for ever") };
        if let Ok(Reply::Granted { .. } | Reply::Enqueued { .. }) = result {
            let is_placed = matches!(conversation.attempt(), Attempt::Placed { .. });
            prop_assert!(is_placed);
        }
    }
}
