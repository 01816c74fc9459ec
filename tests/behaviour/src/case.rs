//! A test case, and the features that it needs from a store.

use std::pin::Pin;

use anyhow::Result;
use tenure::Tenancy;

use crate::{fixture::Fixture, subject::Subject};

/// One test of a store's behaviour.
#[derive(Clone, Copy)]
pub(crate) struct Case {
    pub(crate) name: &'static str,
    pub(crate) needs: &'static [Need],
    pub(crate) run: for<'a> fn(&'a mut Fixture) -> Running<'a>,
}

pub(crate) type Running<'a> = Pin<Box<dyn Future<Output = Result<()>> + 'a>>;

/// What a case needs from a store. The case runs only on stores that meet all its needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    /// Leases with a TTL.
    Term,
    /// Session locks.
    Session,
    /// A store that executes requests itself, and is not a quorum of nodes.
    Whole,
    /// A second process.
    Process,
    /// A proxy in front of the servers.
    Proxy,
    /// A declared number of round trips.
    RoundTrips,
    /// Servers that the case may kill or suspend.
    OwnServers,
    /// Fences kept in the store.
    Fence,
    /// A store without fences.
    NoFence,
    /// A shared mode.
    Readers,
    /// A store without a shared mode.
    NoReaders,
    /// Fences for readers.
    ReadFence,
    /// A record of who holds a lock.
    HolderInfo,
    /// A listing of the held locks.
    List,
    /// Breaking a lock.
    Break,
    /// Tickets.
    Tickets,
    /// Storage for a leader's value.
    Elections,
    /// Servers that can take many locks and waiters.
    Crowd,
    /// A pruner.
    Prune,
    /// An address that `tenure::connect` opens.
    Registered,
    /// A store that no other case uses, if the subject starts its own.
    OwnRig,
}

impl Need {
    pub(crate) fn is_met_by(self, Subject { traits, tickets, .. }: &Subject) -> bool {
        match self {
            Self::Term => traits.tenancy == Tenancy::Term,
            Self::Session => traits.tenancy == Tenancy::Session,
            Self::Whole => traits.whole,
            Self::Process => traits.shared,
            Self::Proxy => traits.proxied,
            Self::RoundTrips => traits.proxied && traits.round_trips.is_some(),
            Self::OwnServers => traits.served,
            Self::Fence => traits.fenced,
            Self::NoFence => !traits.fenced,
            Self::Readers => traits.readers,
            Self::NoReaders => !traits.readers,
            Self::ReadFence => traits.read_fences,
            Self::HolderInfo => traits.holder_info,
            Self::List => traits.list,
            Self::Break => traits.break_lock,
            Self::Tickets => *tickets,
            Self::Elections => traits.elections,
            Self::Crowd => traits.crowded,
            Self::Prune => traits.prunes,
            Self::Registered => traits.registered,
            Self::OwnRig => true,
        }
    }
}

/// Lists the functions of a module as cases: `cases![acquire, #[needs(Proxy)] lose]`.
macro_rules! cases {
    ($($(#[needs($($need:ident),*)])? $name:ident),* $(,)?) => {
        pub(super) const CASES: &[$crate::case::Case] = &[$(
            $crate::case::Case {
                name: stringify!($name),
                needs: &[$($($crate::case::Need::$need),*)?],
                run: |fixture| Box::pin($name(fixture)),
            }
        ),*];
    };
}
pub(crate) use cases;
