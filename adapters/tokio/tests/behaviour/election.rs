//! Leader elections: campaigning, publishing a value and observing.

use std::time::Duration;

use tenure::{Election, Leader, Lock, LockError, LossReason};
use tenure_memory::{Fault, Kind, MemoryStore};

use crate::{
    store::TestStore,
    time::{VirtualClock, soon},
};

const TTL: Duration = Duration::from_secs(10);

#[tokio::test(start_paused = true)]
async fn observer_sees_each_leader_and_value() {
    let (store, clock) = store();
    let election = election(&store, &clock);
    let mut leaders = election.observe();

    // The observer sees the first leader, and then its new value.
    let first = election.campaign("one").await.unwrap();
    assert_eq!(
        token_and_value(soon(leaders.changed()).await),
        Some((first.token().get(), "one".into()))
    );
    first.proclaim("uno");
    assert_eq!(
        token_and_value(soon(leaders.changed()).await),
        Some((first.token().get(), "uno".into()))
    );

    // The first leader resigns, and the observer sees the second, whose token is 2.
    let next = tokio::spawn(async move { election.campaign("two").await.unwrap() });
    assert!(first.resign().await.confirmed);
    let second = soon(next).await.unwrap();
    let mut last = soon(leaders.changed()).await;
    if last.is_none() {
        // The observer read the store between the two leaders.
        last = soon(leaders.changed()).await;
    }
    assert_eq!(token_and_value(last), Some((2, "two".into())));
    assert!(second.run(async { 7 }).await.is_ok());

    // Dropping the leadership leaves no leader.
    drop(second);
    assert_eq!(soon(leaders.changed()).await, None);
}

#[tokio::test(start_paused = true)]
async fn publishing_a_value_is_retried() {
    let (store, clock) = store();
    let election = election(&store, &clock);
    store.fail_next_of(Kind::Other, Fault::LoseRequest);
    let leadership = election.campaign("here").await.unwrap();
    let leader = soon(election.observe().changed()).await;
    assert_eq!(token_and_value(leader), Some((leadership.token().get(), "here".into())));
    assert_eq!(token_and_value(election.leader().await.unwrap()), Some((1, "here".into())));
}

#[tokio::test(start_paused = true)]
async fn disconnected_observer_reports_no_leader_within_a_ttl() {
    let (store, clock) = store();
    let election = election(&store, &clock);
    let leadership = election.campaign("here").await.unwrap();
    let mut leaders = election.observe();
    assert!(soon(leaders.changed()).await.is_some());

    // The store stops replying. The observer must not keep reporting the old leader.
    let since = clock.elapsed();
    store.fail_all(Some(Fault::LoseRequest));
    assert_eq!(soon(leaders.changed()).await, None);
    assert!(clock.elapsed() - since <= TTL);
    assert_eq!(soon(leadership.lost()).await, LossReason::Expired);
}

#[tokio::test(start_paused = true)]
async fn election_requires_a_store_that_supports_it() {
    let lock = TestStore::new().lock(&VirtualClock::new());
    let error = Election::new(lock).unwrap_err();
    assert!(matches!(error, LockError::NoElections), "{error:?}");
}

fn token_and_value(leader: Option<Leader>) -> Option<(u64, String)> {
    leader.map(|leader| (leader.token.get(), String::from_utf8(leader.value).unwrap()))
}

fn store() -> (MemoryStore, VirtualClock) {
    let clock = VirtualClock::new();
    (MemoryStore::builder().clock(clock.clone()).build(), clock)
}

fn election(store: &MemoryStore, clock: &VirtualClock) -> Election {
    let lock = Lock::builder(store.clone(), "scheduler").ttl(TTL).clock(clock.clone());
    Election::new(lock.build().unwrap()).unwrap()
}
