//! Fuzzes the ZooKeeper dialect.

use tenure_core::Token;
use tenure_dialects::zookeeper::{
    Answer, Attempt, ErrorCode, Layout, LockPath, Operation, Session, Stat, Step, fence, first,
    leader, start, survey,
};

use crate::script::{LOCK, Script, TTL, check_reply, may_free};

const SESSION: Session = Session { id: 1, term: TTL };

/// Uses the bytes as responses to a lock request, and as node names, node data and server
/// descriptions.
pub(crate) fn target(bytes: &[u8]) {
    run_request(&mut Script::new(bytes));

    // The parsers of a server's description must not panic.
    let text = String::from_utf8_lossy(bytes);
    let _ = (survey::opened(bytes), survey::tick(&text), survey::version(&text));
    assert!(survey::voters(&text) <= text.lines().count());

    // Use the lines as a lock's children. Whether one holds it must not depend on their order.
    let mut names: Vec<_> = text.lines().collect();
    let holder = first(&names);
    assert!(holder.is_none_or(|holder| names.contains(&holder)));
    names.reverse();
    assert_eq!(first(&names).is_some(), holder.is_some());
    let _ = leader::latch(holder.unwrap_or_default(), bytes, 34);

    // A leader's data must round-trip.
    if let Some((leader, value)) = leader::read(bytes) {
        let written = [leader::heading(leader).as_bytes(), value].concat();
        assert_eq!(leader::read(&written), Some((leader, value)));
    }
    let _ = fence::judge(Some(bytes), Token::MIN);

    // Any lock name must give a valid ZooKeeper path.
    let path = LockPath::of(bytes);
    let mut parts = path.as_str().strip_prefix('/').expect("an absolute path").split('/');
    let is_valid =
        |part: &str| !matches!(part, "" | "." | "..") && !part.contains(char::is_control);
    assert!(bytes.is_empty() || parts.all(is_valid), "{}", path.as_str());
}

/// Runs a lock request against the script's responses.
///
/// A response is `!CODE` for an error, `+NUMBER` for a created node, `?` for an existing one, `.`
/// for success, or else the children's names between spaces.
fn run_request(script: &mut Script<'_>) {
    let request = script.request();
    let attempt = [Attempt::Fresh, Attempt::Unresolved][usize::from(script.choose(2))];
    let (mut conversation, mut step) =
        start(Layout::Curator, &LockPath::of(LOCK), SESSION, attempt, request);
    let stat = Stat { czxid: 34, ephemeral_owner: SESSION.id };
    while let Step::Send(operation) = step {
        // Only a release may free the lock, because any request can arrive late (S47).
        if let Operation::Delete(node) = operation {
            assert!(may_free(request) || is_never_granted(&node), "S47: {operation:?}");
        }
        let line = String::from_utf8_lossy(script.response());
        let number = line.get(1..).and_then(|digits| digits.parse().ok()).unwrap_or(0);
        let children: Vec<_> = line.split(' ').collect();
        step = conversation.next(match line.bytes().next() {
            Some(b'!') => Answer::Error(ErrorCode(number)),
            Some(b'+') => Answer::created(number, stat),
            Some(b'?') => Answer::Exists(Some(stat)),
            Some(b'.') => Answer::Done,
            _ => Answer::Children(&children),
        });
    }
    if let Step::Done(Ok(reply)) = step {
        check_reply(request, reply);
    }
}

/// Returns whether the node's sequence number has overflowed, so that it cannot hold the lock.
fn is_never_granted(node: &str) -> bool {
    node.contains("lock--") || node.ends_with(&i32::MAX.to_string())
}
