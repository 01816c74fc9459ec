//! Queues this store's waiters for each advisory lock. A *gate* is a fair mutex for one lock, and
//! only the waiter that holds it waits at the server.

use std::sync::{Arc, Mutex as StdMutex};

use foldhash::HashMap;
use tenure_support::locked;
use tokio::sync::{Mutex, MutexGuard};

/// Lets one waiter for each lock wait at the server and queues the others, so that any number of
/// waiters need one connection.
#[derive(Debug, Default)]
pub(crate) struct Gates {
    by_number: StdMutex<HashMap<i64, Arc<Mutex<()>>>>,
}

/// A place in one lock's queue.
#[derive(Debug)]
pub(crate) struct Ticket<'a> {
    gates: &'a Gates,
    number: i64,
    gate: Arc<Mutex<()>>,
}

impl Gates {
    /// Returns a ticket for the queue of the advisory lock with this number.
    pub(crate) fn ticket(&self, number: i64) -> Ticket<'_> {
        let mut gates = locked(&self.by_number);
        let gate = Arc::clone(gates.entry(number).or_default());
        Ticket { gates: self, number, gate }
    }
}

impl Ticket<'_> {
    /// Waits until this ticket is at the front of the queue. Waiters are served in order.
    pub(crate) async fn enter(&self) -> MutexGuard<'_, ()> {
        self.gate.lock().await
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let mut gates = locked(&self.gates.by_number);
        // Only this ticket and the map refer to the gate, so its queue is empty.
        if Arc::strong_count(&self.gate) == 2 {
            gates.remove(&self.number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_gate_is_removed_with_its_last_ticket() {
        let gates = Gates::default();
        let first = gates.ticket(1);
        let second = gates.ticket(1);
        let guard = first.enter().await;
        assert!(second.gate.try_lock().is_err());
        assert!(gates.ticket(2).gate.try_lock().is_ok());
        drop(guard);
        drop(first);
        drop(second.enter().await);
        drop(second);
        assert!(gates.by_number.lock().unwrap().is_empty());
    }
}
