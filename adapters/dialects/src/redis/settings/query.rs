/// The commands of a self-check, in the order to send them.
pub const QUERIES: &[Query] =
    &[Query::Info, Query::AppendFsync, Query::Sentinels, Query::EvictionPolicy];

/// One read-only command of the self-check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Query {
    /// `INFO`: the role, replicas, eviction policy, persistence and version.
    Info,
    /// `CONFIG GET appendfsync`.
    AppendFsync,
    /// `PUBSUB NUMSUB` for the channel that a Sentinel subscribes to on each server it monitors.
    Sentinels,
    /// `CONFIG GET maxmemory-policy`, for a server that forbids `INFO` or omits the policy there.
    EvictionPolicy,
}

impl Query {
    /// Returns the command's name and arguments.
    #[must_use]
    pub const fn args(self) -> &'static [&'static str] {
        match self {
            Self::Info => &["INFO"],
            Self::AppendFsync => &["CONFIG", "GET", "appendfsync"],
            Self::Sentinels => &["PUBSUB", "NUMSUB", "__sentinel__:hello"],
            Self::EvictionPolicy => &["CONFIG", "GET", "maxmemory-policy"],
        }
    }

    /// Returns the command as the body of a [REST](crate::redis::rest) request.
    #[must_use]
    pub const fn rest_body(self) -> &'static str {
        match self {
            Self::Info => r#"["INFO"]"#,
            Self::AppendFsync => r#"["CONFIG","GET","appendfsync"]"#,
            Self::Sentinels => r#"["PUBSUB","NUMSUB","__sentinel__:hello"]"#,
            Self::EvictionPolicy => r#"["CONFIG","GET","maxmemory-policy"]"#,
        }
    }
}
