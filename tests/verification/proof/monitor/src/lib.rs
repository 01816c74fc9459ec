//! Checks that a shipped state machine takes only steps that the proved model allows.
//!
//! The monitor sees what a *host*, the program that drives a machine, sees: one machine's inputs,
//! its outputs and the result of `held`. It needs no store and no second client, so the inputs may
//! be arbitrary.
//!
//! This file decides which of the model's steps a machine has taken, and `attempt.rs` checks their
//! preconditions, which are called *guards*. `holder.rs` checks the deadlines in events, and the
//! grace period. `docs/verification/proof.md` describes the model, and what the monitor adds to its
//! proof.

mod attempt;
mod guard;
mod holder;
mod messages;
mod settings;

use std::{
    collections::{BTreeMap, BTreeSet},
    task::Poll,
};

use tenure_core::{Basis, DetachError, Detached, Held, Instant, Nonce};

use crate::{
    attempt::{Attempt, Phase},
    guard::check,
    holder::Holder,
    messages::{Kind, Message, Report, Request},
};
pub use crate::{
    guard::{GUARDS, HOLDER_RULES, Violation},
    messages::{Received, Sent},
    settings::Settings,
};

/// Follows one machine from its creation. Report each call of `handle`, `poll` and `detach`, with
/// the result of `held` at the machine's current time after that call.
#[derive(Clone, Debug)]
pub struct Monitor {
    settings: Settings,
    nodes: usize,
    /// Whether the machine chooses its tokens. Otherwise the store does.
    is_quorum: bool,
    now: Instant,
    attempts: BTreeMap<Nonce, Attempt>,
    /// The nonce of the last lock request, to which `held` refers.
    current: Option<Nonce>,
    /// The grant that `held` returns, if it has a TTL.
    holder: Option<Holder>,
    /// The sequence number of the last request.
    sequence: Option<u32>,
    /// The names of the guards that the machine has passed at least once.
    passed: BTreeSet<&'static str>,
}

impl Monitor {
    /// Creates the monitor of a `Lease` or an `Election`.
    pub fn lease(settings: Settings) -> Self {
        Self { is_quorum: false, ..Self::quorum(settings, 1) }
    }

    /// Creates the monitor of a `Quorum` or a `QuorumElection`.
    pub const fn quorum(settings: Settings, nodes: usize) -> Self {
        Self {
            settings,
            nodes,
            is_quorum: true,
            now: Instant::ZERO,
            attempts: BTreeMap::new(),
            current: None,
            holder: None,
            sequence: None,
            passed: BTreeSet::new(),
        }
    }

    /// Checks a call of `handle`.
    pub fn handled(
        &mut self,
        now: Instant,
        input: impl Into<Received>,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        self.advance(now);
        if let Received(Some(reply)) = input.into()
            && let Some(attempt) = self.current.and_then(|nonce| self.attempts.get_mut(&nonce))
        {
            attempt.record_reply(reply);
            if let Some(deadline) = attempt.entry_extension(now) {
                attempt.extend(now, deadline)?;
            }
        }
        self.observe(held)
    }

    /// Checks `held` at a time after the machine's last call, as after a pause of the process.
    pub fn queried(&self, now: Instant, held: Option<Held>) -> Result<(), Violation> {
        let attempt = self.current.and_then(|nonce| self.attempts.get(&nonce));
        let is_valid = attempt.is_some_and(|it| it.phase == Phase::Session || now < it.deadline);
        check("is_valid", &[(held.is_none() || is_valid, "the deadline has not passed")]).map(drop)
    }

    /// Checks a call of `poll`.
    pub fn polled(&mut self, output: impl Into<Sent>, held: Option<Held>) -> Result<(), Violation> {
        self.observe(held)?;
        match output.into() {
            Sent(Some(Message::Request(request))) => {
                self.send(request)?;
                // The request may have ended the attempt, and then it must not be held.
                self.observe(held)
            }
            Sent(Some(Message::Report(report))) => self.report(report, held),
            Sent(None) => Ok(()),
        }
    }

    /// Checks a call of `detach`.
    pub fn detached(
        &mut self,
        now: Instant,
        result: Poll<Result<Detached, DetachError>>,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        self.advance(now);
        if let Poll::Ready(Ok(ticket)) = result {
            let attempt = self
                .attempts
                .entry(ticket.nonce)
                .or_insert_with(|| Attempt::new(self.settings, self.nodes));
            self.passed.insert(attempt.detach(&ticket)?);
        }
        self.observe(held)
    }

    /// Returns the guards that the machine has passed at least once.
    pub const fn passed(&self) -> &BTreeSet<&'static str> {
        &self.passed
    }

    /// Returns every nonce that the machine has sent.
    pub fn nonces(&self) -> impl Iterator<Item = Nonce> {
        self.attempts.keys().copied()
    }

    /// Checks an output that reports a deadline or a wake-up time.
    fn report(&mut self, report: Report, held: Option<Held>) -> Result<(), Violation> {
        if let Some(holder) = &mut self.holder {
            self.passed.insert(holder.report(self.now, report)?);
            return Ok(());
        }

        // No lease with a TTL is held, so only a session lock's `Stopping` may report a deadline.
        let (rule, is_allowed) = match report {
            Report::Acquired { .. } => ("acquired", false),
            Report::Recovered { .. } => ("recovered", false),
            // A session lock has a grace period while its renewals fail.
            Report::Stopping { .. } => ("stopping", held.is_some()),
            Report::Wait { .. } => return Ok(()),
        };
        check(rule, &[(is_allowed, "a lease with a TTL is held")]).map(drop)
    }

    fn advance(&mut self, now: Instant) {
        // The model's clocks never go back, so no attempt may outlive that (S23).
        if now < self.now {
            self.end_current();
        }
        self.now = now;
    }

    fn end_current(&mut self) {
        if let Some(attempt) = self.current.and_then(|nonce| self.attempts.get_mut(&nonce)) {
            attempt.end();
        }
    }

    fn send(&mut self, request: Request) -> Result<(), Violation> {
        let is_new = self.sequence.replace(request.op.sequence) < self.sequence;
        self.passed.insert(check("sends", &[(is_new, "the request has a new ID")])?);
        if matches!(request.kind, Kind::Lock { .. }) && self.current != Some(request.nonce) {
            self.end_current();
            self.current = Some(request.nonce);
        }
        let attempt = self
            .attempts
            .entry(request.nonce)
            .or_insert_with(|| Attempt::new(self.settings, self.nodes));
        attempt.record_request(self.now, request);
        // Only such a request shows that the machine has accepted a queue entry.
        if attempt.phase == Phase::Trying
            && matches!(request.kind, Kind::Claim | Kind::Renew { .. })
        {
            self.passed.insert(attempt.join_queue()?);
        }
        self.passed.insert(match request.kind {
            Kind::Lock { .. } => attempt.send_lock(self.now)?,
            Kind::Claim => attempt.send_claim()?,
            Kind::Raise { .. } => return Ok(()),
            Kind::Renew { .. } if attempt.phase == Phase::Session => return Ok(()),
            Kind::Renew { ttl } => {
                // If the machine did not shorten its entry too, `acquire_from_queue` shows it.
                if attempt.phase == Phase::Queued {
                    attempt.shorten(self.settings.deadline(self.now, ttl))?;
                }
                attempt.send_renew(self.now, ttl)?
            }
            Kind::Release => {
                attempt.end();
                attempt.send_release()?
            }
        });
        Ok(())
    }

    fn observe(&mut self, held: Option<Held>) -> Result<(), Violation> {
        self.explain(held)?;
        let Some(Held { basis: Basis::Term { until }, .. }) = held else {
            self.holder = None;
            return Ok(());
        };
        if let Some(holder) = &mut self.holder {
            return holder.move_deadline(self.now, until);
        }
        let holder = self.holder.insert(Holder::new(self.settings, until));
        self.passed.insert(holder.renews(self.now)?);
        Ok(())
    }

    /// Takes the steps that explain the result of `held`.
    fn explain(&mut self, held: Option<Held>) -> Result<(), Violation> {
        let Some(attempt) = self.current.and_then(|nonce| self.attempts.get_mut(&nonce)) else {
            return check("acquire", &[(held.is_none(), "a request was sent")]).map(drop);
        };
        let Some(Held { token, basis, .. }) = held else {
            if attempt.phase == Phase::Held {
                attempt.shorten(self.now)?;
            }
            return Ok(());
        };
        let Basis::Term { until } = basis else { return attempt.hold_session().map(drop) };
        self.passed
            .insert(check("is_valid", &[(self.now < until, "the deadline has not passed")])?);
        if attempt.phase == Phase::Queued {
            self.passed.insert(attempt.acquire_from_queue(until)?);
        } else if attempt.phase != Phase::Held {
            self.passed.insert(attempt.acquire(until)?);
        } else if until > attempt.deadline {
            self.passed.insert(attempt.extend(self.now, until)?);
        } else if until < attempt.deadline {
            self.passed.insert(attempt.shorten(until)?);
        }
        if self.is_quorum {
            self.passed.insert(attempt.take_token(token)?);
        }
        Ok(())
    }
}
