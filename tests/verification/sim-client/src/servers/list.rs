//! A model of a lease table, whose rows keep their readers in the real `ReaderList`.
//!
//! It also checks that a reader's request never changes another reader's entry (S35).

use std::{collections::BTreeMap, time::Duration};

use tenure_core::{
    Nonce, PermitLease, PermitReply, PermitRequest, Promise, Reply, RequestKind, Role, SlotGrant,
    Token,
};
use tenure_dialects::readers::{MARKER, Outcome, ReaderList, Request};

use super::entry::Entry;
use crate::{
    report::{Report, Seen},
    time::{Micros, micros},
};

/// A simulated lease table, with one row for each lock name.
#[derive(Debug, Default)]
pub(crate) struct Table {
    rows: BTreeMap<String, Row>,
}

#[derive(Debug, Default)]
struct Row {
    /// The last token granted.
    counter: u64,
    /// The holder's nonce, or [`MARKER`] if readers hold the lock.
    nonce: Option<Nonce>,
    expires_at: Micros,
    /// The encoded reader list. Exclusive clients do not clear it, so it is valid only while
    /// `nonce` is the marker.
    readers: String,
    /// When the last exclusive holder was granted the lock.
    granted_at: Micros,
}

impl Table {
    /// Executes a request as the exclusive lock does, which knows nothing of readers.
    pub(crate) fn exclusive(&mut self, name: &str, request: RequestKind, now: Micros) -> Reply {
        let row = self.rows.entry(name.to_owned()).or_default();
        let nonce = request.nonce();
        let holder = row.holder(now);
        match request {
            RequestKind::Acquire { .. } if holder.is_some_and(|other| other != nonce) => {
                row.busy(now)
            }
            RequestKind::Acquire { term, .. } => {
                if holder.is_none() {
                    row.counter += 1;
                    row.nonce = Some(nonce);
                    row.granted_at = now;
                    row.expires_at = now + micros(term);
                }
                Reply::Granted { nonce, token: token(row.counter), promise: Promise::Term(term) }
            }
            _ if holder != Some(nonce) => Reply::Gone,
            RequestKind::Renew { term, .. } => {
                row.expires_at = row.expires_at.max(now + micros(term));
                Reply::Renewed { term }
            }
            RequestKind::Release { .. } | _ => {
                row.nonce = None;
                Reply::Released
            }
        }
    }

    /// Executes a reader's request. Returns the reply, and whether the reader joined.
    pub(crate) fn shared(
        &mut self,
        name: &str,
        request: RequestKind,
        report: &mut Report,
    ) -> (Reply, bool) {
        let row = self.rows.entry(name.to_owned()).or_default();
        let nonce = request.nonce();
        let now = report.now;
        let (request, term) = match request {
            RequestKind::Acquire { term, .. } => {
                (Request::Acquire { nonce, term, next_token: token(row.counter + 1) }, term)
            }
            RequestKind::Renew { term, .. } => (Request::Renew { nonce, term }, term),
            RequestKind::Release { .. } | _ => (Request::Release { nonce }, Duration::ZERO),
        };

        // Load the row's readers. If the lock has an exclusive holder, no reader can act.
        let mut list = match row.holder(now) {
            None => ReaderList::new(now),
            Some(MARKER) => ReaderList::decode(row.readers.as_bytes(), now).expect("a list"),
            Some(_) if matches!(request, Request::Acquire { .. }) => return (row.busy(now), false),
            Some(_) => return (Reply::Gone, false),
        };

        // Apply the request. It must not change the entry of any other reader (S35).
        let others = |row: &Row| {
            let mut readers = row.readers();
            readers.retain(|(other, entry)| *other != nonce && entry.until > now);
            readers
        };
        let before = others(row);
        let outcome = list.apply(request);
        if let Outcome::Joined { token } = outcome {
            row.counter = token.get();
        }
        if outcome.changed() {
            row.readers = list.to_string();
            row.nonce = list.expires_at().map(|_| MARKER);
            row.expires_at = list.expires_at().unwrap_or(now);
        }

        let after = others(row);
        let why = format_args!("{request:?} changed the others from {before:?} to {after:?}");
        report.require(before == after, "S35", why);
        (outcome.reply(nonce, term), matches!(outcome, Outcome::Joined { .. }))
    }

    /// Executes a permit's request as one step, as [`PermitRequest`] specifies it.
    pub(crate) fn permit(
        &mut self,
        name: &str,
        request: PermitRequest,
        report: &mut Report,
    ) -> PermitReply {
        let now = report.now;
        let nonce = PermitLease::slot_nonce(request.kind.nonce());
        let derived = |role: Role| format!("{name}{role}");
        let holder = |role| self.rows.get(&derived(role)).and_then(|row| row.holder(now));
        let own = request.slots().find(|slot| holder(Role::Slot(*slot)) == Some(nonce));

        // A renewal or a release applies to both the shared hold and the slot.
        let RequestKind::Acquire { term, .. } = request.kind else {
            let for_slot = match request.kind {
                RequestKind::Renew { term, .. } => RequestKind::Renew { nonce, term },
                RequestKind::Release { .. } | _ => RequestKind::Release { nonce },
            };
            let (reply, _) = self.shared(name, request.kind, report);
            let Some(slot) = own else { return Reply::Gone.into() };
            self.exclusive(&derived(Role::Slot(slot)), for_slot, now);
            return reply.into();
        };

        // Choose a slot. A repeated request finds its own. Otherwise the turnstile must be free,
        // and if another waiter holds the semaphore's queue, one free slot is left to it.
        let free: Vec<_> = request.slots().filter(|it| holder(Role::Slot(*it)).is_none()).collect();
        let must_leave_slot = !request.holds_queue && holder(Role::Queue(request.limit)).is_some();
        let is_open =
            holder(Role::Turnstile).is_none() && free.len() > usize::from(must_leave_slot);
        report.count_if(own.is_some(), Seen::PermitRepeated);
        report.count_if(own.is_none() && must_leave_slot && free.len() == 1, Seen::SlotLeftToQueue);
        let available = if is_open { free.first().copied() } else { None };
        let Some(number) = own.or(available) else {
            return Reply::Busy { retry_after: None, holder: None }.into();
        };

        // Join the readers of the name, then take the slot.
        let (reply, _) = self.shared(name, request.kind, report);
        if !matches!(reply, Reply::Granted { .. }) {
            return reply.into();
        }
        let for_slot = RequestKind::Acquire { nonce, term, block: false };
        let Reply::Granted { token, .. } =
            self.exclusive(&derived(Role::Slot(number)), for_slot, now)
        else {
            unreachable!("the slot is free, or the permit's own")
        };
        PermitReply { reply, slot: Some(SlotGrant { number, token }) }
    }

    /// Returns when the lock's current exclusive holder was granted it.
    pub(crate) fn held_since(&self, name: &str, now: Micros) -> Option<Micros> {
        let row = self.rows.get(name)?;
        let holder = row.holder(now)?;
        (holder != MARKER).then_some(row.granted_at)
    }

    pub(crate) fn has_readers(&self, name: &str, now: Micros) -> bool {
        self.rows.get(name).is_some_and(|row| row.holder(now) == Some(MARKER))
    }

    /// Frees the lock, as an operator's break does.
    pub(crate) fn clear(&mut self, name: &str) {
        self.rows.entry(name.to_owned()).or_default().nonce = None;
    }

    pub(super) fn entries(&self, name: &str) -> Vec<Entry> {
        match self.rows.get(name) {
            None | Some(Row { nonce: None, .. }) => Vec::new(),
            Some(row @ Row { nonce: Some(MARKER), .. }) => {
                row.readers().into_iter().map(|(_, entry)| entry).collect()
            }
            Some(row) => vec![Entry { token: token(row.counter), until: row.expires_at }],
        }
    }
}

impl Row {
    fn holder(&self, now: Micros) -> Option<Nonce> {
        if self.expires_at > now { self.nonce } else { None }
    }

    fn busy(&self, now: Micros) -> Reply {
        let retry_after = Some(Duration::from_micros(self.expires_at - now));
        Reply::Busy { retry_after, holder: Some(token(self.counter)) }
    }

    /// Parses the list without the code under test. No entry outlasts the row.
    fn readers(&self) -> Vec<(Nonce, Entry)> {
        if self.nonce != Some(MARKER) {
            return Vec::new();
        }
        let parse = |word: &str| {
            let mut fields = word.split(':');
            let nonce = Nonce::from_hex(fields.next()?.as_bytes())?;
            let mut number = || fields.next()?.parse::<u64>().ok();
            Some((nonce, Entry { token: token(number()?), until: number()?.min(self.expires_at) }))
        };
        let words = self.readers.split(' ').skip(1);
        words.map(|word| parse(word).expect("an entry")).collect()
    }
}

fn token(counter: u64) -> Token {
    Token::new(counter).expect("a counter that was raised")
}
