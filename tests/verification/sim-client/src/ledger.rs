//! Records what each client believes that it holds, and checks those beliefs against each other and
//! against the server.
//!
//! A *holder* is one guard. Its *parts* are the single locks that it consists of. A guard is
//! *valid* until the deadline that it reports to its client.

use std::collections::BTreeMap;

use tenure::Token;

use crate::{
    report::{Report, Seen},
    scenario::SETTLED,
    servers::Servers,
    time::Micros,
};

/// How often each slot may go to another client before a waiter gets one. That leaves the waiter
/// time to join the semaphore's queue, and the others time to see it there.
const MAX_OVERTAKES: usize = 5;

/// The record of all guards in a run.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// Every guard that was valid when its client got it, in that order.
    holders: Vec<Holder>,
    /// The index of each client's current holder.
    current: BTreeMap<usize, usize>,
    /// When a client's request for a name last suffered a fault.
    last_faults: BTreeMap<(usize, String), Micros>,
    /// The largest limit that any client gives its semaphore.
    largest_limit: u32,
}

/// One guard that a client has acquired.
#[derive(Debug)]
pub(crate) struct Holder {
    pub(crate) client: usize,
    pub(crate) parts: Vec<Part>,
    /// Whether the guard is a multi-lock's.
    pub(crate) multi: bool,
    /// When the client began to acquire the guard.
    pub(crate) began: Micros,
    /// When the client got the guard.
    pub(crate) acquired: Micros,
    /// The real time until which the client may rely on it.
    pub(crate) until: Micros,
}

/// One lock that a guard must hold. A permit has two: its slot, and a shared hold on the name.
#[derive(Clone, Debug)]
pub(crate) struct Part {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// `None` if the guard fails to report it.
    pub(crate) token: Option<Token>,
}

/// How a part is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Shared,
    Exclusive,
    /// The exclusive hold of a plain lock, which does not know about readers.
    Old,
    Slot,
}

impl Part {
    /// Returns whether both parts lock the same name, and at least one does so exclusively.
    pub(crate) fn conflicts_with(&self, other: &Self) -> bool {
        self.name == other.name && (self.kind, other.kind) != (Kind::Shared, Kind::Shared)
    }

    /// Returns the semaphore's name, if this is a slot.
    fn semaphore(&self) -> Option<&str> {
        self.name.split_once("~slot~").map(|(name, _)| name)
    }
}

impl Ledger {
    pub(crate) fn new(largest_limit: u32) -> Self {
        Self { largest_limit, ..Self::default() }
    }

    /// Records a new guard, checks that its tokens are new (S36), and returns its index.
    pub(crate) fn acquired(&mut self, holder: Holder, report: &mut Report) -> usize {
        report.note(format_args!("{holder:?}"));

        // A token must be unique, and exceed those granted before this acquisition began.
        for part in &holder.parts {
            let mut previous = None;
            for earlier in &self.holders {
                for other in earlier.parts.iter().filter(|other| other.name == part.name) {
                    let ordered = earlier.acquired >= holder.began || other.token < part.token;
                    let why = format_args!("{part:?} follows {other:?}");
                    report.require(ordered && other.token != part.token, "S36", why);
                    previous = Some(other.kind);
                }
            }
            let follows_reader = previous == Some(Kind::Shared) && part.kind == Kind::Old;
            report.count_if(follows_reader, Seen::OldClientAfterReader);
        }

        let index = self.holders.len();
        let until = holder.until;
        self.current.insert(holder.client, index);
        self.holders.push(holder);
        self.record_validity(index, until, report);
        index
    }

    /// Records that a guard is valid until `until`. Checks that no conflicting guard is valid at
    /// the same time (S33), and that no semaphore exceeds its limit (S38).
    pub(crate) fn record_validity(&mut self, index: usize, until: Micros, report: &mut Report) {
        self.holders[index].until = until;
        if until <= report.now {
            return;
        }

        let holder = &self.holders[index];
        // Coverage counts a guard only at the moment of its grant.
        let new = holder.acquired == report.now;
        for part in &holder.parts {
            let mut permits = 1;
            for other in self.valid(report.now).filter(|other| other.client != holder.client) {
                for theirs in &other.parts {
                    let invariant = if part.kind == Kind::Slot { "S38" } else { "S33" };
                    let why = format_args!("{holder:?} is valid beside {other:?}");
                    report.require(!part.conflicts_with(theirs), invariant, why);
                    report.count_if(new && part.name == theirs.name, Seen::ReadersTogether);
                    if theirs.semaphore() == part.semaphore() {
                        permits += 1;
                    }
                }
            }

            if let Some(name) = part.semaphore() {
                let why = format_args!("{name} has {permits} valid permits");
                report.require(permits <= self.largest_limit, "S38", why);
                report.count_if(new && permits == self.largest_limit, Seen::SemaphoreFull);
            }
        }
    }

    /// Checks that a crowd in another process does not starve a waiter (L13). The waiter began at
    /// `began` and has just got its permit. Only grants after [`SETTLED`] count against it.
    pub(crate) fn check_not_overtaken(&self, began: Micros, report: &mut Report) {
        let since = began.max(SETTLED);
        let overtaken = self.holders.iter().filter(|holder| holder.acquired > since).count();
        let why = format_args!("{overtaken} permits were granted while one waiter waited");
        report.require(overtaken <= MAX_OVERTAKES * self.largest_limit as usize, "L13", why);
        report.count_if(began >= SETTLED, Seen::TurnBesideCrowd);
    }

    /// Records that the client's work has stopped.
    pub(crate) fn stopped(&mut self, client: usize) {
        self.current.remove(&client);
    }

    pub(crate) fn record_fault(&mut self, client: usize, name: &str, now: Micros) {
        self.last_faults.insert((client, name.to_owned()), now);
    }

    /// Returns the client's current guard and its index.
    pub(crate) fn current(&self, client: usize) -> Option<(usize, &Holder)> {
        self.current.get(&client).map(|&index| (index, &self.holders[index]))
    }

    /// Checks that the server keeps every part of every valid guard until the guard's deadline, in
    /// a form that exclusive clients of any release respect (S2, S34, S39).
    pub(crate) fn check_cover(&self, servers: &Servers, report: &mut Report) {
        for holder in self.valid(report.now) {
            for part in &holder.parts {
                let kept = kept_until(servers, part, report.now);
                let invariant = match part.kind {
                    _ if holder.multi => "S39",
                    Kind::Shared => "S34",
                    Kind::Exclusive | Kind::Old | Kind::Slot => "S2",
                };
                let why = format_args!("the server keeps {part:?} until {kept:?}: {holder:?}");
                report.require(kept.is_some_and(|kept| kept >= holder.until), invariant, why);
            }
        }
    }

    /// Checks that a working client still has each part that suffered no fault, even if it has lost
    /// another (S39, L2). The client must not have been paused.
    pub(crate) fn check_kept(&self, index: usize, servers: &Servers, report: &mut Report) {
        let holder = &self.holders[index];
        let invariant = if holder.parts.len() > 1 { "S39" } else { "L2" };
        for part in &holder.parts {
            let last_fault = self.last_faults.get(&(holder.client, part.name.clone()));
            if last_fault.is_none_or(|&at| at < holder.began) {
                let kept = kept_until(servers, part, report.now).is_some();
                let why = format_args!("{part:?} ended before the work of {holder:?}");
                report.require(kept, invariant, why);
                report.count_if(holder.until < report.now, Seen::MemberOutlivesAnother);
            }
        }
    }

    fn valid(&self, now: Micros) -> impl Iterator<Item = &Holder> {
        let current = self.current.values().map(|&index| &self.holders[index]);
        current.filter(move |holder| holder.until > now)
    }
}

fn kept_until(servers: &Servers, part: &Part, now: Micros) -> Option<Micros> {
    let entries = servers.entries(&part.name, now).into_iter();
    entries.filter(|entry| Some(entry.token) == part.token).map(|entry| entry.until).max()
}
