//! The lock requests that a quorum sends to one of its nodes.

use tenure_core::{NodeReply, NodeRequest, Nonce};

use super::membership::NODE;
use crate::redis::conversation::{
    Answer, Ask, Conversation, Step, fields, lock_key, number, time_left, time_to_live, token,
    whole_millis,
};
use crate::redis::{Arg, Command, DialectError, Script, slot};

/// Starts a quorum's `request` for `lock` on `node`.
///
/// Only `Lock` and `Raise` count as votes, so only they are refused by a server whose ID is not
/// `node`.
#[must_use]
pub fn start(
    node: Nonce,
    lock: &[u8],
    request: NodeRequest,
) -> (Conversation<'_, NodeRequest>, Step<'_, NodeReply>) {
    match command(node, lock, request) {
        Ok(command) => Conversation::run(command, request),
        Err(error) => Conversation::finished(Err(error), request),
    }
}

fn command(node: Nonce, lock: &[u8], request: NodeRequest) -> Result<Command<'_>, DialectError> {
    let key = lock_key(lock)?;
    // A node has one token counter for each hash slot of lock names.
    let counter = || Arg::number(slot(lock).into());
    Ok(match request {
        NodeRequest::Lock { nonce, term, guess } => Command::run(
            Script::LOCK,
            [key, Arg::from(NODE)],
            [node.into(), nonce.into(), time_to_live(term)?, counter(), Arg::number(guess.get())],
        ),
        NodeRequest::Raise { nonce, token } => Command::run(
            Script::RAISE,
            [key, Arg::from(NODE)],
            [node.into(), nonce.into(), counter(), Arg::number(token.get())],
        ),
        NodeRequest::Renew { nonce, term } => {
            Command::run(Script::RENEW, [key], [nonce.into(), time_to_live(term)?])
        }
        NodeRequest::Release { nonce } => Command::run(Script::RELEASE, [key], [nonce.into()]),
        _ => return Err(DialectError::Unsupported),
    })
}

impl Ask for NodeRequest {
    type Reply = NodeReply;

    fn read(&self, answer: Answer<'_>) -> Option<NodeReply> {
        let Answer::Text(text) = answer else { return None };
        match (self, fields(text)) {
            // A retry gets the same reply, and its TTL counts from the first request (D2).
            (
                &Self::Lock { nonce, term, .. },
                (word @ ("accepted" | "locked"), Some(counter), None),
            ) => Some(NodeReply::Locked {
                nonce,
                term: whole_millis(term),
                accepted: word == "accepted",
                counter: token(counter)?,
            }),
            (Self::Lock { .. }, ("busy", Some(left), Some(counter))) => {
                Some(NodeReply::Busy { retry_after: time_left(left)?, counter: token(counter)? })
            }
            (Self::Raise { .. }, ("raised", None, None)) => Some(NodeReply::Raised),
            (Self::Raise { .. }, ("higher", Some(counter), None)) => {
                let counter = tenure_core::Token::new(number(counter)?)?;
                Some(NodeReply::Higher { counter })
            }
            (&Self::Renew { term, .. }, ("renewed", None, None)) => {
                Some(NodeReply::Renewed { term: whole_millis(term) })
            }
            (Self::Release { .. }, ("released", None, None)) => Some(NodeReply::Released),
            (
                Self::Raise { .. } | Self::Renew { .. } | Self::Release { .. },
                ("gone", None, None),
            ) => Some(NodeReply::Gone),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::{string::String, vec::Vec};
    use core::time::Duration;

    use tenure_core::Token;

    use super::*;

    const NODE_ID: Nonce = Nonce::from_bytes([0x11; 16]);
    const NONCE: Nonce = Nonce::from_bytes([0xab; 16]);
    const TTL: Duration = Duration::from_micros(30_000_999);
    const LOCK: NodeRequest = NodeRequest::Lock { nonce: NONCE, term: TTL, guess: Token::MAX };
    const RAISE: NodeRequest = NodeRequest::Raise { nonce: NONCE, token: Token::MIN };
    const RENEW: NodeRequest = NodeRequest::Renew { nonce: NONCE, term: TTL };
    const RELEASE: NodeRequest = NodeRequest::Release { nonce: NONCE };

    fn sent<R>(step: Step<'_, R>) -> Vec<String> {
        let Step::Send(command) = step else { panic!("nothing to send") };
        command.args().map(|arg| String::from_utf8(arg.to_vec()).unwrap()).collect()
    }

    fn answered(request: NodeRequest, text: &str) -> Result<NodeReply, DialectError> {
        let (mut conversation, _) = start(NODE_ID, b"nightly", request);
        let Step::Done(result) = conversation.next(Answer::Text(text.as_bytes())) else {
            panic!("not done")
        };
        result
    }

    #[test]
    fn a_request_is_one_script() {
        let node = "11111111111111111111111111111111";
        let nonce = "abababababababababababababababab";
        let slot = alloc::format!("{}", slot(b"nightly"));
        let slot = slot.as_str();
        let highest = "9223372036854775807";
        for (request, script, rest) in [
            (LOCK, Script::LOCK, &["2", "nightly", NODE, node, nonce, "30000", slot, highest][..]),
            (RAISE, Script::RAISE, &["2", "nightly", NODE, node, nonce, slot, "1"]),
            (RENEW, Script::RENEW, &["1", "nightly", nonce, "30000"]),
            (RELEASE, Script::RELEASE, &["1", "nightly", nonce]),
        ] {
            let (mut conversation, step) = start(NODE_ID, b"nightly", request);
            let first = sent(step);
            assert_eq!(first[..2], ["EVALSHA", script.sha1]);
            assert_eq!(first[2..], *rest);
            let then = sent(conversation.next(Answer::Error(b"NOSCRIPT No matching script.")));
            assert_eq!((then[0].as_str(), &then[2..]), ("EVAL", &first[2..]));
        }
    }

    #[test]
    fn answers_are_read() {
        let term = Duration::from_millis(30_000);
        let locked = |accepted, counter| {
            let counter = Token::new(counter);
            Ok(NodeReply::Locked { nonce: NONCE, term, accepted, counter })
        };
        for (request, text, reply) in [
            (LOCK, "accepted 7", locked(true, 7)),
            (LOCK, "locked 9223372036854775807", locked(false, Token::MAX.get())),
            (LOCK, "busy -1 -", Ok(NodeReply::Busy { retry_after: None, counter: None })),
            (
                LOCK,
                "busy 12 3",
                Ok(NodeReply::Busy {
                    retry_after: Some(Duration::from_millis(12)),
                    counter: Token::new(3),
                }),
            ),
            (RAISE, "raised", Ok(NodeReply::Raised)),
            (RAISE, "higher 8", Ok(NodeReply::Higher { counter: Token::new(8).unwrap() })),
            (RAISE, "gone", Ok(NodeReply::Gone)),
            (RENEW, "renewed", Ok(NodeReply::Renewed { term })),
            (RENEW, "gone", Ok(NodeReply::Gone)),
            (RELEASE, "released", Ok(NodeReply::Released)),
            (RELEASE, "gone", Ok(NodeReply::Gone)),
        ] {
            assert_eq!(answered(request, text), reply, "{text}");
        }
    }

    #[test]
    fn malformed_reply_has_an_unknown_outcome() {
        for (request, text) in [
            (LOCK, "accepted"),
            (LOCK, "accepted x"),
            (LOCK, "accepted 7 8"),
            (LOCK, "granted 7"),
            (LOCK, "raised"),
            (LOCK, "gone"),
            (LOCK, "busy 1"),
            (RAISE, "higher"),
            (RAISE, "higher 0"),
            (RAISE, "higher 9223372036854775808"),
            (RAISE, "accepted 7"),
            (RENEW, "released"),
            (RELEASE, "renewed"),
        ] {
            assert_eq!(answered(request, text), Err(DialectError::Garbled), "{text}");
        }
    }

    #[test]
    fn invalid_request_is_not_sent() {
        let refused = |lock, request| match start(NODE_ID, lock, request).1 {
            Step::Done(result) => result.unwrap_err(),
            Step::Send(_) => panic!("sent"),
        };
        let short =
            NodeRequest::Lock { nonce: NONCE, term: Duration::from_micros(1), guess: Token::MIN };
        assert_eq!(refused(b"nightly", short), DialectError::TermTooShort);
        assert_eq!(refused(NODE.as_bytes(), RELEASE), DialectError::ReservedName);
    }
}
