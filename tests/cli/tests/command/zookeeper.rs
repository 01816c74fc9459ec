//! The command on ZooKeeper.

use tenure_servers::zookeeper;

use crate::checks::{Fence, serves};

#[test]
fn a_zookeeper() {
    let server = zookeeper::start(&[]).unwrap();
    serves(&format!("zookeeper://127.0.0.1:{}", server.port()), Fence::Its);
}
