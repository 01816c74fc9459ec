//! Holds back requests while the lease table is locked. The dialect's
//! [`table_lock`](tenure_dialects::postgres::table_lock) says why.
//!
//! sqlx cannot cancel a statement, so every request probes the table first. That costs no round trip,
//! because the probe goes with the check for an open transaction.

use core::time::Duration;
use std::sync::Mutex;

use tenure_core::Failure;
use tenure_dialects::postgres::table_lock::{FIRST_PROBE_TIMEOUT, PROBE_TIMEOUT, Table};
use tenure_support::locked;
use tokio::time::Instant;

use super::connection::Connection;
use crate::backend::BackendError;

/// What a client knows about a lock on the lease table.
#[derive(Default)]
pub(super) struct TableGate {
    /// When the next probe may start. It is `None` unless the last one has failed.
    next_probe: Mutex<Option<Instant>>,
}

impl TableGate {
    /// Returns how long the probe of a request with `timeout` may wait.
    ///
    /// Fails if the table is locked and another request is probing it, so that probes do not take up
    /// the pool. That request may no longer be polled, so its turn ends after a probe's time.
    pub(super) fn take_turn(&self, timeout: Duration) -> Result<Duration, BackendError> {
        let mut next_probe = locked(&self.next_probe);
        let Some(due) = &mut *next_probe else {
            return Ok(probe_wait(FIRST_PROBE_TIMEOUT, timeout));
        };

        let now = Instant::now();
        if now < *due {
            return Err(table_locked());
        }
        let wait = probe_wait(PROBE_TIMEOUT, timeout);
        *due = now + wait;
        Ok(wait)
    }

    /// Fails if `connection` is in a transaction, or the table stays locked for `wait`.
    pub(super) async fn pass(
        &self,
        connection: &mut Connection,
        wait: Duration,
    ) -> Result<(), BackendError> {
        let is_locked = connection.check_and_probe(Table::LEASE.probe(wait)).await?;

        let mut next_probe = locked(&self.next_probe);
        if is_locked {
            next_probe.get_or_insert_with(Instant::now);
            return Err(table_locked());
        }
        *next_probe = None;
        Ok(())
    }
}

/// Returns the `usual` wait, halved until it is at most half of the request's `timeout`. It is in the
/// probe's text, of which `pg_stat_statements` keeps each one, so it must have few values.
fn probe_wait(usual: Duration, timeout: Duration) -> Duration {
    let mut wait = usual;
    while wait > timeout / 2 {
        wait /= 2;
    }
    wait
}

fn table_locked() -> BackendError {
    let failure = Failure::Refused { permanent: false, retry_after: None };
    BackendError::new(failure, format_args!("PostgreSQL: {}", Table::LEASE.locked()))
}
