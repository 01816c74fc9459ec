//! The admin requests on a quorum.

use std::time::UNIX_EPOCH;

use tenure::Lock;
use tenure_core::Nonce;
use tenure_store::{Admin as _, ErrorKind, HolderInfo, LockName};

use crate::{servers::*, support::listed};

#[tokio::test]
async fn a_listing_has_each_lock_of_a_majority_once() {
    let mut servers = Servers::start(3);
    let store = servers.store().await;
    let value = format!("{}:-", Nonce::from_bytes([1; 16]));
    // Put each lock on a range of the three servers.
    for (lock, nodes) in [("all", 0..3), ("first", 0..2), ("last", 1..3), ("minority", 1..2)] {
        for server in &servers[nodes] {
            server.raw::<()>(&["SET", lock, &value, "PX", "900000"]).await;
        }
    }
    assert_eq!(listed(&store, "").await, ["all", "first", "last"]);

    // With one server down, the locks on both of the others are still listed.
    servers[0].kill();
    assert_eq!(listed(&store, "a").await, ["all"]);
    assert_eq!(listed(&store, "l").await, ["last"]);
}

#[tokio::test]
async fn a_record_names_the_holder_and_its_token_until_the_release() {
    let servers = Servers::start(3);
    let store = servers.store().await;
    let name = LockName::new("nightly").unwrap();
    let lock: Lock = lock(store.clone()).build().unwrap();
    let guard = lock.acquire().await.unwrap();
    eventually("locked", async || servers.locked().await == 3).await;
    let value: String = servers[0].raw(&["GET", "nightly"]).await;
    // The lock's value starts with the nonce, as 32 hex digits.
    let nonce = Nonce::from_hex(&value.as_bytes()[..32]).unwrap();

    let info = HolderInfo::new("web-1".into(), 7, None, UNIX_EPOCH);
    store.record_holder(&name, nonce, guard.token(), &info).await.unwrap();
    let grant = store.status(&name).await.unwrap().grants.remove(0);
    assert_eq!((grant.token, grant.info), (Some(guard.token()), Some(info)));

    // A quorum does not support breaking a lock.
    let refused = store.break_lock(&name, guard.token()).await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Unsupported);
    drop(guard);
    servers.until_no_keys_are_left().await;
}
