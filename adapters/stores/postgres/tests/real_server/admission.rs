//! A store sends only a limited number of acquires at once, and holds back the rest. These tests
//! check that each store marks the `Admission` of an acquire for as long as it holds it back.

use futures_util::{future::join_all, poll};
use tenure_postgres::PostgresAdvisoryStore;
use tenure_store::{Admission, Call, Notices, Store};
use tokio::task::unconstrained;

use crate::{asking::*, database::Database};

/// A number of acquires that is higher than any of the stores sends at once.
const BURST: u8 = 80;

/// Starts a burst of acquires, and checks that the last one is held back until it is sent.
async fn holds_back_until_it_sends(store: &dyn Store) {
    let admissions: Vec<_> = (0..BURST).map(|_| Admission::tracked()).collect();
    let mut calls = Vec::new();
    for (number, admission) in (1..).zip(&admissions) {
        let mut call = Box::pin(unconstrained(async move {
            let lock = &name(&format!("order:{number}"));
            let notices = &Notices::new(drop).with_admission(admission.clone());
            let request = acquire(number);
            store.execute(Call { lock, request, time_left: Some(TIME_LEFT), notices }).await
        }));
        // The connection's task cannot run before this one yields.
        assert!(poll!(&mut call).is_pending());
        calls.push(call);
    }
    assert!(!admissions.first().unwrap().is_held_back());
    assert!(admissions.last().unwrap().is_held_back());

    for answer in join_all(calls).await {
        answer.unwrap();
    }
    assert!(!admissions.iter().any(Admission::is_held_back));
}

#[tokio::test]
async fn exclusive_acquires_are_held_back_until_sent() {
    let database = Database::new().await;
    holds_back_until_it_sends(&database.store().await).await;
}

#[tokio::test]
async fn shared_acquires_are_held_back_until_sent() {
    let database = Database::new().await;
    holds_back_until_it_sends(&database.store().await.shared().unwrap()).await;
}

#[tokio::test]
async fn advisory_acquires_are_held_back_until_sent() {
    let database = Database::new().await;
    let store = PostgresAdvisoryStore::connect(&database.url()).await.unwrap();
    holds_back_until_it_sends(&store).await;
}
