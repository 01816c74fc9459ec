//! A simulated client of the demo.

use std::{fmt, time::Duration};

use tenure::{ConfigError, Instant, LeaseConfig, Token};
use tenure_core::{Event, Input, Lease, Output, Wait};

use super::store::Store;

pub(super) const TTL: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClientId {
    A,
    B,
}

impl fmt::Display for ClientId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// A process that wants the lock. It runs the same state machine as every Tenure client.
#[derive(Debug)]
pub(super) struct Client {
    pub(super) id: ClientId,
    pub(super) paused: bool,
    /// Its fencing token, once it has acquired the lock.
    pub(super) token: Option<Token>,
    lease: Lease,
    wake_at: Option<Instant>,
}

impl Client {
    pub(super) fn new(id: ClientId) -> Result<Self, ConfigError> {
        let config = LeaseConfig::builder().ttl(TTL).build()?;
        let lease = Lease::new(config, id as u32);
        Ok(Self { id, paused: false, token: None, lease, wake_at: None })
    }

    /// Returns when the machine must next be called, or `None` while the client is paused.
    pub(super) fn wake_at(&self) -> Option<Instant> {
        if self.paused { None } else { self.wake_at }
    }

    pub(super) fn holds(&self, now: Instant) -> bool {
        self.lease.held(now).is_some()
    }

    /// Starts to wait for the lock.
    pub(super) fn acquire(&mut self, now: Instant, store: &mut Store) -> Vec<Event> {
        let entropy = [self.id as u8; 16];
        self.handle(now, Input::Acquire { entropy, wait: Wait::Forever }, store)
    }

    /// Advances the machine to `now`, and returns its events.
    pub(super) fn tick(&mut self, now: Instant, store: &mut Store) -> Vec<Event> {
        self.handle(now, Input::Tick, store)
    }

    fn handle(&mut self, now: Instant, input: Input, store: &mut Store) -> Vec<Event> {
        let mut inputs = vec![input];
        let mut events = Vec::new();
        while let Some(input) = inputs.pop() {
            self.lease.handle(now, input);
            self.wake_at = loop {
                match self.lease.poll() {
                    Output::Event { event, .. } => events.push(event),
                    Output::Request { op, kind, .. } => {
                        let reply = store.answer(now, kind);
                        inputs.push(Input::Reply { op, reply, as_of: None });
                    }
                    Output::Wait(wake_at) => break wake_at,
                }
            };
        }
        for event in &events {
            if let Event::Acquired { token, .. } = event {
                self.token = Some(*token);
            }
        }
        events
    }
}
