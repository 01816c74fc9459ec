//! Deterministic simulation of the core's state machines.
//!
//! A seed determines the kind of store, two to five clients, their clocks, and all faults. The real
//! machines run against a modelled store in virtual time, and the invariants are checked after
//! every step. The same seed always gives the same run.
//!
//! A failure names a rule of `docs/invariants.md` (such as `S1`, `L1`, `D4` or `C1`), or `panic`.
//!
//! Each run ends with a phase without faults, in which every client must acquire the lock and
//! close. The store must then be empty.
//!
//! # Where to start
//!
//! - `scenario` derives a run's parameters from the seed, and `world` is the event loop.
//! - `network`, `faults`, `site` and `store` model the environment.
//! - `checker` checks each machine alone, and `oracles` compares all clients with the stores.
//! - `resource` checks fencing, and `election` checks leaders and observers.
//! - `drivers`, `records`, `periods`, `time_limits` and `hand_over` are smaller simulations.
//!
//! # Vocabulary
//!
//! - A *machine* is one of the core's state machines: a `Lease`, a `Quorum` or an election.
//! - A *generation* is one use of a machine, from `Acquire` to `Closed`.
//! - A *hint* is a wake-up.
//! - *True time* is the simulator's clock. Clients and stores see only their own clocks.
//! - A *site* is a single store, or one node of a quorum.
//! - An *attempt* is all requests with one nonce.
//! - A *cleanup* is a `Release` or `Disconnect` request.
//! - To *drain* a machine is to poll it until it returns `Wait`.

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "the core's enums may grow, and most checks concern one or two of their cases"
)]

mod app;
mod bounds;
mod checker;
mod client;
mod clock;
mod connections;
mod coverage;
mod drivers;
mod election;
mod event_queue;
mod faults;
mod hand_over;
mod html;
mod machine;
mod monitor;
mod network;
mod notifications;
mod oracles;
mod periods;
mod random;
mod recording;
mod records;
mod required_scenarios;
mod resource;
mod run;
mod scenario;
mod settings;
mod shrink;
mod single_lock;
mod site;
mod store;
mod summary;
mod tally;
mod time_limits;
mod trace;
mod violation;
mod world;

pub use coverage::Coverage;
pub use drivers::run_drivers;
pub use hand_over::run_hand_over;
pub use periods::run_periods;
pub use recording::replay_trace;
pub use records::{RecordCoverage, run_records};
pub use run::{Failure, Replay, replay, run, run_all, survey};
pub use scenario::Kind;
pub use settings::{Profile, Settings, Without};
pub use shrink::shrink;
pub use summary::Summary;
pub use tally::Tally;
pub use time_limits::run_time_limits;
