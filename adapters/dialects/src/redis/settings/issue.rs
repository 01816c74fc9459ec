/// A setting that makes a server unsafe for locks, or that weakens its guarantees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SettingsIssue {
    /// Unsafe: the server is a Sentinel, which stores no data.
    Sentinel,
    /// Unsafe: the server is a replica outside a cluster.
    Replica,
    /// Unsafe: the server may evict any key, including the token counter.
    EvictsCounter(EvictionPolicy),
    /// Unsafe: the eviction policy is not a known one, so any key may be evicted.
    UnknownEviction,
    /// The server's policy evicts keys that have a TTL, which includes held locks. It has no memory
    /// limit, or the client [allows that](super::Settings::allowing_eviction).
    EvictsLocks(EvictionPolicy),
    /// The server does not answer `INFO`.
    InfoHidden,
    /// The server does not reveal its eviction policy.
    EvictionHidden,
    /// The append-only file is off.
    NoAppendOnlyFile,
    /// The append-only file is not synced on every write.
    DelayedSync,
    /// The server does not reveal how often it syncs the append-only file.
    SyncHidden,
    /// The server does not reveal whether it has an append-only file.
    PersistenceHidden,
    /// The server is older than Redis 6.2.
    OldVersion,
    /// The server is a node of a cluster, where a replica may take over.
    Cluster,
    /// The server has replicas, one of which may take over.
    HasReplicas,
    /// A Sentinel monitors the server, and may promote a replica.
    WatchedBySentinel,
    /// The server does not reveal whether it has replicas.
    ReplicasHidden,
    /// The server does not reveal whether a Sentinel monitors it.
    SentinelsHidden,
    /// Unsafe: the server is Garnet, which does not run scripts atomically.
    Garnet,
    /// The server is Dragonfly, which can be told not to run scripts atomically, and does not reveal
    /// whether it was.
    Dragonfly,
    /// Unsafe for acquires: the server evicts held locks when it reaches its memory limit. Renewals
    /// and releases may go on.
    EvictsAtLimit(EvictionPolicy),
}

/// Joins a warning's cause and its explanation. Firmware gets only the cause, to save flash.
macro_rules! warning {
    ($cause:expr, $explanation:literal) => {
        if cfg!(target_os = "none") { $cause } else { concat!($cause, $explanation) }
    };
}

macro_rules! failover {
    ($cause:literal) => {
        warning!(
            $cause,
            ": replication is asynchronous, so a failover may lose a held lease and grant the \
             lock to a second holder; to rule that out, use one server without replicas, \
             or several such servers as a RedLock"
        )
    };
}

impl SettingsIssue {
    /// Returns whether the server must be refused. Any other issue is a warning.
    #[must_use]
    pub const fn is_unsafe(self) -> bool {
        matches!(
            self,
            Self::Sentinel
                | Self::Replica
                | Self::EvictsCounter(_)
                | Self::UnknownEviction
                | Self::Garnet
                | Self::EvictsAtLimit(_)
        )
    }

    /// Returns whether the server is [unsafe](Self::is_unsafe) only for requests that may
    /// [start a lease](crate::redis::restart::requested_ttl).
    #[must_use]
    pub const fn refuses_only_acquires(self) -> bool {
        matches!(self, Self::EvictsAtLimit(_))
    }

    /// Returns a message that names the setting, its effect and the remedy. On a target without an
    /// operating system, a warning names only the setting.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::Sentinel => {
                "this is a Sentinel and keeps no data: connect to the primary, which SENTINEL \
                 get-master-addr-by-name shows"
            }
            Self::Replica => "this server is a replica and takes no locks: connect to its primary",
            Self::EvictsCounter(policy) | Self::EvictsLocks(policy) => policy.text,
            Self::EvictsAtLimit(_) => warning!(
                "maxmemory-policy is volatile-*, so at its memory limit the server evicts held locks",
                ": give locks a separate server, or set noeviction, with which a full cache refuses \
                 writes; to accept the risk of two holders, add allow_eviction=true"
            ),
            Self::UnknownEviction => {
                "maxmemory-policy is not a policy that Tenure knows, so the server may evict held \
                 locks and the token counter; set it to noeviction"
            }
            Self::InfoHidden => warning!(
                "INFO was refused, so this server's settings could not be checked",
                ": allow +info, and make sure that maxmemory-policy is noeviction"
            ),
            Self::EvictionHidden => warning!(
                "the server does not reveal its maxmemory-policy",
                ": make sure that eviction is off (noeviction), or it may evict held locks and the \
                 token counter"
            ),
            Self::NoAppendOnlyFile => warning!(
                "there is no append-only file",
                ": a crash loses what was granted since the last snapshot; set appendonly to yes \
                 and appendfsync to always"
            ),
            Self::DelayedSync => warning!(
                "appendfsync is not always",
                ": a crash may lose the last second's grants; set it to always"
            ),
            Self::SyncHidden => warning!(
                "CONFIG GET was refused",
                ", so it is not known how often the append-only file is synced: allow +config|get \
                 if a crash must lose no grant"
            ),
            Self::PersistenceHidden => warning!(
                "the server does not reveal whether it has an append-only file",
                ": a crash may lose grants"
            ),
            Self::OldVersion => {
                warning!("this version of Redis is no longer maintained", ": use 6.2 or later")
            }
            Self::Cluster => failover!("this server is in a cluster"),
            Self::HasReplicas => failover!("this server has replicas"),
            Self::WatchedBySentinel => failover!("a Sentinel watches this server"),
            Self::ReplicasHidden => failover!("the server does not reveal whether it has replicas"),
            Self::SentinelsHidden => warning!(
                "PUBSUB NUMSUB was refused",
                ", so it is not known whether a Sentinel watches this server: allow +pubsub|numsub"
            ),
            Self::Garnet => {
                "this server is Garnet, which does not run scripts atomically and can grant a lock \
                 twice: use Redis or Valkey"
            }
            Self::Dragonfly => warning!(
                "this server is Dragonfly, which can grant a lock twice if --default_lua_flags has \
                 disable-atomicity",
                ": make sure that it does not"
            ),
        }
    }

    pub(super) fn of_policy(name: &[u8]) -> Option<Self> {
        if name == b"noeviction" {
            return None;
        }
        let find = |policies: &[EvictionPolicy]| {
            policies.iter().copied().find(|policy| policy.name.as_bytes() == name)
        };
        let counter = find(EVICT_ANY_KEY).map(Self::EvictsCounter);
        let known = counter.or_else(|| find(EVICT_EXPIRING_KEYS).map(Self::EvictsLocks));
        Some(known.unwrap_or(Self::UnknownEviction))
    }
}

/// A known value of `maxmemory-policy` that evicts keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EvictionPolicy {
    name: &'static str,
    text: &'static str,
}

impl EvictionPolicy {
    /// Returns the policy's name, such as `allkeys-lru`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.name
    }
}

/// Lists policies with one effect. Firmware gets `$brief` in place of `$explanation`.
macro_rules! policies {
    ([$($name:literal),+], $brief:literal, $explanation:literal) => {
        &[$(EvictionPolicy {
            name: $name,
            text: if cfg!(target_os = "none") {
                concat!("maxmemory-policy is ", $name, $brief)
            } else {
                concat!("maxmemory-policy is ", $name, ": ", $explanation)
            },
        }),+]
    };
}

/// Upstash's `optimistic-volatile` evicts keys with a TTL first, and then any other.
const EVICT_ANY_KEY: &[EvictionPolicy] = policies!(
    ["allkeys-lru", "allkeys-lfu", "allkeys-lrm", "allkeys-random", "optimistic-volatile"],
    ": set it to noeviction",
    "the server may evict the token counter, and the next holder's token would go back; set it \
     to noeviction, or give locks a server of their own"
);

const EVICT_EXPIRING_KEYS: &[EvictionPolicy] = policies!(
    ["volatile-lru", "volatile-lfu", "volatile-lrm", "volatile-random", "volatile-ttl"],
    "",
    "when memory is short the server may evict a lock that is held, and give it to another; set \
     it to noeviction"
);
