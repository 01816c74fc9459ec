//! The engine, which connects one of the core's state machines to a store.
//!
//! It has no task and no timer of its own. The driver calls [`Engine::step`], which passes the
//! store's responses to the machine and sends the machine's requests.

mod attempt;
mod closing;
mod detach;
mod events;
mod history;
mod in_flight;
pub(crate) mod metrics;
mod obstacles;
mod progress;
mod publisher;
mod queries;
mod queueing;
mod record;
mod refusals;
mod step;
mod telemetry;

use std::{sync::Arc, time::Duration};

use tenure_core::{DenyReason, Input, Instant, Nonce, OpId, Reserver, TimeLimit, Token, Wait};
use tenure_store::Notices;

pub(crate) use self::history::Report;
use self::{
    history::History, in_flight::InFlight, publisher::StatusPublisher, queueing::Announced,
};
use crate::{
    contention::{Demand, Epoch, Mode},
    context::LockContext,
    machine::{self, Machine},
    request_log::Ending,
    status::Stopping,
};

/// One acquire, from its first request until the store has been cleaned up.
///
/// It reads the clock itself, under the mutex that guards it, so its readings are in order.
pub(crate) struct Engine {
    context: Arc<LockContext>,
    machine: Box<dyn Machine>,
    in_flight: InFlight,
    publisher: StatusPublisher,
    history: Option<Box<History>>,
    /// Set until the grant, if the wait respects and makes reservations (L20).
    reserver: Option<Reserver>,
    token: Option<Token>,
    /// The nonce of the grant.
    nonce: Option<Nonce>,
    /// When the lease was granted, if it has a `token`.
    granted_at: Instant,
    phase: Phase,
    /// Whether the store acknowledged the release, once that is known.
    released: Option<bool>,
    /// When the next step is due, or `NEVER`.
    alarm: Instant,
    /// Whether the acquire belongs to a local queue, and no caller has received the lease yet.
    is_attempt: bool,
    /// Whether a detach waits for a renewal.
    detaching: bool,
    pub(crate) demand: Demand,
    usage: Usage,
    announced: Announced,
    /// The mode in which the first step joins this process's other waiters in the store's queue.
    joins_as: Option<Mode>,
}

/// How far the caller relies on the lease, which decides what closing the store does to it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Usage {
    /// No work relies on the lease yet, so it is released.
    Acquiring,
    /// Work may be running, so the lease is left to expire.
    InUse,
    /// The work has ended, and the lease is released once that is recorded. Closing waits for it.
    Recording,
    /// The store was closed before the caller had the lease.
    Cancelled,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// Waiting for the lease, or holding it.
    Active,
    /// The lease was released, lost or denied, and the store may need cleaning up.
    Ended,
    /// The cleanup is done, unless a late response requires more.
    Closed,
}

/// A point in an acquire that a caller can wait for.
#[derive(Clone, Copy)]
pub(crate) enum Milestone {
    /// The acquire was decided, or the store reported another holder.
    Answered,
    /// The acquire was decided, or there is a [`Report`] for its local queue.
    Reported,
    /// The lease was granted or denied.
    Decided,
    /// The store acknowledged the release, or the lease has expired.
    Released,
    /// As `Released`, but without waiting for a store whose failures have already cost the lease.
    /// If the lease was never granted, no late grant can arrive any more.
    CleanedUp,
}

/// The source of what a store reports between responses: wake-ups and ended sessions.
pub(crate) trait Inbox {
    /// Returns the channel to give to the store.
    fn notices(&self) -> Notices;

    /// Returns the next notice that has arrived. Repeated notices count once.
    fn take_notice(&self) -> Option<Input>;
}

/// What the caller of [`Engine::step`] must do next.
#[derive(Default)]
pub(crate) struct Step {
    /// Step again after this long, at the latest.
    pub(crate) sleep: Option<Duration>,
    /// Send this renewal, and pass its result to [`Engine::renewed`].
    pub(crate) renewal: Option<DueRenewal>,
}

/// A renewal to be sent in a batch.
pub(crate) struct DueRenewal {
    pub(crate) op: OpId,
    pub(crate) nonce: Nonce,
    pub(crate) term: Duration,
    pub(crate) time_left: Duration,
}

/// The caller's commands.
impl Engine {
    /// Starts an acquire, or a campaign if there is a `value`. Nothing is sent before the first
    /// step.
    pub(crate) fn new(
        context: Arc<LockContext>,
        entropy: [u8; 16],
        wait: Wait,
        value: Option<Arc<[u8]>>,
    ) -> Self {
        let now = context.now();
        // Any candidate will do as the leader, and a dead one's reservation would delay a failover.
        let reserver = match value {
            Some(_) => None,
            None => {
                Reserver::new(now, context.name.as_bytes(), context.config.waiting(), entropy, wait)
            }
        };

        let mut machine = machine::new(&context, value);
        machine.handle(now, Input::Acquire { entropy, wait });
        let history = match wait {
            Wait::Until(end) if end > now => Some(Box::new(History {
                until: Some(end),
                began: Epoch::begin(),
                ..History::default()
            })),
            Wait::Until(_) | Wait::Once | Wait::Forever | _ => None,
        };
        Self {
            context,
            machine,
            in_flight: InFlight::default(),
            publisher: StatusPublisher::new(),
            history,
            reserver,
            token: None,
            nonce: None,
            granted_at: now,
            phase: Phase::Active,
            released: None,
            alarm: Instant::NEVER,
            is_attempt: false,
            detaching: false,
            demand: Demand::Alone,
            usage: Usage::Acquiring,
            announced: Announced::Never,
            joins_as: None,
        }
    }

    /// Stops holding or waiting. The work is told at once, and the release is sent by the next step
    /// (S28).
    pub(crate) fn give_up(&mut self) {
        self.machine.handle(self.context.now(), Input::Release);
        self.phase = self.phase.max(Phase::Ended);
        self.publisher.note_ending(Ending::Released);
        self.publisher.end_work();
    }

    /// Gives the stop signal if it is due by the clock, even if a step is overdue, and returns it.
    pub(crate) fn signal_stop_if_due(&mut self) -> Option<Stopping> {
        let stopping = self.stopping()?;
        self.publisher.signal_stop();
        Some(stopping)
    }

    /// See [`tenure_core::Lease::renew_soon`].
    pub(crate) fn renew_soon(&mut self) {
        self.machine.renew_soon();
    }

    /// Replaces a leader's value. The next step sends it.
    pub(crate) fn proclaim(&mut self, value: Arc<[u8]>) {
        self.machine.proclaim(self.context.now(), value);
    }

    #[cfg(feature = "postgres")]
    pub(crate) fn time_limit_end(&mut self) -> Option<Instant> {
        self.machine.time_limit().map(|limit| limit.end())
    }

    /// Starts or pauses the time limit, if there is one.
    pub(crate) fn adjust_time_limit(&mut self, adjust: fn(&mut TimeLimit, Instant)) {
        let now = self.context.now();
        if let Some(limit) = self.machine.time_limit() {
            adjust(limit, now);
        }
        if let Some(held) = self.machine.held(now) {
            self.publisher.publish_basis(held.basis);
        }
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        self.publisher.end_work();
        if !self.is_finished() && self.denial() != Some(DenyReason::Busy) {
            telemetry::abandoned(&self.context.name, self.token);
        }
    }
}
