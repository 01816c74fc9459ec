//! One election with `etcdctl elect`. That the two exclude each other is shown in `tests/system/interop`.

use std::process::Stdio;

use tenure::{Election, Lock};
use tenure_servers::etcd;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::Command,
};

use crate::asking::*;

#[tokio::test]
async fn who_leads_is_seen_by_etcdctl() {
    let server = server();
    let election = Election::new(Lock::new(store(&server).await, "scheduler").unwrap()).unwrap();
    let mut listener = Command::from(etcd::etcdctl(server.port()));
    listener.args(["elect", "--listen", "scheduler"]).stdout(Stdio::piped()).kill_on_drop(true);
    let mut listener = listener.spawn().unwrap();
    let mut lines = BufReader::new(listener.stdout.take().unwrap()).lines();
    let mut sees = async |value: &str| {
        // Each line with a key is followed by one with the value; first it is a mark.
        while lines.next_line().await.unwrap().unwrap() != value {}
    };
    let leadership = election.campaign("10.0.0.7:8080").await.unwrap();
    sees("10.0.0.7:8080").await;
    leadership.proclaim("10.0.0.7:8081");
    sees("10.0.0.7:8081").await;
    assert!(leadership.resign().await.confirmed);
    assert_eq!(keys(&server, "scheduler"), [""; 0]);
}
