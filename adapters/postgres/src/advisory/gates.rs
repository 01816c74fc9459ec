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

/// A place in line.
#[derive(Debug)]
pub(crate) struct Ticket<'a> {
    gates: &'a Gates,
    number: i64,
    gate: Arc<Mutex<()>>,
}

impl Gates {
    pub(crate) fn ticket(&self, number: i64) -> Ticket<'_> {
        let mut gates = locked(&self.by_number);
        let gate = Arc::clone(gates.entry(number).or_default());
        Ticket { gates: self, number, gate }
    }
}

impl Ticket<'_> {
    /// Waits for the turn; first come, first served.
    pub(crate) async fn turn(&self) -> MutexGuard<'_, ()> {
        self.gate.lock().await
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let mut gates = locked(&self.gates.by_number);
        // Ours and the map's: nobody else is in line.
        if Arc::strong_count(&self.gate) == 2 {
            gates.remove(&self.number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_gate_lasts_as_long_as_its_line() {
        let gates = Gates::default();
        let (first, second) = (gates.ticket(1), gates.ticket(1));
        let turn = first.turn().await;
        assert!(second.gate.try_lock().is_err());
        assert!(gates.ticket(2).gate.try_lock().is_ok());
        drop(turn);
        drop(first);
        drop(second.turn().await);
        drop(second);
        assert!(gates.by_number.lock().unwrap().is_empty());
    }
}
