/// A problem with a server's settings, or something that the server did not reveal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SettingsIssue {
    /// The server is older than MariaDB 10.3 or MySQL 5.7.
    UnsupportedVersion,
    /// The server replicates from another one.
    Replica,
    /// `read_only` or `innodb_read_only` is on.
    ReadOnly,
    /// `tenure_v1_lease` does not use InnoDB.
    LeaseTableEngine,
    /// `tenure_v1_counter` does not use InnoDB.
    CounterTableEngine,
    /// `tenure_v1_fence` does not use InnoDB.
    FenceTableEngine,
    /// `tenure_v1_leader` does not use InnoDB.
    LeaderTableEngine,
    /// Each member of a cluster has its own `GET_LOCK` locks.
    GetLockInCluster,
    /// The connection is not known to be pinned to one server session.
    GetLockBehindProxy,
    /// The server did not reveal its version, its variables or its tables' engines.
    SettingsHidden,
    /// `innodb_flush_log_at_trx_commit` is not 1.
    LogNotFlushed,
    /// The binary log is on and `sync_binlog` is not 1.
    BinaryLogNotSynced,
    /// `innodb_doublewrite` is off.
    DoublewriteOff,
    /// A proxy answers for the server.
    Proxy,
    /// The server is a member of a Galera or Group Replication cluster.
    Cluster,
    /// The user may not ask whether the server is a replica.
    ReplicaStatusHidden,
    /// The user may not see whether replicas read the binary log.
    ReplicasHidden,
    /// The server is older than MariaDB 10.11 or MySQL 8.4.
    UnmaintainedVersion,
}

macro_rules! not_innodb {
    ($table:literal) => {
        concat!(
            "the table ",
            $table,
            " does not use InnoDB, so it is neither transactional nor crash-safe: ALTER TABLE ",
            $table,
            " ENGINE = InnoDB"
        )
    };
}

impl SettingsIssue {
    /// Returns `true` if the server must be refused, and `false` for a warning.
    #[must_use]
    pub const fn is_unsafe(self) -> bool {
        match self {
            Self::UnsupportedVersion
            | Self::Replica
            | Self::ReadOnly
            | Self::LeaseTableEngine
            | Self::CounterTableEngine
            | Self::FenceTableEngine
            | Self::LeaderTableEngine
            | Self::GetLockInCluster
            | Self::GetLockBehindProxy => true,
            Self::SettingsHidden
            | Self::LogNotFlushed
            | Self::BinaryLogNotSynced
            | Self::DoublewriteOff
            | Self::Proxy
            | Self::Cluster
            | Self::ReplicaStatusHidden
            | Self::ReplicasHidden
            | Self::UnmaintainedVersion => false,
        }
    }

    /// Returns a message that names the problem and the remedy.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::UnsupportedVersion => {
                "this server is too old: MariaDB 10.3 or MySQL 5.7 or later is needed"
            }
            Self::Replica => {
                "this server is a replica, so its primary may have granted the same lock: connect \
                 to the primary only. If this server has been promoted, run RESET REPLICA ALL on \
                 it (older versions: RESET SLAVE ALL)"
            }
            Self::ReadOnly => "this server is read-only (read_only): connect to the primary",
            Self::LeaseTableEngine => not_innodb!("tenure_v1_lease"),
            Self::CounterTableEngine => not_innodb!("tenure_v1_counter"),
            Self::FenceTableEngine => not_innodb!("tenure_v1_fence"),
            Self::LeaderTableEngine => not_innodb!("tenure_v1_leader"),
            Self::GetLockInCluster => {
                "this server is a member of a cluster, and each member has its own GET_LOCK \
                 locks: use the lease table (mysql://)"
            }
            Self::GetLockBehindProxy => {
                "a proxy answers for the server and may run each statement on a different \
                 connection, which breaks GET_LOCK: connect to the server directly, or use the \
                 lease table (mysql://)"
            }
            Self::SettingsHidden => {
                "the server does not reveal its settings, so the weakest guarantees are assumed: \
                 check that it is a writable primary with InnoDB tables and \
                 innodb_flush_log_at_trx_commit = 1"
            }
            Self::LogNotFlushed => {
                "innodb_flush_log_at_trx_commit is not 1: a crash may lose the last grants and \
                 their tokens; set it to 1"
            }
            Self::BinaryLogNotSynced => {
                "sync_binlog is not 1: a crash of the host may lose the last grants and their \
                 tokens with the end of the binary log; set it to 1"
            }
            Self::DoublewriteOff => {
                "innodb_doublewrite is off: a crash of the host may corrupt Tenure's tables and \
                 make tokens go back; set it to ON"
            }
            Self::Proxy => {
                "a proxy answers for the server and may not keep Tenure's session settings; \
                 connect to the server directly"
            }
            Self::Cluster => {
                "this server is a member of a cluster, and each member expires leases by its own \
                 clock: keep the clocks in sync, and connect every client to the same member"
            }
            Self::ReplicaStatusHidden => {
                "cannot tell whether this server is a replica, so the weakest guarantee is \
                 assumed: grant REPLICA MONITOR (MySQL: REPLICATION CLIENT) to this user to have \
                 it checked"
            }
            Self::ReplicasHidden => {
                "cannot tell whether replicas read the binary log, so the weakest guarantee is \
                 assumed: grant PROCESS to this user to have it checked"
            }
            Self::UnmaintainedVersion => {
                "this version of the server is no longer maintained: use MariaDB 10.11 or MySQL \
                 8.4 or later"
            }
        }
    }
}
