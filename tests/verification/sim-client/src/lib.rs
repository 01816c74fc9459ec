//! Simulates reader-writer locks, semaphores and multi-locks on the shipped code.
//!
//! Clients call the crate `tenure` on a paused tokio clock. Their requests cross a faulty network
//! to a modelled server, through the real reader list or the real etcd or ZooKeeper dialect, and
//! their accesses to the resource are checked by a real `SharedFence`. Clocks drift, processes
//! pause, and some *old* clients know only the exclusive lock and `Fence`. A seed decides all of
//! it. Faults end before the run does, and every client must then get its lock.
//!
//! An *oracle* is a check of an invariant. IDs such as S33 and L10 refer to `docs/invariants.md`.
//!
//! The module `waiting` runs crowds of callers against the same servers, with tighter bounds.

mod adapter;
mod client;
mod etcd_client;
mod host;
mod ledger;
mod link;
mod network;
mod panics;
#[path = "../../sim/src/random.rs"]
mod random;
mod report;
mod resource;
mod run;
mod scenario;
mod servers;
mod time;
mod waiting;
mod world;

pub use report::{Report, Seen};
pub use run::{Settings, Simulation, overload_table, run};
