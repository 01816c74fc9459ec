//! The ways in which the network fails.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    LostRequests,
    LostReplies,
    Partition,
    /// A NAT forgets the open connections, and drops their packets forever. New ones work.
    Forgotten,
    Delay,
    /// The first name server is silent, so each look-up takes the resolver's timeout of 5 s.
    SlowNameServer,
}

impl Fault {
    pub(super) const ALL: [Self; 6] = [
        Self::LostRequests,
        Self::LostReplies,
        Self::Partition,
        Self::Forgotten,
        Self::Delay,
        Self::SlowNameServer,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::LostRequests => "lost-requests",
            Self::LostReplies => "lost-replies",
            Self::Partition => "partition",
            Self::Forgotten => "forgotten",
            Self::Delay => "delay",
            Self::SlowNameServer => "slow-name-server",
        }
    }

    /// Returns whether open connections lose packets.
    pub(super) fn drops_packets(self) -> bool {
        !matches!(self, Self::Delay | Self::SlowNameServer)
    }
}
