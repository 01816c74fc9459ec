//! Requests that read and change which quorum a server belongs to.
//!
//! A *node* is a server that belongs to a quorum. An empty server (`Vacant`) is first marked with a
//! node ID (`Forming`), and is then allowed to vote (`Seated`). A *census* reads this state from
//! one server. The script `SEAT` enables a server's vote, and `UNSEAT` deletes the node's ID and
//! token counters, which ends its vote.

use tenure_core::{Nonce, Token};

use crate::redis::conversation::{Answer, Ask, Conversation, Step, keyword, number, token};
use crate::redis::{Arg, Command, Script};

/// The largest number of nodes in a quorum.
const MAX_NODES: u8 = 9;

/// The key of the hash that stores a node's membership and counters.
pub const NODE: &str = "__tenure:1:quorum";

/// A server's membership of a quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Member {
    /// The node's ID. It changes on every admission, so that a readmitted server is not mistaken
    /// for the node that it was before it lost its data.
    pub node: Nonce,
    /// The quorum's ID.
    pub quorum: Nonce,
    /// The quorum's size. Majorities of different sizes need not overlap.
    pub nodes: u8,
}

impl Member {
    /// Creates the membership of `node` in `quorum`, which has `nodes` nodes.
    #[must_use]
    pub const fn new(node: Nonce, quorum: Nonce, nodes: u8) -> Self {
        Self { node, quorum, nodes }
    }
}

/// A server's membership state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "code that forms a quorum must know every state")]
pub enum Membership {
    /// The server is not a node: it never was one, or it has lost its data.
    Vacant,
    /// The server is marked with this node ID, but does not vote yet.
    Forming(Nonce),
    /// The server is a voting node.
    Seated(Member),
}

/// A server's report of its membership and counters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeReport {
    /// The membership state.
    pub standing: Membership,
    /// The highest of the server's counters.
    pub highest: Option<Token>,
}

/// Returns the ID of the quorum formed by these nodes, regardless of their order.
#[must_use]
pub fn quorum_of(nodes: impl IntoIterator<Item = Nonce>) -> Nonce {
    let bits = nodes.into_iter().fold(0, |bits, node| bits ^ u128::from_be_bytes(node.to_bytes()));
    Nonce::from_bytes(bits.to_be_bytes())
}

/// Starts reading a server's membership and highest counter.
#[must_use]
pub fn census() -> (Conversation<'static, Counting>, Step<'static, NodeReport>) {
    Conversation::run(Command::run(Script::CENSUS, [Arg::from(NODE)], []), Counting)
}

/// Starts marking a server as `node` of a quorum that is being formed. The reply is `false` if the
/// server is already marked or voting.
#[must_use]
pub fn form(node: Nonce) -> (Conversation<'static, Change>, Step<'static, bool>) {
    Conversation::run(Command::run(Script::FORM, [Arg::from(NODE)], [node.into()]), Change)
}

/// Starts giving a marked server its vote, with all its counters at `floor` or above. The reply is
/// `false` if the server is not marked as this node.
#[must_use]
pub fn enable_voting(
    member: Member,
    floor: Option<Token>,
) -> (Conversation<'static, Change>, Step<'static, bool>) {
    let Member { node, quorum, nodes } = member;
    let floor = floor.map_or_else(|| Arg::from("-"), |floor| Arg::number(floor.get()));
    let args = [node.into(), quorum.into(), Arg::number(nodes.into()), floor];
    Conversation::run(Command::run(Script::SEAT, [Arg::from(NODE)], args), Change)
}

/// Starts removing a server's vote and counters. The reply is `false` if the server is not `node`.
#[must_use]
pub fn remove_node(node: Nonce) -> (Conversation<'static, Change>, Step<'static, bool>) {
    Conversation::run(Command::run(Script::UNSEAT, [Arg::from(NODE)], [node.into()]), Change)
}

/// The request that [`census`] starts, which reads a server's [`NodeReport`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Counting;

impl Ask for Counting {
    type Reply = NodeReport;

    fn read(&self, answer: Answer<'_>) -> Option<NodeReport> {
        let Answer::Text(text) = answer else { return None };

        // The reply is a keyword and up to four fields. A fifth field is read only to reject it.
        let mut words = text.split(|&byte| byte == b' ');
        match (keyword(words.next()), [(); 5].map(|()| words.next())) {
            ("vacant", [None, ..]) => {
                Some(NodeReport { standing: Membership::Vacant, highest: None })
            }
            ("forming", [Some(node), None, ..]) => Some(NodeReport {
                standing: Membership::Forming(Nonce::from_hex(node)?),
                highest: None,
            }),
            ("seated", [Some(node), Some(quorum), Some(nodes), Some(highest), None]) => {
                let nodes = u8::try_from(number(nodes)?)
                    .ok()
                    .filter(|nodes| (1..=MAX_NODES).contains(nodes));
                let member = Member::new(Nonce::from_hex(node)?, Nonce::from_hex(quorum)?, nodes?);
                Some(NodeReport { standing: Membership::Seated(member), highest: token(highest)? })
            }
            _ => None,
        }
    }
}

/// A request that changes a server's membership.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Change;

impl Ask for Change {
    type Reply = bool;

    fn read(&self, answer: Answer<'_>) -> Option<bool> {
        let Answer::Text(text) = answer else { return None };
        match keyword(Some(text)) {
            "done" => Some(true),
            "other" => Some(false),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis::DialectError;

    fn read(text: &[u8]) -> Result<NodeReport, DialectError> {
        let (mut conversation, _) = census();
        let Step::Done(result) = conversation.next(Answer::Text(text)) else { panic!("not done") };
        result
    }

    #[test]
    fn a_census_is_read() {
        let a = Nonce::from_bytes([0xaa; 16]);
        let b = Nonce::from_bytes([0xbb; 16]);
        let of = |standing, highest| Ok(NodeReport { standing, highest });
        assert_eq!(read(b"vacant"), of(Membership::Vacant, None));
        let forming = b"forming aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
        assert_eq!(read(forming), of(Membership::Forming(a), None));
        let seated = b"seated aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb 5 ";
        let member = Membership::Seated(Member::new(a, b, 5));
        assert_eq!(read(&[seated, &b"-"[..]].concat()), of(member, None));
        assert_eq!(read(&[seated, &b"34"[..]].concat()), of(member, Token::new(34)));
        for garbled in [
            &b""[..],
            b"vacant 1",
            b"forming",
            b"forming aa",
            b"seated",
            &[seated, &b"x"[..]].concat(),
            &[seated, &b"1 2"[..]].concat(),
            b"seated aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb 0 1",
            b"seated aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb 10 1",
            b"seated aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa - 5 1",
        ] {
            assert_eq!(read(garbled), Err(DialectError::Garbled), "{}", garbled.escape_ascii());
        }
    }

    #[test]
    fn quorum_id_ignores_the_order_of_nodes() {
        let nodes = [3, 7, 200].map(|byte| Nonce::from_bytes([byte; 16]));
        let [a, b, c] = nodes;
        assert_eq!(quorum_of(nodes), quorum_of([c, a, b]));
        assert_ne!(quorum_of(nodes), quorum_of([a, b]));
    }
}
