//! Lets an engine run the attempt of a local queue. Such an acquire has no caller at first, and its
//! grant goes to one of the waiters that remain at that time.

use std::{mem, sync::Arc};

use tenure_core::{Event, Token};

use super::{
    Engine,
    history::{Attempt, Report},
    queueing::Announced,
    telemetry,
};
use crate::{contention::Outcomes, context::LockContext, status::TokenWentBack};

impl Engine {
    /// Makes the engine report to a queue, instead of to its lock. Call it before the first step.
    pub(crate) fn serve_queue(&mut self, outcomes: Option<Outcomes>) {
        self.announced = Announced::NotYet;
        self.is_attempt = true;
        if let Some(outcomes) = outcomes {
            self.share_outcomes(outcomes);
        }
    }

    /// Keeps `outcomes` until the acquire ends, so that a late failure is judged by later replies.
    pub(crate) fn share_outcomes(&mut self, outcomes: Outcomes) {
        self.history.get_or_insert_default().outcomes = Some(outcomes);
    }

    pub(crate) fn take_reports(&mut self) -> Vec<Report> {
        let Some(history) = &mut self.history else { return Vec::new() };
        mem::take(&mut history.attempt.reports)
    }

    /// Returns the token, if the lease was granted and the queue has nothing else to learn.
    pub(crate) fn plain_grant(&self) -> Option<Token> {
        self.token.filter(|_| !self.has_reports())
    }

    /// Gives the granted lease to the caller of `lock`. `seen` is the highest token that `lock` had
    /// seen when that call began. The machine is kept, so the nonce, the token and the deadline do
    /// not change (S46).
    pub(crate) fn assign_to(&mut self, lock: &Arc<LockContext>, seen: Option<Token>) {
        self.context = Arc::clone(lock);
        let Some(got) = self.token else { return };
        self.is_attempt = false;
        lock.remember(got);

        // A token that is not above every token seen before means that the store has lost data.
        let history = self.history.take();
        let highest_holder = history.as_ref().and_then(|history| history.attempt.highest_holder);
        let Some(seen) = highest_holder.max(seen).filter(|seen| got <= *seen) else { return };
        self.history.get_or_insert_default().token_went_back = Some(TokenWentBack { seen, got });

        let was_logged = history.is_some_and(|history| history.token_went_back.is_some());
        if !was_logged {
            telemetry::record(Event::TokenWentBack { seen, got }, &lock.name, None, None);
        }
    }

    /// Returns what the queue is told, if the acquire belongs to one.
    pub(super) fn attempt(&mut self) -> Option<&mut Attempt> {
        if !self.is_attempt {
            return None;
        }
        Some(&mut self.history.get_or_insert_default().attempt)
    }

    pub(super) fn has_reports(&self) -> bool {
        self.history.as_ref().is_some_and(|history| !history.attempt.reports.is_empty())
    }
}
