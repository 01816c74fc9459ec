//! What the fuzz targets run, and how it is judged.
//!
//! Each target is a function of bytes that panics if anything is not as it must be. `fuzz/` hands it
//! bytes from libFuzzer; this crate's tests hand it the committed corpora and every input that once
//! found a fault.

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "the core's enums may grow, and most judgements are about one or two of their cases"
)]

#[cfg(test)]
extern crate alloc;

mod address;
mod azure_blob;
mod config;
mod conversation;
mod detach;
// The dialects keep it private, and it depends on nothing.
#[path = "../../../adapters/dialects/src/json.rs"]
mod dialect_json;
mod election;
mod etcd_gateway;
mod fence;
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
    /// Runs it. Panics at a fault.
    pub run: fn(&[u8]),
}

/// All of them.
pub const TARGETS: [Target; 22] = [
    Target { name: "lease", run: lease::target },
    Target { name: "quorum", run: quorum::target },
    Target { name: "election", run: election::target },
    Target { name: "fence", run: fence::target },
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

/// Runs the target of this name.
///
/// # Panics
///
/// At a fault, and if there is no such target.
pub fn run(name: &str, bytes: &[u8]) {
    let target = TARGETS.iter().find(|target| target.name == name);
    (target.expect("a target of this name").run)(bytes);
}
