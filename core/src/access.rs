//! Which leases a reader, a writer or a permit needs, and how it waits for them.

use crate::Waiting;

/// With more slots than this, waiting for all of them at once is expensive, so the queue's holder
/// first tries them one by one.
const FEW_SLOTS: u32 = 8;

/// The mode in which a name is acquired.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Access {
    /// An exclusive hold where readers are possible, but not expected. The waiter blocks new
    /// readers only after it has seen one, so a name without readers costs no extra writes.
    Exclusive,
    /// An exclusive hold that holds off new readers as soon as it has to wait.
    Writer,
    /// A shared hold.
    Shared,
    /// A permit of a semaphore: one of its slots, and a shared hold on the name.
    Permit {
        /// The number of slots, from 1 to [`Access::MAX_LIMIT`].
        limit: u32,
        /// Whether to omit the shared hold, so that exclusive holders are not excluded.
        slots_only: bool,
    },
}

impl Access {
    /// The highest limit of a semaphore. Each permit also holds a read lock, and a store's list of
    /// readers has room for at most this many.
    pub const MAX_LIMIT: u32 = 128;

    /// Returns the plan for a store that has this way of `waiting`, or `None` if a permit's limit
    /// is out of range. A store `needs_turnstile` if it has readers, and does not itself queue them
    /// behind a waiting writer.
    ///
    /// # Examples
    ///
    /// ```
    /// use tenure_core::{Access, Hold, Turnstile, Waiting};
    ///
    /// let plan = Access::Exclusive.plan(true, Waiting::Poll).unwrap();
    /// assert_eq!(plan.hold, Some(Hold::Exclusive { turnstile: Some(Turnstile::WhenReadersHold) }));
    /// assert_eq!(plan.slots, None);
    /// ```
    #[must_use]
    pub fn plan(self, needs_turnstile: bool, waiting: Waiting) -> Option<AccessPlan> {
        let exclusive = |when| Hold::Exclusive { turnstile: needs_turnstile.then_some(when) };
        let shared = Hold::Shared { behind_turnstile: needs_turnstile };
        let (slots, hold) = match self {
            Self::Exclusive => (None, Some(exclusive(Turnstile::WhenReadersHold))),
            Self::Writer => (None, Some(exclusive(Turnstile::AtFirstRefusal))),
            Self::Shared => (None, Some(shared)),
            Self::Permit { limit: limit @ 1..=Self::MAX_LIMIT, slots_only } => {
                (Some(SlotPlan::new(limit, waiting)), (!slots_only).then_some(shared))
            }
            Self::Permit { .. } => return None,
        };
        Some(AccessPlan { slots, hold })
    }
}

/// The leases of an [`Access`], in the order in which they are acquired. Following the plan keeps a
/// semaphore within its limit (S38), and keeps readers from starving writers (L10).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct AccessPlan {
    /// First, any one [`Role::Slot`](crate::Role::Slot).
    pub slots: Option<SlotPlan>,
    /// Then, a hold on the name itself.
    pub hold: Option<Hold>,
}

/// How the name itself is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_enums, reason = "a store grants a lease in one of these two modes")]
pub enum Hold {
    /// As the only holder.
    Exclusive {
        /// When the waiter takes the [`Role::Turnstile`](crate::Role::Turnstile), if at all. It
        /// waits for both locks at once, takes the turnstile again if it loses it, and releases it
        /// when its wait ends.
        turnstile: Option<Turnstile>,
    },
    /// As a reader.
    Shared {
        /// Whether each attempt first inspects the turnstile, and counts as busy if that is held.
        behind_turnstile: bool,
    },
}

/// When a waiting writer takes the turnstile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Turnstile {
    /// As soon as it has to wait.
    AtFirstRefusal,
    /// Once the store has shown that readers hold the lock. A failed request shows nothing.
    WhenReadersHold,
}

/// How a caller finds a free slot.
///
/// A caller that finds no free slot waits for the [`Role::Queue`](crate::Role::Queue) lock. Only
/// that lock's holder waits for all slots, so the load on the store does not grow with the number
/// of waiters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct SlotPlan {
    /// The number of slots.
    pub limit: u32,
    /// What a caller that is willing to wait does first.
    pub arrival: Arrival,
    /// Whether the holder of the queue tries the slots one by one before it waits for all. If many
    /// are free, waiting for all would take every one of them for a moment.
    pub tries_before_waiting: bool,
    /// How to wait for each slot.
    pub waiting: Waiting,
}

impl SlotPlan {
    /// Returns the first step for a caller that has waited behind others in its own process. Such a
    /// caller starts right after one of them releases a slot. It must check the
    /// [`Role::Queue`](crate::Role::Queue) lock first, or it would take that slot ahead of waiters
    /// in other processes (L13).
    #[must_use]
    pub const fn arrival_after_local_wait(&self) -> Arrival {
        Arrival::InspectQueue
    }

    fn new(limit: u32, waiting: Waiting) -> Self {
        let few = limit <= FEW_SLOTS;
        let arrival = match waiting {
            Waiting::PollAndWatch | Waiting::Queue if few => Arrival::WaitBriefly,
            Waiting::PollAndWatch => Arrival::TryEach,
            Waiting::Poll | Waiting::Queue | Waiting::Block => Arrival::InspectQueue,
        };
        // Each request that blocks in the store needs a connection of its own.
        let waiting = if waiting == Waiting::Block && !few { Waiting::Poll } else { waiting };
        Self { limit, arrival, tries_before_waiting: !few, waiting }
    }
}

/// What a caller does at a semaphore before it joins the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Arrival {
    /// It waits briefly at each slot in turn, so that a short wait does not need the queue.
    WaitBriefly,
    /// It tries each slot once, even if others are queued. A release wakes the first waiter at
    /// once, so that waiter has a fair chance at the slot.
    TryEach,
    /// It tries each slot once, but only if nobody holds the queue's lock. Otherwise it could take
    /// a free slot before the first waiter does.
    InspectQueue,
}
