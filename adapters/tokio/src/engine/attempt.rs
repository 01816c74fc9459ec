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
    pub(crate) fn serve_queue(&mut self, outcomes: Outcomes) {
        self.announced = Announced::NotYet;
        let history = self.history.get_or_insert_default();
        history.outcomes = Some(outcomes);
        history.attempt = Some(Attempt::default());
    }

    pub(crate) fn take_reports(&mut self) -> Vec<Report> {
        self.attempt().map(|attempt| mem::take(&mut attempt.reports)).unwrap_or_default()
    }

    /// Gives the granted lease to the caller of `lock`. `seen` is the highest token that `lock` had
    /// seen when that call began. The machine is kept, so the nonce, the token and the deadline do
    /// not change (S46).
    pub(crate) fn assign_to(&mut self, lock: &Arc<LockContext>, seen: Option<Token>) {
        self.context = Arc::clone(lock);
        let (Some(got), Some(history)) = (self.token, &mut self.history) else { return };
        lock.remember(got);

        // A token that is not above every token seen before means that the store has lost data.
        let highest_holder = history.attempt.take().and_then(|attempt| attempt.highest_holder);
        let seen = [highest_holder, seen].into_iter().flatten().max();
        let went_back = seen.filter(|seen| got <= *seen).map(|seen| TokenWentBack { seen, got });
        let was_logged = history.token_went_back.is_some();
        history.token_went_back = went_back;

        self.forget_failures();

        if !was_logged && let Some(TokenWentBack { seen, got }) = went_back {
            telemetry::record(Event::TokenWentBack { seen, got }, &lock.name, None, None);
        }
    }

    pub(super) fn attempt(&mut self) -> Option<&mut Attempt> {
        self.history.as_mut()?.attempt.as_mut()
    }
}
