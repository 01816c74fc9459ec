//! What a call shares with its guards.

use alloc::string::String;

use event_listener::Event;
use portable_atomic::{AtomicU64, Ordering};
use tenure_core::{Instant, LeaseConfig, Token};
#[cfg(feature = "sqlx")]
use tenure_support::fenced::FencedQueue;

use crate::alarm::after;

pub(crate) struct Grant {
    #[cfg_attr(not(feature = "sqlx"), expect(dead_code, reason = "only a fence needs it"))]
    pub(crate) name: String,
    pub(crate) config: LeaseConfig,
    pub(crate) token: Token,
    pub(crate) proof: Option<String>,
    /// The lease's deadline in microseconds, or 0 if the lease is not held.
    deadline: AtomicU64,
    /// Notified when the deadline becomes earlier.
    pub(crate) changed: Event,
    #[cfg(feature = "sqlx")]
    fenced_queue: crate::mutex::Mutex<Option<FencedQueue>>,
}

impl Grant {
    pub(crate) fn new(
        name: &str,
        config: LeaseConfig,
        token: Token,
        proof: Option<String>,
    ) -> Self {
        Self {
            name: name.into(),
            config,
            token,
            proof,
            deadline: AtomicU64::new(0),
            changed: Event::new(),
            #[cfg(feature = "sqlx")]
            fenced_queue: Default::default(),
        }
    }

    pub(crate) fn deadline(&self) -> Instant {
        Instant::from_micros(self.deadline.load(Ordering::SeqCst))
    }

    /// Returns the start of the grace period.
    pub(crate) fn stop_time(&self) -> Instant {
        let deadline = self.deadline().saturating_since(Instant::ZERO);
        after(Instant::ZERO, deadline.saturating_sub(self.config.grace()))
    }

    pub(crate) fn set_deadline(&self, deadline: Instant) {
        let previous = self.deadline.swap(deadline.as_micros(), Ordering::SeqCst);
        if deadline.as_micros() < previous {
            self.changed.notify(usize::MAX);
        }
    }

    #[cfg(feature = "sqlx")]
    pub(crate) fn fenced_queue(&self) -> FencedQueue {
        self.fenced_queue.lock().get_or_insert_default().clone()
    }
}
