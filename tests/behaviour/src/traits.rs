use std::time::Duration;

use tenure::{Failover, Fairness, Fencing, Tenancy};

/// What is expected of a store. It selects the cases.
///
/// Build it with `..Traits::BASIC`, because later releases may add fields.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "built with struct update syntax")]
pub struct Traits {
    /// What the store's [`Guarantees`](tenure::Guarantees) must say about tokens.
    pub fencing: Fencing,
    /// What they must say about how a lease ends.
    pub tenancy: Tenancy,
    /// What they must say about a failover.
    pub failover: Failover,
    /// What they must say about the order of waiters.
    pub fairness: Fairness,
    /// A TTL that the store grants exactly. Cases wait for it to expire, so it should be short, but
    /// long enough to renew on a busy machine.
    pub term: Duration,
    /// The fewest round trips to acquire a free lock, and to release it. Checked if `proxied`.
    pub round_trips: Option<[usize; 2]>,
    /// The store has [`fences`](tenure::Store::fences).
    pub fenced: bool,
    /// The store has [`leaders`](tenure::Store::leaders).
    pub elections: bool,
    /// The store has a [`pruner`](tenure::Store::pruner).
    pub prunes: bool,
    /// The store has a [`shared`](tenure::Store::shared) mode.
    pub readers: bool,
    /// The store's fences have [`install_read`](tenure::Fences::install_read).
    pub read_fences: bool,
    /// The store keeps what a holder says about itself.
    pub holder_info: bool,
    /// The store can list its locks.
    pub list: bool,
    /// The store can break a lock.
    pub break_lock: bool,
    /// The servers can take a thousand locks, and hundreds of waiters. Emulators cannot.
    pub crowded: bool,
    /// The store answers [`execute`](tenure::Store::execute) itself, and is not a quorum of nodes.
    pub whole: bool,
    /// A second process can connect to the store.
    pub shared: bool,
    /// `tenure::connect` opens the store's address.
    pub registered: bool,
    /// Clients can reach the servers through a TCP proxy.
    pub proxied: bool,
    /// The rig can kill, restart and suspend the servers.
    pub served: bool,
    /// A lease survives a restart of the servers.
    pub outlives_restart: bool,
}

impl Traits {
    /// A store in one process that grants leases with a TTL, and has no optional features.
    pub const BASIC: Self = Self {
        fencing: Fencing::LostWithData,
        tenancy: Tenancy::Term,
        failover: Failover::Impossible,
        fairness: Fairness::None,
        term: Duration::from_secs(2),
        round_trips: None,
        fenced: false,
        elections: false,
        prunes: false,
        readers: false,
        read_fences: false,
        holder_info: false,
        list: false,
        break_lock: false,
        crowded: false,
        whole: true,
        shared: false,
        registered: false,
        proxied: false,
        served: false,
        outlives_restart: false,
    };
}
