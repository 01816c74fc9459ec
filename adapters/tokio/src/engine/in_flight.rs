//! The requests that an engine has sent, and their timeouts.

use std::{
    mem,
    task::{Context, Poll},
};

use tenure_core::{Instant, OpId, RequestKind};
use tenure_store::{Admission, StoreError};

use crate::{
    contention::Epoch,
    store_call::{Request, Response, ResponseFuture},
};

/// The requests of one machine that await a response. Between renewals it takes no memory.
#[derive(Default)]
pub(super) struct InFlight(Box<[Entry]>);

/// One request in flight.
pub(super) struct Entry {
    pub(super) op: OpId,
    pub(super) request: Request,
    pub(super) sent: Instant,
    /// When the request was sent, relative to the start of this process's acquire calls.
    pub(super) epoch: Epoch,
    pub(super) respond_by: Instant,
    /// How long to wait for the response if the caller's timeout came first. The release may
    /// overtake the request, and then only this response reveals a grant to undo (S7).
    pub(super) listen_until: Option<Instant>,
    /// Shows whether the store's client is still holding the request back to limit its load.
    pub(super) admission: Admission,
    /// Whether the process's other waiters can see `admission`.
    pub(super) is_shared: bool,
    /// `None` for a renewal that is sent in a batch.
    pub(super) future: Option<ResponseFuture>,
}

impl InFlight {
    pub(super) fn add(&mut self, entry: Entry) {
        if let Request::Store(RequestKind::Unwatch { nonce }) = entry.request {
            // A watch that is still being set up could take effect after this, and never end.
            let watch = RequestKind::Watch { nonce };
            self.retain(|other| !matches!(other.request, Request::Store(kind) if kind == watch));
        }
        self.edit(|entries| {
            entries.reserve_exact(1);
            entries.push(entry);
        });
    }

    pub(super) fn remove(&mut self, op: OpId) -> Option<Entry> {
        let index = self.0.iter().position(|entry| entry.op == op)?;
        Some(self.edit(|entries| entries.remove(index)))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has_renewal(&self) -> bool {
        self.0
            .iter()
            .any(|entry| matches!(entry.request, Request::Store(RequestKind::Renew { .. })))
    }

    pub(super) fn latest_acquire(&mut self) -> Option<&mut Entry> {
        self.0.iter_mut().rfind(|entry| entry.request.needs_admission())
    }

    pub(super) fn first_timeout(&self) -> Option<Instant> {
        self.0.iter().map(|entry| entry.respond_by).min()
    }

    /// Polls the requests from position `next` on, and removes the first one that has a response.
    pub(super) fn poll_next(
        &mut self,
        next: &mut usize,
        cx: &mut Context<'_>,
    ) -> Option<(Entry, Result<Response, StoreError>)> {
        while let Some(entry) = self.0.get_mut(*next) {
            // Taken out, so that a future that panics is never polled again.
            if let Some(mut future) = entry.future.take() {
                if let Poll::Ready(response) = future.as_mut().poll(cx) {
                    return Some((self.edit(|entries| entries.remove(*next)), response));
                }
                entry.future = Some(future);
            }
            *next += 1;
        }
        None
    }

    /// Removes one request that has timed out.
    pub(super) fn take_overdue(&mut self, now: Instant) -> Option<Entry> {
        let index = self.0.iter().position(|entry| entry.respond_by <= now)?;
        Some(self.edit(|entries| entries.remove(index)))
    }

    /// Drops the requests whose responses no longer matter.
    ///
    /// Once the lease has `ended`, a renewal changes nothing and may delay the release. A late
    /// grant must still be released, so its request stays, unless it blocks in the store without a
    /// timeout and the machine has `closed`.
    pub(super) fn drop_useless(&mut self, ended: bool, closed: bool) {
        self.retain(|Entry { request, respond_by, .. }| {
            let is_pointless = ended && request.grants_nothing();
            let blocks_forever = closed && *respond_by == Instant::NEVER;
            !is_pointless && !blocks_forever
        });
    }

    fn retain(&mut self, keep: impl FnMut(&Entry) -> bool) {
        self.edit(|entries| entries.retain(keep));
    }

    /// Changes the entries as a vector, and stores them again without spare capacity.
    fn edit<T>(&mut self, change: impl FnOnce(&mut Vec<Entry>) -> T) -> T {
        let mut entries = mem::take(&mut self.0).into_vec();
        let result = change(&mut entries);
        self.0 = entries.into_boxed_slice();
        result
    }
}
