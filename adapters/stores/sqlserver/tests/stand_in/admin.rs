//! Tests the client's part of holder records and listing.

use tenure_core::RequestKind;
use tenure_store::Store as _;

use crate::{applocks, asking::*, leases, server};

#[tokio::test]
async fn holder_records_do_not_pile_up() {
    let server = server().await;
    let count = async || server.model().holder_records().try_into().unwrap();
    sql::records_do_not_pile_up(&leases(&server).await, count).await;
    sql::records_do_not_pile_up(&applocks(&server).await, count).await;
}

#[tokio::test]
async fn a_listing_reads_every_row_of_every_page() {
    let server = server().await;
    let store = leases(&server).await;
    let request = RequestKind::Acquire { nonce: nonce(1), term: TTL * 100, block: false };
    for number in 0..1100 {
        execute(&store, &name(&format!("job-{number}")), request).await.unwrap();
    }
    execute(&store, &name("job-0"), release(1)).await.unwrap();
    assert_eq!(sql::list_all(&store, b"job-").await.len(), 1099);
}

#[tokio::test]
async fn the_replies_of_the_fence_for_readers_are_decoded() {
    let server = server().await;
    sql::follows_the_shared_fence(leases(&server).await.fences().unwrap()).await;
}
