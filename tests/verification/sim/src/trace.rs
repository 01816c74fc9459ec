//! The log of a run's events.

use std::{collections::VecDeque, fmt};

use tenure_core::Token;

use crate::{
    clock::Micros,
    machine::{Answer, AnyInput, AnyOutput, Request},
    resource::Verdict,
};

/// The last `keep` events of a run, for failure messages and timelines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Trace {
    entries: VecDeque<Entry>,
    keep: usize,
}

/// An event and its true time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) at: Micros,
    pub(crate) what: TraceEvent,
}

/// An event in the trace. An unnamed `usize` is the index of a client or a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TraceEvent {
    /// A machine was given an input, at this reading of its clock.
    In(usize, Micros, AnyInput),
    Out(usize, AnyOutput),
    /// A store executed a request. The numbers are the client and the site, as in `Answered`.
    Executed(usize, usize, Request),
    Answered(usize, usize, Answer),
    /// A store granted the lock to a client. `Taken` is the same for one node of a quorum.
    Granted(Option<usize>, Token),
    Taken(Option<usize>, usize),
    /// The store's reply to a `Proclaim` or `Look`.
    ElectionReply(usize, AnyInput),
    Expired(usize),
    Freed(usize),
    Write {
        client: usize,
        token: Token,
        verdict: Verdict,
    },
    Install {
        client: usize,
        token: Token,
        accepted: bool,
    },
    /// A fault's description, the client or site that it affects, and its duration.
    Fault(&'static str, Option<usize>, Micros),
}

impl Trace {
    pub(crate) fn of_last(keep: usize) -> Self {
        Self { entries: VecDeque::new(), keep }
    }

    pub(crate) fn last(&self, number: usize) -> Self {
        let skipped = self.entries.len().saturating_sub(number);
        Self { entries: self.entries.iter().skip(skipped).copied().collect(), keep: number }
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter()
    }

    pub(crate) fn note(&mut self, at: Micros, what: TraceEvent) {
        if self.keep == 0 {
            return;
        }
        if self.entries.len() == self.keep {
            self.entries.pop_front();
        }
        self.entries.push_back(Entry { at, what });
    }
}

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.entries.iter().try_for_each(|entry| writeln!(f, "{entry}"))
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>12.6} ", self.at as f64 / 1e6)?;
        match self.what {
            TraceEvent::In(client, reading, input) => {
                write!(f, "client {client} <- @{reading} {input:?}")
            }
            TraceEvent::Out(client, output) => write!(f, "client {client} -> {output:?}"),
            TraceEvent::Executed(client, site, request) => {
                write!(f, "store {site}  {client}: {request:?}")
            }
            TraceEvent::Answered(client, site, answer) => {
                write!(f, "store {site} -> {client}: {answer:?}")
            }
            TraceEvent::ElectionReply(client, input) => {
                write!(f, "store    -> {client}: {input:?}")
            }
            TraceEvent::Granted(client, token) => {
                write!(f, "store    grants token {token} to {client:?}")
            }
            TraceEvent::Taken(client, site) => write!(f, "store {site}  is taken by {client:?}"),
            TraceEvent::Expired(site) => write!(f, "store {site}  expires the lock"),
            TraceEvent::Freed(site) => write!(f, "store {site}  is freed"),
            TraceEvent::Write { client, token, verdict } => {
                write!(f, "resource  {client} writes under {token}: {verdict:?}")
            }
            TraceEvent::Install { client, token, accepted } => {
                let verdict = if accepted { "accepted" } else { "refused" };
                write!(f, "resource  {client} installs {token}: {verdict}")
            }
            TraceEvent::Fault(name, Some(which), by) => {
                write!(f, "fault     {name} {which}, {by} us")
            }
            TraceEvent::Fault(name, None, by) => write!(f, "fault     {name}, {by} us"),
        }
    }
}
