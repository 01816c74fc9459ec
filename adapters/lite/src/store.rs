#![expect(unnameable_types, reason = "`Store` is sealed")]

use alloc::string::String;
use core::{task::Context, time::Duration};

use tenure_core::{Event, Held, Instant, Lease, LeaseConfig, Refusal, Reply, Wait};

use crate::{error::Error, host::Host};

/// [`Redis`](crate::Redis) or an [`Endpoint`](crate::Endpoint). Other types cannot implement it.
pub trait Store: Machine {}

/// A lease's state machine, together with its I/O.
pub trait Machine {
    /// Starts an acquire. The previous one has ended with [`Event::Closed`] or a `reset`.
    fn acquire(
        &mut self,
        host: &impl Host,
        config: LeaseConfig,
        name: &str,
        wait: Wait,
    ) -> Result<(), Error>;

    /// Starts to release the lease, or to withdraw the acquire.
    fn release(&mut self, now: Instant);

    /// Returns the lease's state, if it is held at `now`.
    fn held(&self, now: Instant) -> Option<Held>;

    /// Returns the lease's proof, if the store is a lock endpoint.
    fn proof(&self) -> Option<String>;

    /// Returns whether a reply after the release showed that the lease had been lost.
    fn found_gone(&self) -> bool;

    /// Returns whether a renewal is in flight.
    fn is_renewing(&self) -> bool;

    /// Returns the cause of the last step's refusal, if the store has reservations.
    fn take_refusal(&mut self) -> Option<Refusal> {
        None
    }

    /// Returns the lease, to adjust its wait. Only a store with reservations needs that.
    fn lease(&mut self) -> Option<&mut Lease> {
        None
    }

    /// Handles one output of the state machine, or one result of the I/O.
    fn step(&mut self, host: &impl Host, cx: &mut Context<'_>) -> Step;

    /// Drops the connection and the requests in flight, but remembers what is left to release.
    fn disconnect(&mut self, now: Instant);

    /// Like `disconnect`, but also forgets what is left to release.
    fn reset(&mut self);
}

/// The result of [`Machine::step`].
#[derive(Debug)]
pub enum Step {
    /// Something was handled, and another step can follow at once.
    Continue,
    /// A backend gave this reply, after `round_trip`.
    Replied {
        reply: Reply,
        round_trip: Duration,
    },
    /// A request or a connection failed with this message.
    Failed(String),
    Event(Event),
    /// All I/O is pending, and nothing else happens before this instant.
    Wait(Option<Instant>),
}
