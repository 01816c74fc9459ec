//! Tests of fences, both on their own and inside the items that `change` writes.

use tenure_cosmos::serde_json::{Map, Value};
use tenure_store::{FenceError, Store as _};

use crate::{asking::*, service::TestCollection};

fn assert_stale(outcome: Result<(), FenceError>, offered: u64, highest: u64) {
    let Err(FenceError::Stale(stale)) = outcome else { panic!("{outcome:?}") };
    assert_eq!((stale.offered, stale.highest), (token(offered), token(highest)));
}

#[tokio::test]
async fn a_fence_is_independent_of_the_lock_with_its_name() {
    for collection in TestCollection::in_each().await {
        let store = collection.store().await;
        let lock = name("orders");
        assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
        let fences = store.fences().unwrap();
        fences.install(b"orders", token(34)).await.unwrap();
        assert_stale(fences.admit(b"orders", token(33)).await, 33, 34);
        assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), tenure_core::Reply::Released);
        assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));
    }
}

#[tokio::test]
async fn an_item_rejects_a_change_with_a_stale_token() {
    let collection = TestCollection::in_cosmos().await;
    let store = collection.store().await;
    let pay = async |number, sum: u64| {
        let set_sum = |order: &mut Map<String, Value>| {
            order.insert("sum".into(), sum.into());
        };
        store.change("order-7", token(number), set_sum).await
    };

    // Token 33 writes twice, and is rejected once token 34 has touched the item.
    pay(33, 1).await.unwrap();
    pay(33, 2).await.unwrap();
    store.change("order-7", token(34), |_| {}).await.unwrap();
    assert_stale(pay(33, 3).await, 33, 34);

    // The item has the last accepted sum, and a `ttl` of -1 (never expires) until one is set.
    let mut seen = None;
    let read_and_set_ttl = |order: &mut Map<String, Value>| {
        seen = Some((order["sum"].clone(), order["ttl"].clone()));
        order.insert("ttl".into(), 60.into());
    };
    store.change("order-7", token(34), read_and_set_ttl).await.unwrap();
    assert_eq!(seen, Some((2.into(), (-1).into())), "the container's default TTL does not apply");
    store.change("order-7", token(34), |order| assert_eq!(order["ttl"], 60)).await.unwrap();
}

/// Each task reads, increments and writes, and no update is lost.
#[tokio::test]
async fn concurrent_changes_are_serialised() {
    let collection = TestCollection::in_cosmos().await;
    let store = collection.store().await;
    let mut changing = tokio::task::JoinSet::new();
    for _ in 0..20 {
        let store = store.clone();
        changing.spawn(async move {
            let add = |item: &mut Map<String, Value>| {
                let sum = item.get("sum").and_then(Value::as_u64).unwrap_or(0);
                item.insert("sum".into(), (sum + 1).into());
            };
            store.change("counter", token(1), add).await
        });
    }
    while let Some(changed) = changing.join_next().await {
        changed.unwrap().unwrap();
    }
    let mut seen = None;
    store.change("counter", token(1), |item| seen = item.get("sum").cloned()).await.unwrap();
    assert_eq!(seen, Some(20.into()));
}

#[tokio::test]
async fn an_id_that_would_change_the_path_is_refused() {
    let collection = TestCollection::in_cosmos().await;
    let store = collection.store().await;
    for id in ["", ".", "..", "../x", "a?b", "a#b", "a%2Fb", "a\nb"] {
        let changed = store.change(id, token(1), |_| {}).await;
        assert!(matches!(changed, Err(FenceError::Store(_))), "{id}");
    }
}

#[tokio::test]
async fn item_id_may_contain_spaces_and_any_letter() {
    let collection = TestCollection::in_cosmos().await;
    let store = collection.store().await;
    for id in ["order 7", "<a>`\"b\"", "größe", "a+b:c@d"] {
        store.change(id, token(2), |_| {}).await.unwrap();
        assert_stale(store.change(id, token(1), |_| {}).await, 1, 2);
    }
}
