//! The store that one *side* of an exploration gets: the function that is paused, or its rival.

use std::sync::Arc;

use tenure_core::{Reply, RequestKind};
use tenure_store::{Call, Executing, Store, forward_store};

use super::participant::Participant;

/// A view of the run's memory store that reports the side's grants, and hides their expiry from it.
///
/// Each side has its own, as two processes have, so the rival does not queue behind the paused
/// holder.
#[derive(Debug)]
pub(super) struct SideStore {
    participant: Arc<Participant>,
    /// The memory store, or its view for readers.
    inner: Arc<dyn Store>,
}

impl SideStore {
    pub(super) fn new(participant: Arc<Participant>) -> Self {
        Self { inner: Arc::new(participant.memory.clone()), participant }
    }

    /// Returns the reply that an expired lease would have got if it had not expired.
    fn pretended_reply(&self, request: RequestKind) -> Option<Reply> {
        if !self.participant.has_expired(request.nonce()) {
            return None;
        }
        if let RequestKind::Renew { term, .. } = request {
            return Some(Reply::Renewed { term });
        }
        matches!(request, RequestKind::Release { .. }).then_some(Reply::Released)
    }

    fn report(&self, call: Call<'_>, reply: Reply) {
        if let Reply::Granted { nonce, token, .. } = reply {
            self.participant.granted(call.lock, nonce, token, call.notices);
        } else if let Reply::Busy { .. } = reply {
            self.participant.found_busy();
        } else if let RequestKind::Release { nonce } = call.request {
            self.participant.released(nonce);
        }
    }
}

impl Store for SideStore {
    forward_store! {
        profile: inner,
        guarantees: inner,
        scope: inner,
        execute: own,
        inspect: inner,
        // Nodes, renewals and permits would bypass `execute`, which must see every request.
        nodes: default,
        fences: inner,
        leaders: inner,
        renewals: default,
        pruner: inner,
        shared: own,
        permits: default,
        instance: own,
        admin: inner,
        tickets: inner,
        uses_background_thread: inner,
        is_closed: inner,
        lock_descriptor: inner,
    }

    fn instance(&self) -> usize {
        Arc::as_ptr(&self.participant).addr()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move {
            let answer = match self.pretended_reply(call.request) {
                Some(reply) => reply.into(),
                None => self.inner.execute(call).await?,
            };
            self.report(call, answer.reply);
            Ok(answer)
        })
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        let participant = Arc::clone(&self.participant);
        Some(Arc::new(Self { participant, inner: self.inner.shared()? }))
    }
}
