use core::{array, cell::RefCell, fmt};

use tenure_core::{ConfigError, Lease, LeaseConfigBuilder};

use crate::{Lock, Runner, link::LinkState, machine::configure, slot::Slot};

/// The state of `N` locks that share one connection. It must outlive them, so it is usually stored
/// in a static.
pub struct Leases<'a, const N: usize> {
    slots: [Slot<'a, Lease>; N],
    link: RefCell<LinkState>,
}

impl<'a, const N: usize> Leases<'a, N> {
    /// Creates one lock for each name, all with the same configuration. The
    /// configuration's waiting mode and assurance are overridden: waiters poll, and leases have a
    /// TTL. Renewals and releases are retried after a refusal.
    ///
    /// # Errors
    ///
    /// [`ConfigError`] if [`LeaseConfigBuilder::build`] rejects the configuration.
    pub fn new(config: LeaseConfigBuilder, names: [&'a str; N]) -> Result<Self, ConfigError> {
        let config = configure(config)?;
        let slot = |index| Slot::new(names[index], Lease::new(config, index as u32 + 1));
        Ok(Self { slots: array::from_fn(slot), link: LinkState::new(&config) })
    }

    /// Returns the locks, in the order of their names, and their runner. The locks make progress
    /// only while the runner is being polled.
    pub fn split(&mut self) -> ([Lock<'_>; N], Runner<'_, N>) {
        let slots = array::from_fn(|index| &self.slots[index] as &Slot<'_>);
        (slots.map(Lock::new), Runner::new(slots, &self.link))
    }
}

impl<const N: usize> fmt::Debug for Leases<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.slots.iter().map(|slot| slot.name)).finish()
    }
}
