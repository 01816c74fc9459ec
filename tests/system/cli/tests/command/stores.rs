//! The command on each store of the catalogue.

use std::thread;

use tenure_catalogue::{Entry, STORES};

use crate::{
    checks::{Fence, is_prepared, serves},
    support::{Home, stderr},
};

/// Clusters, queues and poolers make no difference to the command. SQL Server and Kubernetes have
/// their own tests.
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
            is_prepared(&url);
        } else {
            let ready = Home::new().output(["store", "init", &url]);
            assert!(ready.status.success(), "{url}: {}", stderr(&ready));
        }
        serves(&url, if entry.traits.fenced { Fence::Its } else { Fence::None });
    };
    let entries: Vec<_> = STORES.iter().filter(|entry| is_distinct(entry)).collect();
    for some in entries.chunks(4) {
        thread::scope(|scope| {
            for entry in some {
                let thread = thread::Builder::new().name(entry.name.to_owned());
                thread.spawn_scoped(scope, || check(entry)).unwrap();
            }
        });
    }
}
