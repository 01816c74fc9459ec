//! An election that `etcdctl elect` observes. `tests/system/interop` checks their mutual exclusion.

use std::process::Stdio;

use tenure::{Election, Lock};
use tenure_servers::etcd;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::Command,
};

use crate::asking::*;

#[tokio::test]
async fn etcdctl_observes_leader_value() {
    let server = server();
    let election = Election::new(Lock::new(store(&server).await, "scheduler").unwrap()).unwrap();
    let mut listener = Command::from(etcd::etcdctl(server.port()));
    listener.args(["elect", "--listen", "scheduler"]).stdout(Stdio::piped()).kill_on_drop(true);
    let mut listener = listener.spawn().unwrap();
    let mut lines = BufReader::new(listener.stdout.take().unwrap()).lines();
    let mut wait_for_value = async |value: &str| {
        // etcdctl prints the key, and then its value. The first value is a placeholder.
        while lines.next_line().await.unwrap().unwrap() != value {}
    };

    let leadership = election.campaign("10.0.0.7:8080").await.unwrap();
    wait_for_value("10.0.0.7:8080").await;
    leadership.proclaim("10.0.0.7:8081");
    wait_for_value("10.0.0.7:8081").await;
    assert!(leadership.resign().await.confirmed);
    assert_eq!(keys(&server, "scheduler"), [""; 0]);
}
