//! An exploration of pauses on memory stores, which this crate and the Python package drive. Its
//! two *sides* are the function that is paused, and the rival that takes its lock.

use std::sync::{Arc, Mutex};

use tenure_core::{Instant, Waiting};
use tenure_memory::MemoryStore;
use tenure_pauses::{Action, Exploration, Options, Side};
use tenure_store::{Clock, ConnectError, Store, StoreAddress, StoreError, SystemClock};
use tenure_support::locked;
use tokio::sync::Notify;

pub use super::participant::Participant;
use super::{participant::Shared, side_store::SideStore};
use crate::{driver::notices_handled, process::thread, registry};

/// An [`Exploration`] that several threads can use.
#[derive(Clone, Debug)]
pub struct Explorer {
    shared: Arc<Shared>,
    began: Instant,
}

/// A clock that never advances, so that a slow machine cannot expire a lease.
struct StoppedClock;

impl Clock for StoppedClock {
    fn now(&self) -> Instant {
        Instant::from_micros(0)
    }
}

impl Explorer {
    /// Begins an exploration.
    ///
    /// # Errors
    ///
    /// As for [`Exploration::new`].
    pub fn new(options: Options) -> Result<Self, String> {
        let exploration = Mutex::new(Exploration::new(options)?);
        let shared = Arc::new(Shared { exploration, reported: Notify::new() });
        Ok(Self { shared, began: SystemClock::default().now() })
    }

    /// Returns the first side and the rival, on a new store.
    #[must_use]
    pub fn new_participants(&self) -> [Arc<Participant>; 2] {
        let builder = MemoryStore::builder().waiting(Waiting::PollAndWatch);
        let memory = builder.clock(StoppedClock).build();

        let new = |side| Participant::new(side, Arc::clone(&self.shared), memory.clone());
        [Side::First, Side::Rival].map(new).map(Arc::new)
    }

    /// See [`Exploration::next`].
    #[must_use]
    pub fn next_action(&self) -> Action {
        let elapsed = SystemClock::default().now().saturating_since(self.began);
        locked(&self.shared.exploration).next(elapsed)
    }

    /// See [`Exploration::answered`].
    pub fn answered(&self, is_blocked: bool) {
        locked(&self.shared.exploration).answered(is_blocked);
    }

    /// See [`Exploration::check_failed`].
    pub fn check_failed(&self, message: &str) {
        locked(&self.shared.exploration).check_failed(message);
    }

    /// Waits until a side has reported something since the last wait.
    pub async fn reported(&self) {
        self.shared.reported.notified().await;
    }
}

/// Returns the store for a side's function.
#[must_use]
pub fn store_of(participant: &Arc<Participant>) -> Arc<dyn Store> {
    Arc::new(SideStore::new(Arc::clone(participant)))
}

/// Returns the store at `address`, or `None` if that is not `memory://NAME`.
///
/// # Errors
///
/// The address is malformed.
pub async fn memory_store(address: &str) -> Result<Option<MemoryStore>, ConnectError> {
    let address = StoreAddress::parse(address)?;
    if address.scheme() != "memory" {
        return Ok(None);
    }
    registry::open_memory(address.expose()).await.map(Some)
}

/// Waits until the leases on Tenure's thread have passed on a loss that was reported before this
/// call.
///
/// # Errors
///
/// The thread cannot be started.
pub async fn losses_delivered() -> Result<(), StoreError> {
    let delivered = async {
        notices_handled().await;
        Ok(())
    };
    thread::run(delivered).await?
}
