//! Starts a lease's default record at a renewal.

use tenure_core::{Instant, RequestKind};

use super::{Engine, Phase};
use crate::{default_record::DefaultRecord, store_call::Request};

impl Engine {
    /// Call it when `request` has extended the lease. A lease that finds no free place tries again
    /// at its next renewal.
    pub(super) fn keep_record(&mut self, now: Instant, request: &Request) {
        let Request::Store(RequestKind::Renew { nonce, .. }) = *request else { return };
        let Some(token) = self.token.filter(|_| self.phase == Phase::Active) else { return };

        if let Some(record) = self.publisher.record() {
            record.renewed();
            return;
        }
        let held_for = now.saturating_since(self.granted_at);
        if let Some(record) = DefaultRecord::start(&self.context, nonce, token, held_for) {
            self.publisher.set_record(record);
        }
    }
}
