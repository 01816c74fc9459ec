//! The command on each store of the catalogue.

use std::thread;

use tenure_catalogue::{Entry, STORES};

use crate::{
    checks::{Fence, check_commands, check_init},
    support::{Home, stderr},
};

/// Returns whether this file tests the store. Clusters, queues and poolers make no difference to
/// the command. SQL Server and Kubernetes have their own tests.
fn is_distinct(entry: &Entry) -> bool {
    !["cluster", "queue", "pgbouncer", "sqlserver", "kubernetes"]
        .iter()
        .any(|word| entry.name.contains(word))
}

#[test]
fn every_store_is_initialised_and_serves() {
    let check = |entry: &'static Entry| {
        let deployment = entry.start().unwrap();
        let url = deployment.url();
        if entry.needs_init {
            check_init(&url);
        } else {
            let ready = Home::new().output(["store", "init", &url]);
            assert!(ready.status.success(), "{url}: {}", stderr(&ready));
        }
        let fence = if entry.traits.fenced { Fence::Supported } else { Fence::Unsupported };
        check_commands(&url, fence);
    };
    let entries: Vec<_> = STORES.iter().filter(|entry| is_distinct(entry)).collect();
    // Check four stores at a time.
    for batch in entries.chunks(4) {
        thread::scope(|scope| {
            for entry in batch {
                let thread = thread::Builder::new().name(entry.name.to_owned());
                thread.spawn_scoped(scope, || check(entry)).unwrap();
            }
        });
    }
}
