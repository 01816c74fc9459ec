//! The state of the subscriptions, which waiters share with the task that makes them.

use std::{
    mem,
    ops::{Index, IndexMut},
};

use crate::wakeups::Topic;

/// The subscriptions of one connection, indexed by [`Topic`].
#[derive(Default)]
pub(crate) struct State {
    releases: Subscription,
    hand_offs: Subscription,
    /// Whether the last connection has failed, and no other is being opened.
    pub(crate) has_failed: bool,
}

#[derive(Default)]
pub(crate) struct Subscription {
    pub(crate) phase: Phase,
    /// Whether a waiter has asked for it since it was last active.
    pub(crate) is_requested: bool,
    /// Whether waiters rely on it although it is not active, and may miss a wake-up.
    has_gap: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    #[default]
    Inactive,
    Active,
    /// The server has not yet confirmed `UNSUBSCRIBE`.
    Ending,
}

impl State {
    /// Returns whether the connection is neither used nor needed.
    pub(crate) fn is_idle(&self) -> bool {
        let is_idle = |it: &Subscription| it.phase == Phase::Inactive && !it.is_requested;
        is_idle(&self.releases) && is_idle(&self.hand_offs)
    }

    /// Records that the connection has failed.
    pub(crate) fn fail(&mut self) {
        self.has_failed = true;
        for topic in Topic::ALL {
            self[topic] = Subscription { has_gap: true, ..Subscription::default() };
        }
    }
}

impl Subscription {
    /// Asks for the subscription. Returns `false` if it is already active.
    pub(crate) fn request(&mut self) -> bool {
        self.is_requested = self.phase != Phase::Active;
        self.is_requested
    }

    /// Like [`request`](Self::request), for a waiter that goes on without the subscription.
    pub(crate) fn request_after_gap(&mut self) -> bool {
        self.has_gap = self.request();
        self.has_gap
    }

    /// Records the server's confirmation, and returns whether waiters may have missed a wake-up.
    pub(crate) fn activate(&mut self) -> bool {
        self.phase = Phase::Active;
        self.is_requested = false;
        mem::take(&mut self.has_gap)
    }
}

impl Index<Topic> for State {
    type Output = Subscription;

    fn index(&self, topic: Topic) -> &Subscription {
        match topic {
            Topic::Releases => &self.releases,
            Topic::HandOffs => &self.hand_offs,
        }
    }
}

impl IndexMut<Topic> for State {
    fn index_mut(&mut self, topic: Topic) -> &mut Subscription {
        match topic {
            Topic::Releases => &mut self.releases,
            Topic::HandOffs => &mut self.hand_offs,
        }
    }
}
