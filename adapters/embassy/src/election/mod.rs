//! Leader election: a lock whose holder publishes a value.

mod leader;
mod machine;

use core::{array, cell::RefCell, fmt};

use tenure_core::{ConfigError, LeaseConfigBuilder, Wait};

pub use self::leader::Leader;
use self::{leader::Value, machine::ElectionMachine};
use crate::{
    Denied, Error, Guard, Lock, Runner,
    link::LinkState,
    lock::{acquire, refuse},
    machine::configure,
    slot::Slot,
};

/// The state of `N` elections that share one connection, like [`Leases`](crate::Leases) for locks.
///
/// `V` is the capacity for a value in bytes, at most 384. Each election has room for two values:
/// its own and the leader's.
pub struct Elections<'a, const N: usize, const V: usize> {
    slots: [Slot<'a, ElectionMachine<V>>; N],
    link: RefCell<LinkState>,
}

impl<'a, const N: usize, const V: usize> Elections<'a, N, V> {
    /// Creates one election for each name, as [`Leases::new`](crate::Leases::new) does. A name and
    /// the prefix may have 192 bytes together.
    ///
    /// # Errors
    ///
    /// [`ConfigError`] if [`LeaseConfigBuilder::build`] rejects the configuration.
    pub fn new(config: LeaseConfigBuilder, names: [&'a str; N]) -> Result<Self, ConfigError> {
        // A reply must fit in the connection's buffer, with up to 92 bytes before the value.
        const { assert!(V <= 384, "an election's value can have at most 384 bytes") };
        let config = configure(config)?;
        let slot = |index| Slot::new(names[index], ElectionMachine::new(config, index as u32 + 1));
        Ok(Self { slots: array::from_fn(slot), link: LinkState::new(&config) })
    }

    /// Returns both roles in each election, in the order of the names, and their runner. They make
    /// progress only while the runner is being polled.
    pub fn split(&mut self) -> ([(Candidate<'_, V>, Observer<'_, V>); N], Runner<'_, N>) {
        let slots = self.slots.each_ref();
        let roles = slots.map(|slot| (Candidate { slot }, Observer { slot }));
        (roles, Runner::new(slots.map(|slot| slot as &Slot<'_>), &self.link))
    }
}

/// Campaigns in an election.
pub struct Candidate<'a, const V: usize> {
    slot: &'a Slot<'a, ElectionMachine<V>>,
}

impl<'a, const V: usize> Candidate<'a, V> {
    /// Waits until this device is elected, like [`Lock::acquire`]. The runner then publishes
    /// `value`, which observers see for as long as the guard's lease lasts. Release the guard to
    /// resign.
    ///
    /// # Errors
    ///
    /// [`Denied`] as for [`Lock::acquire`], or if `value` is longer than `V`.
    pub async fn campaign(&mut self, entropy: [u8; 16], value: &[u8]) -> Result<Guard<'_>, Denied> {
        let value = Value::new(value).map_err(|error| refuse(self.slot, error))?;
        self.slot.change().machine.set_value(Some(value));
        acquire(self.slot, entropy, Wait::Forever).await
    }

    /// See [`Lock::last_error`].
    #[must_use]
    pub fn last_error(&self) -> Option<Error> {
        self.slot.state().last_error
    }

    /// Returns an ordinary lock of this name, which publishes nothing. This lets locks and
    /// elections share a connection.
    #[must_use]
    pub fn into_lock(self) -> Lock<'a> {
        self.slot.change().machine.set_value(None);
        Lock::new(self.slot)
    }
}

/// Reads the leader of an election, whether or not this device campaigns in it.
pub struct Observer<'a, const V: usize> {
    slot: &'a Slot<'a, ElectionMachine<V>>,
}

impl<const V: usize> Observer<'_, V> {
    /// Reads the current leader from the server once. Returns `None` if there is none, or if it has
    /// not published its value yet. This method is cancel-safe.
    ///
    /// # Errors
    ///
    /// [`Error`] if the request fails, or the leader's value is longer than `V`. It is not retried.
    pub async fn leader(&mut self) -> Result<Option<Leader<V>>, Error> {
        self.slot.change().machine.start_read();
        let slot: &Slot<'_> = self.slot;
        slot.until(|_| self.slot.state().machine.read_result()).await
    }
}

impl<const N: usize, const V: usize> fmt::Debug for Elections<'_, N, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.slots.iter().map(|slot| slot.name)).finish()
    }
}

impl<const V: usize> fmt::Debug for Candidate<'_, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Candidate").field(&self.slot.name).finish()
    }
}

impl<const V: usize> fmt::Debug for Observer<'_, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Observer").field(&self.slot.name).finish()
    }
}
