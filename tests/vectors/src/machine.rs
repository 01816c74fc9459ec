//! A common interface to the core's state machines, so that one replay drives them all.

use serde::{Serialize, de::DeserializeOwned};
use tenure_core::{
    Held, Input, Instant, Lease, LeaseConfig, Output, Quorum, QuorumInput, QuorumOutput,
};

/// The machine that a trace was recorded from. It is the second byte of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// A [`Lease`], stored as 0.
    Lease,
    /// A [`Quorum`] of three nodes, stored as 1.
    Quorum3,
    /// A [`Quorum`] of five nodes, stored as 2.
    Quorum5,
}

impl Kind {
    /// Returns the kind that `byte` encodes.
    #[must_use]
    pub const fn of(byte: u8) -> Option<Self> {
        match byte {
            0 => Some(Self::Lease),
            1 => Some(Self::Quorum3),
            2 => Some(Self::Quorum5),
            _ => None,
        }
    }

    /// Returns the byte that encodes this kind.
    #[must_use]
    pub const fn byte(self) -> u8 {
        match self {
            Self::Lease => 0,
            Self::Quorum3 => 1,
            Self::Quorum5 => 2,
        }
    }
}

/// The methods that [`Lease`] and [`Quorum`] have in common.
pub trait Machine {
    /// The argument of `handle`.
    type Input: Copy + core::fmt::Debug + Serialize + DeserializeOwned;

    /// The result of `poll`.
    type Output: Copy + core::fmt::Debug + Serialize;

    /// Creates a machine that holds no lease.
    fn new(config: LeaseConfig, instance: u32) -> Self;

    /// See [`Lease::handle`].
    fn handle(&mut self, now: Instant, input: Self::Input);

    /// See [`Lease::poll`].
    fn poll(&mut self) -> Self::Output;

    /// See [`Lease::held`].
    fn held(&self, now: Instant) -> Option<Held>;
}

impl Machine for Lease {
    type Input = Input;
    type Output = Output;

    fn new(config: LeaseConfig, instance: u32) -> Self {
        Self::new(config, instance)
    }

    fn handle(&mut self, now: Instant, input: Input) {
        self.handle(now, input);
    }

    fn poll(&mut self) -> Output {
        self.poll()
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.held(now)
    }
}

impl<const N: usize> Machine for Quorum<N> {
    type Input = QuorumInput;
    type Output = QuorumOutput;

    fn new(config: LeaseConfig, instance: u32) -> Self {
        Self::new(config, instance)
    }

    fn handle(&mut self, now: Instant, input: QuorumInput) {
        self.handle(now, input);
    }

    fn poll(&mut self) -> QuorumOutput {
        self.poll()
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.held(now)
    }
}
