//! Follows a request that blocks in the store, which reports a holder before it replies (L25).

use std::sync::Arc;

use tenure_core::RequestKind;
use tenure_store::{WaitEvent, WaitNeeds, WaitProgress};

use super::{
    Engine,
    history::{Blocked, Report},
    in_flight::Entry,
};
use crate::{context::Contended, store_call::Request};

impl Engine {
    /// Asks the store to report the progress of blocking requests. Call it before the first step.
    pub(crate) fn follow_progress(&mut self, needs: WaitNeeds) {
        let progress = Arc::new(WaitProgress::new(needs));
        self.history.get_or_insert_default().blocked = Some(Blocked { progress, request: None });
    }

    /// Returns where the store reports the progress of `entry`, if that is a blocking request.
    pub(super) fn begin_blocking(&mut self, entry: &Entry) -> Option<Arc<WaitProgress>> {
        let Request::Store(kind @ RequestKind::Acquire { block: true, .. }) = entry.request else {
            return None;
        };
        let blocked = self.history.as_mut()?.blocked.as_mut()?;
        blocked.request = Some((kind, entry.epoch));
        blocked.progress.begin_request();
        Some(Arc::clone(&blocked.progress))
    }

    /// Acts on what the store has reported while its requests were polled.
    pub(super) fn note_progress(&mut self) {
        let Some(history) = &mut self.history else { return };
        let Some(Blocked { progress, request: Some((kind, sent)) }) = &history.blocked else {
            return;
        };
        let request = Request::Store(*kind);
        let sent = *sent;

        match progress.take_event() {
            Some(WaitEvent::Stalled) => {
                history.was_refused = true;
                if let Some(attempt) = self.attempt() {
                    attempt.reports.push(Report::Stalled);
                }
            }
            Some(WaitEvent::Held(holder)) => {
                // A probe beside this request may already have read the token.
                let outcomes = self.outcomes();
                let known = outcomes.obstacle(sent).and_then(Result::ok).unwrap_or_default();
                let held = Contended { holder: holder.or(known.holder), ..Contended::default() };

                outcomes.replied(&self.context, &request, sent, Some(held));
                self.note_contention(&request, Some(held));
            }
            None => {}
        }
    }
}
