use std::time::Duration;

use tenure::{Election, Leader, Lock, LockError, LossReason};
use tenure_memory::{Fault, Kind, MemoryStore};

use crate::{
    store::TestStore,
    time::{VirtualClock, soon},
};

const TERM: Duration = Duration::from_secs(10);

#[tokio::test(start_paused = true)]
async fn everybody_hears_who_leads_and_with_which_value() {
    let (store, clock) = store();
    let election = election(&store, &clock);
    let mut leaders = election.observe();

    let first = election.campaign("one").await.unwrap();
    assert_eq!(told(soon(leaders.changed()).await), Some((first.token().get(), "one".into())));
    first.proclaim("uno");
    assert_eq!(told(soon(leaders.changed()).await), Some((first.token().get(), "uno".into())));

    let next = tokio::spawn(async move { election.campaign("two").await.unwrap() });
    assert!(first.resign().await.confirmed);
    let second = soon(next).await.unwrap();
    let mut last = soon(leaders.changed()).await;
    if last.is_none() {
        // It looked in between.
        last = soon(leaders.changed()).await;
    }
    assert_eq!(told(last), Some((2, "two".into())));
    assert!(second.run(async { 7 }).await.is_ok());
    drop(second);
    assert_eq!(soon(leaders.changed()).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_value_that_did_not_reach_the_store_is_shown_later() {
    let (store, clock) = store();
    let election = election(&store, &clock);
    store.fail_next_of(Kind::Other, Fault::LoseRequest);
    let leadership = election.campaign("here").await.unwrap();
    let leader = soon(election.observe().changed()).await;
    assert_eq!(told(leader), Some((leadership.token().get(), "here".into())));
    assert_eq!(told(election.leader().await.unwrap()), Some((1, "here".into())));
}

#[tokio::test(start_paused = true)]
async fn who_cannot_see_the_store_names_nobody_after_a_term() {
    let (store, clock) = store();
    let election = election(&store, &clock);
    let leadership = election.campaign("here").await.unwrap();
    let mut leaders = election.observe();
    assert!(soon(leaders.changed()).await.is_some());
    let since = clock.elapsed();
    store.fail_all(Some(Fault::LoseRequest));
    assert_eq!(soon(leaders.changed()).await, None);
    assert!(clock.elapsed() - since <= TERM);
    assert_eq!(soon(leadership.lost()).await, LossReason::Expired);
}

#[tokio::test(start_paused = true)]
async fn an_election_needs_a_store_that_can_show_a_leader() {
    let lock = TestStore::new().lock(&VirtualClock::new());
    let error = Election::new(lock).unwrap_err();
    assert!(matches!(error, LockError::NoElections), "{error:?}");
}

fn told(leader: Option<Leader>) -> Option<(u64, String)> {
    leader.map(|leader| (leader.token.get(), String::from_utf8(leader.value).unwrap()))
}

fn store() -> (MemoryStore, VirtualClock) {
    let clock = VirtualClock::new();
    (MemoryStore::builder().clock(clock.clone()).build(), clock)
}

fn election(store: &MemoryStore, clock: &VirtualClock) -> Election {
    let lock = Lock::builder(store.clone(), "scheduler").ttl(TERM).clock(clock.clone());
    Election::new(lock.build().unwrap()).unwrap()
}
