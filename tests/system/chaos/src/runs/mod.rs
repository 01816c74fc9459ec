//! The clients and the checker that the failover and network tests share.
//!
//! One job holds a lock throughout, and a second run waits for it. Three workers start one short
//! job after another under a second lock.

pub(crate) mod history;
pub(crate) mod job;
pub(crate) mod options;
pub(crate) mod verdict;
pub(crate) mod workers;
