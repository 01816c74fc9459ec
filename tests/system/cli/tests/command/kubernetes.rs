//! Tests the command on Kubernetes, where it competes for a Lease with client-go's leader election.
//! "The scheduler" is the candidate that uses client-go.

use std::{
    thread::sleep,
    time::{Duration, Instant},
};

use tenure_servers::kubernetes::{self, Scheduler};

use crate::{
    checks::{Fence, check_commands},
    support::{Home, exit, stdout},
};

const LEASE: &str = "shared";

/// The TTL of both candidates, in seconds.
const TTL: u64 = 15;

#[expect(clippy::disallowed_methods, reason = "it bounds a test, not a lease")]
fn wait_until_leader(scheduler: &Scheduler) {
    let start = Instant::now();
    while !scheduler.has_led() {
        assert!(start.elapsed().as_secs() < 180, "the scheduler never became the leader");
        sleep(Duration::from_millis(100));
    }
}

#[test]
fn elect_and_the_scheduler_never_lead_at_once_and_follow_each_other() {
    let [_etcd, api] = kubernetes::start().unwrap();
    let home = Home::new();
    let url = kubernetes::url(api.port(), home.folder.path());
    check_commands(&url, Fence::Supported);
    let ttl = format!("{TTL}s");
    let leading = home.folder.path().join("leading");
    let elect = || {
        let work =
            ["sh", "-c", "touch $0; echo $TENURE_TOKEN; sleep 1000", leading.to_str().unwrap()];
        home.start([&["elect", "--store", &url, "--ttl", &ttl, LEASE, "--"], &work[..]].concat())
    };
    // No event shows that a candidate has not become the leader, so the test has to wait.
    let outlast_the_ttl = || sleep(Duration::from_secs(2 * TTL));

    // `tenure elect` leads first, and the scheduler leads only after it has ended.
    let mut first = elect();
    assert_eq!(first.line(), "1");
    let mut scheduler = Scheduler::start(api.port(), LEASE, TTL).unwrap();
    outlast_the_ttl();
    assert!(!scheduler.has_led(), "the scheduler took the Lease from a live holder");
    drop(first);
    wait_until_leader(&scheduler);

    // A new `tenure elect` leads only after the scheduler has ended. Its grant is the third.
    std::fs::remove_file(&leading).unwrap();
    let mut second = elect();
    outlast_the_ttl();
    assert!(!leading.exists(), "tenure took the Lease from a live scheduler");
    let status = home.output(["status", "--store", &url, LEASE]);
    assert_eq!(status.status.code(), Some(exit::BUSY), "{}", stdout(&status));
    scheduler.0.kill();
    assert_eq!(second.line(), "3");
}
