//! Holds back a session's statements while one of their tables is locked. The dialect's
//! [`table_lock`](tenure_dialects::postgres::table_lock) says why.

use std::{
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::Duration,
};

use tenure_dialects::postgres::table_lock::{FIRST_PROBE_TIMEOUT, LOCKED, PROBE_TIMEOUT, Table};
use tenure_store::StoreError;
use tokio::sync::Mutex;

use crate::{
    errors::{not_connected, table_locked},
    session::Session,
};

/// The tables that must pass a probe before a session uses them again.
pub(super) struct TableGate([Entry; Table::ALL.len()]);

struct Entry {
    table: Table,
    is_in_doubt: AtomicBool,
    /// Held during a probe, so that concurrent requests share it.
    probing: Mutex<()>,
    failed_probes: AtomicU64,
}

impl TableGate {
    /// Creates a gate that doubts the tables which `is_in_doubt` selects.
    ///
    /// The lease table is probed at once. On a slow link, a lease's request that had to wait for
    /// that probe could time out, and so need yet another connection.
    pub(super) async fn open(
        session: &Session,
        is_in_doubt: impl Fn(Table) -> bool,
    ) -> Result<Self, StoreError> {
        let entries = Table::ALL.map(|table| Entry {
            table,
            is_in_doubt: is_in_doubt(table).into(),
            probing: Mutex::default(),
            failed_probes: AtomicU64::default(),
        });
        for entry in entries.iter().filter(|entry| entry.table == Table::LEASE) {
            entry.is_locked(session, FIRST_PROBE_TIMEOUT).await?;
        }
        Ok(Self(entries))
    }

    /// Fails if a table that a request `uses` is in doubt, and turns out to be locked.
    pub(super) async fn pass(
        &self,
        session: &Session,
        uses: impl Fn(Table) -> bool,
    ) -> Result<(), StoreError> {
        for entry in &self.0 {
            if !entry.is_in_doubt.load(Ordering::Relaxed) || !uses(entry.table) {
                continue;
            }
            // Boxed, because it is rare and would enlarge every request's future.
            if Box::pin(entry.is_locked(session, PROBE_TIMEOUT)).await? {
                return Err(table_locked(session.address(), entry.table));
            }
        }
        Ok(())
    }

    /// Doubts the tables that a request `uses`, if it has given up on a lock. The error does not tell
    /// a row's lock from a table's, but the next request's probe does.
    pub(super) fn failed(&self, error: &StoreError, uses: impl Fn(Table) -> bool) {
        if error.code() != Some(LOCKED) {
            return;
        }
        for entry in self.0.iter().filter(|entry| uses(entry.table)) {
            entry.is_in_doubt.store(true, Ordering::Relaxed);
        }
    }
}

impl Entry {
    /// Probes the table if it is in doubt, or takes the result of a probe that is in flight.
    async fn is_locked(&self, session: &Session, timeout: Duration) -> Result<bool, StoreError> {
        let failed_before = self.failed_probes.load(Ordering::Relaxed);
        let _probing = self.probing.lock().await;
        if !self.is_in_doubt.load(Ordering::Relaxed) {
            return Ok(false);
        }
        if self.failed_probes.load(Ordering::Relaxed) != failed_before {
            return Ok(true);
        }

        if let Err(error) = session.run_simple(&self.table.probe(timeout).to_string()).await {
            let Some(state) = error.code() else {
                session.discard();
                return Err(not_connected(session.address(), &error));
            };
            if state.code() == LOCKED {
                self.failed_probes.fetch_add(1, Ordering::Relaxed);
                return Ok(true);
            }
        }
        self.is_in_doubt.store(false, Ordering::Relaxed);
        Ok(false)
    }
}
