use core::{array, fmt};

use tenure_core::{Assurance, ConfigError, LeaseConfigBuilder, Waiting};

use crate::{Lock, Runner, slot::Slot};

/// The state of `N` locks that share one connection. It must outlive them, so it is usually stored
/// in a static.
pub struct Leases<'a, const N: usize> {
    slots: [Slot<'a>; N],
}

impl<'a, const N: usize> Leases<'a, N> {
    /// Creates one lock for each name (its key in Redis), all with the same configuration. The
    /// configuration's waiting mode and assurance are overridden: waiters poll, and leases have a
    /// TTL. Renewals and releases are retried after a refusal.
    ///
    /// # Errors
    ///
    /// [`ConfigError`] if [`LeaseConfigBuilder::build`] rejects the configuration.
    pub fn new(config: LeaseConfigBuilder, names: [&'a str; N]) -> Result<Self, ConfigError> {
        let config = config.waiting(Waiting::Poll).assurance(Assurance::Term);
        let config = config.retry_refusals(true).build()?;
        let mut instance = 0;
        let slots = names.map(|name| {
            instance += 1;
            Slot::new(name, config, instance)
        });
        Ok(Self { slots })
    }

    /// Returns the locks, in the order of their names, and their runner. The locks make progress
    /// only while [`Runner::run`] is being polled.
    pub fn split(&mut self) -> ([Lock<'_>; N], Runner<'_, N>) {
        let slots = &self.slots;
        (array::from_fn(|index| Lock::new(&slots[index])), Runner::new(slots))
    }
}

impl<const N: usize> fmt::Debug for Leases<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.slots.iter().map(|slot| slot.name)).finish()
    }
}
