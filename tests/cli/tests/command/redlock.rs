//! The command on a majority of Redis servers.

use tenure_servers::{Server, redis};

use crate::checks::{Fence, serves};

#[test]
fn redis_servers_by_majority() {
    let servers: Vec<Server> = (0..3).map(|_| redis::start(&[]).unwrap()).collect();
    let hosts: Vec<_> =
        servers.iter().map(|server| format!("127.0.0.1:{}", server.port())).collect();
    serves(&format!("redlock://{}", hosts.join(",")), Fence::None);
}
