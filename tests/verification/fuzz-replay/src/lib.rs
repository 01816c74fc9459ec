//! The fuzz targets and their checks.
//!
//! Each target takes bytes and panics if a check fails. `fuzz/` calls it with inputs from
//! libFuzzer. This crate's tests call it with the committed corpora and regression inputs.
//!
//! Labels such as S3 refer to `docs/invariants.md`.

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "the core's enums may grow, and most checks concern one or two variants"
)]

#[cfg(test)]
extern crate alloc;

mod address;
mod azure_blob;
mod config;
mod conversation;
mod detach;
// This module is private to `tenure-dialects` and self-contained, so it is included by path.
#[path = "../../../../adapters/dialects/src/json.rs"]
mod dialect_json;
mod election;
mod endpoint;
mod etcd_gateway;
mod fence;
// The machine's own tests run this model too.
#[path = "../../../../adapters/fenced/tests/model/mod.rs"]
mod fenced_model;
mod json;
pub mod lease;
mod order;
pub mod period;
pub mod quorum;
mod readers;
mod record;
mod redis_client;
mod resp;
mod role;
mod script;
mod snapshot;
mod source;
mod sql;
mod ticket;
pub mod time_limit;
mod zookeeper;

/// One fuzz target.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Target {
    /// The name of its corpus, and of its file in `fuzz/fuzz_targets`.
    pub name: &'static str,
    /// Runs the target on one input. Panics if a check fails.
    pub run: fn(&[u8]),
}

/// All fuzz targets.
pub const TARGETS: [Target; 23] = [
    Target { name: "lease", run: lease::target },
    Target { name: "quorum", run: quorum::target },
    Target { name: "election", run: election::target },
    Target { name: "fence", run: fence::target },
    Target { name: "fenced", run: |bytes| drop(fenced_model::run(bytes)) },
    Target { name: "config", run: config::target },
    Target { name: "resp", run: resp::target },
    Target { name: "redis_conversation", run: conversation::target },
    Target { name: "redis_client", run: redis_client::target },
    Target { name: "snapshot", run: snapshot::target },
    Target { name: "address", run: address::target },
    Target { name: "json", run: json::target },
    Target { name: "etcd_gateway", run: etcd_gateway::target },
    Target { name: "azure_blob", run: azure_blob::target },
    Target { name: "record", run: record::target },
    Target { name: "sql", run: sql::target },
    Target { name: "zookeeper", run: zookeeper::target },
    Target { name: "readers", run: readers::target },
    Target { name: "period", run: period::target },
    Target { name: "time_limit", run: time_limit::target },
    Target { name: "role", run: role::target },
    Target { name: "detach", run: detach::target },
    Target { name: "ticket", run: ticket::target },
];

/// Runs the target called `name` on one input.
///
/// # Panics
///
/// Panics if a check fails or the target does not exist.
pub fn run(name: &str, bytes: &[u8]) {
    let target = TARGETS.iter().find(|target| target.name == name);
    (target.expect("a target of this name").run)(bytes);
}
