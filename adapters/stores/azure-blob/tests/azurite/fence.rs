//! Tests of the two ways to fence a blob: a page blob's sequence number, and the lock's lease ID.

use tenure_store::FenceError;

use crate::{asking::*, container::Container};

fn assert_stale(outcome: Result<(), FenceError>, offered: u64, highest: u64) {
    let Err(FenceError::Stale(stale)) = outcome else { panic!("{outcome:?}") };
    assert_eq!((stale.offered, stale.highest), (token(offered), token(highest)));
}

#[tokio::test]
async fn a_page_blob_rejects_a_write_with_a_stale_token() {
    let container = Container::new().await;
    let store = container.store().await;

    // The page blob must exist before its fence can be installed.
    let error = store.install_pages("orders", token(33)).await.unwrap_err().to_string();
    assert!(error.contains("create the blob"), "{error}");
    let blank = "x-ms-blob-type: PageBlob\nx-ms-blob-content-length: 1024";
    assert_eq!(container.send("PUT", "orders", blank, "").await.status, 201);

    // Token 33 writes the first page. Once token 34 is installed, only that token can write.
    store.install_pages("orders", token(33)).await.unwrap();
    store.write_pages("orders", token(33), 0, vec![b'a'; 512]).await.unwrap();
    store.install_pages("orders", token(34)).await.unwrap();
    assert_stale(store.write_pages("orders", token(33), 0, vec![b'b'; 512]).await, 33, 34);
    assert_stale(store.install_pages("orders", token(33)).await, 33, 34);
    store.write_pages("orders", token(34), 512, vec![b'c'; 512]).await.unwrap();
    let written = container.send("GET", "orders", "", "").await.body;
    assert_eq!(written, [[b'a'; 512], [b'c'; 512]].concat());
}

/// The lock's lease blocks every write that does not carry the lease ID.
#[tokio::test]
async fn a_page_blob_with_a_locks_name_is_refused_with_an_explanation() {
    let container = Container::new().await;
    let store = container.store().await;
    let blank = "x-ms-blob-type: PageBlob\nx-ms-blob-content-length: 512";

    // The blob gets a lock's metadata: a nonce of 32 zeros, and 1 as the last token.
    let counted = format!("{blank}\nx-ms-meta-tenure1: {:032}:1", 0);
    assert_eq!(container.send("PUT", "orders", &counted, "").await.status, 201);
    assert_eq!(execute(&store, &name("orders"), acquire(1)).await.unwrap(), granted(1, 2));
    for refused in [
        store.install_pages("orders", token(2)).await,
        store.write_pages("orders", token(2), 0, vec![0; 512]).await,
    ] {
        let error = refused.unwrap_err().to_string();
        assert!(error.contains("lock's name"), "{error}");
    }
}

/// Azurite would accept these writes, but the real service does not.
#[tokio::test]
async fn misaligned_or_oversized_writes_are_not_sent() {
    let container = Container::new().await;
    let store = container.store().await;
    for (start, length) in [(0, 0), (0, 511), (1, 512), (u64::MAX - 511, 512), (0, (4 << 20) + 512)]
    {
        let written = store.write_pages("orders", token(33), start, vec![0; length]).await;
        assert!(written.unwrap_err().to_string().contains("multiples of 512"), "{start} {length}");
    }
}

#[tokio::test]
async fn the_locks_blob_is_writable_only_with_the_current_lease_id() {
    let container = Container::new().await;
    let lock = name("nightly");
    let store = container.store().await;
    assert_eq!(store.lease_id(&lock, token(1)).await.unwrap(), None);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    let first = store.lease_id(&lock, token(1)).await.unwrap().unwrap();

    // Overwrites the lock's blob under a lease ID, keeps its counter, and returns the HTTP status.
    let write = async |id: &str, body: &'static str| {
        let metadata = container.send("HEAD", "nightly", "", "").await.headers;
        let kept = metadata.lines().find(|line| line.starts_with("x-ms-meta-tenure1")).unwrap();
        let headers = format!("x-ms-blob-type: BlockBlob\nx-ms-lease-id: {id}\n{kept}");
        container.send("PUT", "nightly", &headers, body).await.status
    };

    // The first lease's ID works (201) until the release, and is then refused (412).
    assert_eq!(write(&first, "one").await, 201);
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), tenure_core::Reply::Released);
    assert_eq!(write(&first, "late").await, 412);

    // During the next grant, only the new lease's ID works.
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));
    assert_eq!(store.lease_id(&lock, token(1)).await.unwrap(), None);
    assert_eq!(write(&first, "late").await, 412);
    let second = store.lease_id(&lock, token(2)).await.unwrap().unwrap();
    assert_eq!(write(&second, "two").await, 201);
    assert_eq!(container.send("GET", "nightly", "", "").await.body, "two");
}
