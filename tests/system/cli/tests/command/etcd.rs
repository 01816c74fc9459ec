//! The command on etcd.

use nix::sys::signal::Signal;
use tenure_servers::{etcd, url};

use crate::support::{Home, exit, stdout};

/// If its entry stayed in the queue, the waiters behind it would have to wait for that entry's TTL.
#[test]
fn terminated_waiter_leaves_the_queue() {
    let server = etcd::start(&[]).unwrap();
    let home = Home::new();
    let url = url("etcd", &[server.port()]);
    let start = || home.start(["run", "--store", &url, "n", "--", "sh", "-c", "echo; sleep 1000"]);
    let mut holder = start();
    holder.line();
    let mut waiter = start();
    waiter.expect_stderr("waiting for");
    waiter.signal(Signal::SIGTERM);
    assert_eq!(waiter.code(), exit::TERMINATED);

    // Only the holder's key is left.
    let mut etcdctl = etcd::etcdctl(server.port());
    let keys = etcdctl.args(["get", "n/", "--prefix", "--keys-only"]).output().unwrap();
    assert_eq!(stdout(&keys).split_whitespace().count(), 1, "{}", stdout(&keys));
}
