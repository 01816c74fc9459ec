//! A model of ZooKeeper's sessions and ephemeral sequential nodes.

use std::collections::BTreeMap;

use tenure_core::Token;
use tenure_dialects::zookeeper::{Answer, ErrorCode, Operation, Session, Stat};

use super::entry::Entry;
use crate::time::{Micros, micros};

/// A client that knows only exclusive locks respects a node only if its name has one of these
/// strings just before its sequence number.
const OLD_MARKS: [&str; 3] = ["lock-", "__lock__", "latch-"];

#[derive(Debug, Default)]
pub(crate) struct ZooKeeper {
    /// The ID of the last transaction, which also serves as the last sequence number.
    zxid: i32,
    nodes: BTreeMap<String, Stat>,
    /// When each session expires, or expired.
    sessions: BTreeMap<i64, Micros>,
}

impl ZooKeeper {
    /// Executes an operation, and passes the response to `on_answer`. A session starts with its
    /// first operation, and each operation renews it.
    pub(crate) fn execute<T>(
        &mut self,
        session: Session,
        operation: &Operation,
        now: Micros,
        on_answer: impl FnOnce(Answer<'_>) -> T,
    ) -> T {
        // Remove the nodes of expired sessions.
        self.nodes.retain(|_, stat| self.sessions[&stat.ephemeral_owner] > now);
        if self.is_expired(session, now) {
            return on_answer(Answer::Error(ErrorCode::SESSION_EXPIRED));
        }
        self.sessions.insert(session.id, now + micros(session.term));

        let path = operation.path();
        let done =
            |found: bool| if found { Answer::Done } else { Answer::Error(ErrorCode::NO_NODE) };
        match operation {
            Operation::Create(_) => {
                self.zxid += 1;
                let stat = Stat { czxid: self.zxid.into(), ephemeral_owner: session.id };
                self.nodes.insert(format!("{path}{:010}", self.zxid), stat);
                on_answer(Answer::created(self.zxid, stat))
            }
            Operation::MakeFolder(_) => on_answer(Answer::Done),
            Operation::List(_) | Operation::SyncAndList(_) => {
                let children: Vec<_> = self.children(path).map(|(child, _)| child).collect();
                on_answer(Answer::Children(&children))
            }
            Operation::Look(_) | Operation::Watch(_) => {
                on_answer(Answer::Exists(self.nodes.get(path).copied()))
            }
            Operation::Check(_) => on_answer(done(self.nodes.contains_key(path))),
            Operation::Delete(_) => on_answer(done(self.nodes.remove(path).is_some())),
        }
    }

    pub(crate) fn is_expired(&self, session: Session, now: Micros) -> bool {
        self.sessions.get(&session.id).is_some_and(|&until| until <= now)
    }

    /// Returns the nodes of the lock `name` that have one of the [`OLD_MARKS`]. A node's token is
    /// the ID of the transaction that created it.
    pub(super) fn entries(&self, name: &str) -> Vec<Entry> {
        if self.nodes.is_empty() {
            return Vec::new();
        }
        let folder = tenure_dialects::zookeeper::LockPath::of(name.as_bytes());
        let entry = |(child, stat): (&str, &Stat)| {
            let head = child.trim_end_matches(|c: char| c.is_ascii_digit());
            if !OLD_MARKS.iter().any(|mark| head.ends_with(mark)) {
                return None;
            }
            let token = Token::new(stat.czxid.unsigned_abs())?;
            Some(Entry { token, until: self.sessions[&stat.ephemeral_owner] })
        };
        self.children(folder.as_str()).filter_map(entry).collect()
    }

    fn children(&self, folder: &str) -> impl Iterator<Item = (&str, &Stat)> {
        self.nodes.iter().filter_map(move |(path, stat)| {
            Some((path.strip_prefix(folder)?.strip_prefix('/')?, stat))
        })
    }
}
