//! The command on etcd.

use nix::sys::signal::Signal;
use tenure_servers::{etcd, url};

use crate::support::{Home, stdout};

/// Those behind would wait for its place to end with its term.
#[test]
fn who_waits_no_more_is_out_of_the_queue() {
    let server = etcd::start(&[]).unwrap();
    let (home, url) = (Home::new(), url("etcd", &[server.port()]));
    let start = || home.start(["run", "--store", &url, "n", "--", "sh", "-c", "echo; sleep 1000"]);
    let mut holder = start();
    holder.line();
    let mut waiter = start();
    waiter.tells("waiting for");
    waiter.signal(Signal::SIGTERM);
    assert_eq!(waiter.code(), 143);
    let mut places = etcd::etcdctl(server.port());
    let places = places.args(["get", "n/", "--prefix", "--keys-only"]).output().unwrap();
    assert_eq!(stdout(&places).split_whitespace().count(), 1, "{}", stdout(&places));
}
