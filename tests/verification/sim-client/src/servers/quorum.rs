//! The independent servers of a quorum.

use std::{collections::BTreeMap, time::Duration};

use tenure_core::{NodeReply, NodeRequest, Nonce, Token};

use super::entry::Entry;
use crate::time::{Micros, micros};

pub(crate) const NODES: u8 = 3;

/// For each lock name, its row on each node.
#[derive(Debug, Default)]
pub(crate) struct Quorum(BTreeMap<String, [Row; NODES as usize]>);

#[derive(Debug, Default)]
struct Row {
    /// The highest token that this node has accepted.
    counter: Option<Token>,
    /// The holder's nonce and its expiry.
    holder: Option<(Nonce, Micros)>,
}

impl Quorum {
    /// Executes a request on one node.
    pub(crate) fn execute(
        &mut self,
        node: u8,
        name: &str,
        request: NodeRequest,
        now: Micros,
    ) -> NodeReply {
        let row = &mut self.0.entry(name.to_owned()).or_default()[usize::from(node)];
        let counter = row.counter;
        match (request, row.holder.filter(|(_, until)| *until > now)) {
            (NodeRequest::Lock { nonce, .. }, Some((holder, until))) if holder != nonce => {
                NodeReply::Busy { retry_after: Some(Duration::from_micros(until - now)), counter }
            }
            // `guess` is the token that the client proposes. The node accepts it if it is new.
            (NodeRequest::Lock { nonce, term, guess }, _) => {
                row.holder = Some((nonce, now + micros(term)));
                row.counter = counter.max(Some(guess));
                NodeReply::Locked {
                    nonce,
                    term,
                    accepted: counter.is_none_or(|counter| counter < guess),
                    counter: row.counter,
                }
            }
            (NodeRequest::Raise { nonce, token }, Some((holder, _))) if holder == nonce => {
                row.counter = counter.max(Some(token));
                match counter {
                    Some(counter) if counter > token => NodeReply::Higher { counter },
                    Some(_) | None => NodeReply::Raised,
                }
            }
            (NodeRequest::Renew { nonce, term }, Some((holder, _))) if holder == nonce => {
                row.holder = Some((nonce, now + micros(term)));
                NodeReply::Renewed { term }
            }
            (NodeRequest::Release { nonce }, Some((holder, _))) if holder == nonce => {
                row.holder = None;
                NodeReply::Released
            }
            _ => NodeReply::Gone,
        }
    }

    /// Returns one entry for each node on which the lock has a holder.
    pub(super) fn entries(&self, name: &str) -> impl Iterator<Item = Entry> {
        let rows = self.0.get(name).into_iter().flatten();
        rows.filter_map(|row| Some(Entry { token: row.counter?, until: row.holder?.1 }))
    }
}
