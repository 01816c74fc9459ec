use std::{pin::pin, time::Duration};

use futures_lite::future::poll_once;
use tenure_core::{Nonce, Reply, RequestKind, Token};
use tenure_servers::Proxy;
use tenure_store::{Inspection, Store as _};

use crate::{asking::*, service::Place};

#[tokio::test]
async fn a_lease_is_taken_kept_and_freed() {
    for place in Place::in_each().await {
        let (store, other, lock) =
            (place.store().await, place.store().await, name("nightly build"));
        assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
        assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
        for store in [&store, &other] {
            let busy = ask(store, &lock, acquire(2)).await.unwrap();
            let Reply::Busy { retry_after: Some(left), holder } = busy else { panic!("{busy:?}") };
            assert!(left > TERM / 2 && holder == Token::new(1), "{busy:?}");
        }
        let looked = other.inspect(&lock).await.unwrap();
        assert!(
            matches!(looked, Inspection::Held { token, .. } if token == Token::new(1)),
            "{looked:?}"
        );
        assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TERM });
        assert_eq!(ask(&other, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TERM });
        assert_eq!(ask(&store, &lock, renew(2)).await.unwrap(), Reply::Gone);
        assert_eq!(ask(&store, &lock, release(2)).await.unwrap(), Reply::Gone);
        assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1), "asked again");
        assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Released);
        assert_eq!(other.inspect(&lock).await.unwrap(), Inspection::Free);
        assert_eq!(ask(&other, &lock, acquire(2)).await.unwrap(), granted(2, 2));
        assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    }
}

/// D6, with the holder's term and not the candidate's.
#[tokio::test]
async fn who_is_gone_is_followed_when_the_recorded_term_is_over() {
    for place in Place::in_each().await {
        let (store, other, lock) = (place.store().await, place.store().await, name("nightly"));
        let short = Duration::from_millis(300);
        let nonce = Nonce::from_bytes([1; 16]);
        let request = RequestKind::Acquire { nonce, term: short, block: false };
        assert!(matches!(ask(&store, &lock, request).await.unwrap(), Reply::Granted { .. }));
        let began = tokio::time::Instant::now();
        let mut reply = ask(&other, &lock, acquire(2)).await.unwrap();
        while let Reply::Busy { retry_after: Some(left), .. } = reply {
            tokio::time::sleep(left).await;
            reply = ask(&other, &lock, acquire(2)).await.unwrap();
        }
        assert_eq!(reply, granted(2, 2));
        assert!(began.elapsed() >= short, "{:?}", began.elapsed());
        assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    }
}

/// The server has done it, and nobody hears of that.
#[tokio::test]
async fn a_grant_whose_answer_got_lost_is_found_or_given_back() {
    for place in Place::in_each().await {
        let proxy = Proxy::start(place.port()).await.unwrap();
        let url = place.url_at(proxy.port());
        let store = tenure_cosmos::RecordStore::connect(&url).await.unwrap();
        for (lock, next) in [("found", acquire(1)), ("given back", release(1))] {
            let lock = name(lock);
            ask(&store, &lock, acquire(9)).await.unwrap();
            ask(&store, &lock, release(9)).await.unwrap();
            proxy.hold(true);
            let answered = proxy.answered();
            tokio::select! {
                reply = ask(&store, &lock, acquire(1)) => panic!("{reply:?}"),
                () = answered => proxy.cut(),
            }
            proxy.hold(false);
            let reply = ask(&store, &lock, next).await.unwrap();
            assert!(reply == granted(1, 2) || reply == Reply::Released, "{reply:?}");
        }
    }
}

#[tokio::test]
async fn an_acquire_that_is_given_up_between_two_requests_goes_no_further() {
    for place in Place::in_each().await {
        let (store, lock) = (place.store().await, name("given up"));
        let mut acquiring = pin!(ask(&store, &lock, acquire(1)));
        assert!(poll_once(&mut acquiring).await.is_none());
        assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Gone);
        acquiring.await.unwrap_err();
        assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    }
}

#[tokio::test]
async fn an_applications_item_with_a_token_field_is_not_replaced() {
    let place = Place::in_cosmos().await;
    let store = place.store().await;
    store
        .change("user", token(1), |user| drop(user.insert("token".into(), 5.into())))
        .await
        .unwrap();
    let error = ask(&store, &name("user"), acquire(1)).await.unwrap_err().to_string();
    assert!(error.contains("record user") && error.contains("another name"), "{error}");
    store.change("user", token(1), |user| assert_eq!(user["token"], 5)).await.unwrap();
}
