//! The leader's value on a quorum.

use tenure::Election;
use tenure_dialects::redis::leader::key_prefix;

use crate::servers::Servers;

#[tokio::test]
async fn reader_restores_lost_value_on_majority() {
    let servers = Servers::start(5);
    let election = Election::new(servers.lock().await).unwrap();
    let leadership = election.campaign("here").await.unwrap();
    election.observe().changed().await.unwrap();

    // Delete the value on two servers and freeze a third, so that at most two that answer have it.
    let key = [key_prefix(b"nightly").as_bytes(), b"nightly"].concat();
    let key = String::from_utf8(key).unwrap();
    for server in &servers[..2] {
        server.raw::<usize>(&["DEL", &key]).await;
    }
    servers[4].freeze();

    // A read finds the value, and writes it back to a majority.
    let seen = election.leader().await.unwrap().unwrap();
    assert_eq!((seen.token, &*seen.value), (leadership.token(), &b"here"[..]));
    let mut copies = 0;
    for server in &servers[..4] {
        copies += server.raw::<usize>(&["EXISTS", &key]).await;
    }
    assert!(copies >= 3, "{copies}");
    servers[4].thaw();

    assert!(leadership.resign().await.confirmed);
    assert_eq!(election.leader().await.unwrap(), None);
}
