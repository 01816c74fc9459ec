//! RedLock: requests to one node of a quorum of up to nine independent servers.
//!
//! # Storage layout
//!
//! | Key | Value |
//! | --- | --- |
//! | the lock's name | `nonce:-` (32 hexadecimal digits), with a TTL |
//! | [`NODE`] | a hash without a TTL: the node's ID, the quorum's ID and size, and the counters |
//!
//! A counter stores the highest token seen. There is one for each hash slot of lock names. With one
//! for each lock, the hash would grow without bound. With a single counter, unrelated locks would
//! compete for the next token, and their acquires would need extra round trips.
//!
//! The counters and the node's ID share one key, so a server that loses its data loses both. Every
//! vote checks the ID, and a server with a missing or different ID refuses with `TENURENODE`.
//!
//! # Forming a quorum
//!
//! 1. Mark every server with an ID ([`form`]). None votes yet.
//! 2. Once all are marked, give each its vote ([`enable_voting`]). The quorum's ID is derived from
//!    theirs.
//!
//! Any client can therefore complete a partly formed quorum, and an empty server next to a voting
//! one must have lost its data. To readmit that server, mark it again, wait until every attempt
//! that it voted in has expired, and enable its vote with counters above those of the others.

mod ask;
mod membership;

pub use ask::start;
pub use membership::{
    Change, Counting, Member, Membership, NODE, NodeReport, census, enable_voting, form, quorum_of,
    remove_node,
};
