//! Checks that a long waiter reserves the next grant (L20), for a store that has reservations.
//!
//! Five callers compete for one lock. Each case is a list of steps that must happen in order. In a
//! case's title, "it" is the reservation.

use std::time::Duration;

use futures_util::future::join_all;
use tenure_core::{Input, Refusal, Reply, RequestKind, Seniority};
use tenure_store::{Answer, Call, LockName, Notices, Store};
use tokio::{
    sync::mpsc::UnboundedReceiver,
    time::{Instant, sleep},
};

use self::Step::{Busy, Expire, Granted, Leave, NotListed, Release, Reserved, WakeUpAfter};
use crate::{TTL, acquire, execute_with_notices, in_time, name, nonce, notices, release};

/// A caller that tries once and does not wait.
const TRY: usize = 0;
/// A waiter that has just arrived.
const NEW: usize = 1;
/// A waiter that has waited long enough to reserve the next grant.
const OLD: usize = 2;
/// A waiter that has waited longer than `OLD`.
const OLDER: usize = 3;
/// The oldest waiter. It has no watch, so a release would not wake it.
const UNWOKEN: usize = 4;
/// How long each caller has waited, by the indices above.
const AGES_MS: [Option<u32>; 5] = [None, Some(0), Some(60_000), Some(120_000), Some(180_000)];

/// An expected event. Its numbers are the indices of callers.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// The caller's acquire is granted.
    Granted(usize),
    /// The caller's acquire is refused, because the lock is held.
    Busy(usize),
    /// The caller's acquire is refused, and it is told that the lock is free but reserved (L23).
    Reserved(usize),
    /// The caller releases the lock.
    Release(usize),
    /// The caller stops waiting.
    Leave(usize),
    /// The first caller is woken when the second leaves.
    WakeUpAfter(usize, usize),
    /// The caller is granted the lock after the reservation has expired.
    Expire(usize),
    /// A listing shows neither the lock nor its reservation.
    NotListed,
}

/// The title and steps of each case. Before the steps, `TRY` has taken the lock and `OLD` has been
/// refused, so `OLD` has the reservation.
#[rustfmt::skip]
const CASES: &[(&str, &[Step])] = &[
    ("reserved", &[Release(TRY), Reserved(NEW), NotListed, Granted(OLD)]),
    ("a grant clears it", &[Release(TRY), Granted(OLD), Release(OLD), Granted(NEW)]),
    ("a try ignores it", &[Release(TRY), Granted(TRY), Busy(OLD)]),
    ("an older waiter replaces it", &[Busy(OLDER), Busy(OLD), Release(TRY), Reserved(OLD), Granted(OLDER)]),
    ("an older waiter goes first", &[Release(TRY), Granted(OLDER), Busy(OLD)]),
    ("the next one reserves", &[Busy(OLDER), Release(TRY), Granted(OLDER), Busy(OLD), Release(OLDER), Reserved(NEW)]),
    ("a cancellation clears it", &[WakeUpAfter(NEW, OLD), Busy(NEW), Release(TRY), Granted(NEW)]),
    ("only its waiter cancels it", &[Busy(OLDER), Leave(OLD), Release(TRY), Reserved(NEW)]),
    ("it can follow a cancelled one", &[Busy(OLDER), Leave(OLDER), Busy(OLD), Release(TRY), Reserved(NEW)]),
    ("none without a watch", &[Busy(UNWOKEN), Release(TRY), Granted(OLD)]),
    ("a long waiter repeats its acquire", &[Release(TRY), Granted(OLD), Busy(OLDER), Granted(OLD)]),
    ("a newcomer repeats its acquire", &[Leave(OLD), Release(TRY), Granted(NEW), Busy(OLDER), Granted(NEW)]),
    ("it expires", &[Release(TRY), Expire(NEW)]),
];

/// How often a case is run if the machine is so slow that the reservation may have expired.
const MAX_RUNS: usize = 10;

/// How many acquires of other locks make a store batch the next one.
const OTHERS_IN_BATCH: usize = 8;

struct Caller<'s, S> {
    store: &'s S,
    number: u8,
    notices: Notices,
    wake_ups: UnboundedReceiver<Input>,
}

/// Runs every case, with acquires that are sent alone and in batches. Names start with `lock:`.
pub async fn follows_the_rules<S: Store>(connect: impl AsyncFn() -> S) {
    let mut stores = Vec::new();
    for _ in AGES_MS {
        stores.push(connect().await);
    }

    for others in [0, OTHERS_IN_BATCH] {
        for (title, steps) in CASES {
            for run in 1..=MAX_RUNS {
                let lock = name(&format!("lock:{title}, beside {others}, run {run}"));
                let started = Instant::now();
                let Err(step) = run_case(&stores, &lock, steps, others).await else { break };

                let may_have_expired = started.elapsed() >= Seniority::TTL;
                assert!(may_have_expired && run < MAX_RUNS, "{lock}: expected {step:?}");
            }
        }
    }
}

/// Runs a case, and fails with the first step that does not happen. Each acquire is sent together
/// with `others` acquires of other locks.
async fn run_case<S: Store>(
    stores: &[S],
    lock: &LockName,
    steps: &[Step],
    others: usize,
) -> Result<(), Step> {
    let mut callers: Vec<_> =
        (0..stores.len()).map(|index| Caller::new(&stores[index], index)).collect();
    for caller in &callers[NEW..UNWOKEN] {
        caller.execute(lock, RequestKind::Watch { nonce: nonce(caller.number) }).await;
    }

    for &step in [Granted(TRY), Busy(OLD)].iter().chain(steps) {
        let has_happened = match step {
            Granted(index) => callers[index].is_granted(lock, others).await,
            Busy(index) => callers[index].refusal(lock, others).await == Some(Refusal::Held),
            Reserved(index) => {
                callers[index].refusal(lock, others).await == Some(Refusal::Reserved)
            }
            Release(index) => {
                callers[index].execute(lock, release(callers[index].number)).await
                    == Reply::Released
            }
            Leave(index) => callers[index].leave(lock).await,
            WakeUpAfter(woken, leaver) => {
                callers[leaver].leave(lock).await;
                let wake_up = tokio::time::timeout(TTL, callers[woken].wake_ups.recv()).await;
                wake_up == Ok(Some(Input::Hint))
            }
            Expire(index) => {
                sleep(Seniority::TTL + Duration::from_millis(100)).await;
                callers[index].is_granted(lock, others).await
            }
            NotListed => {
                let page = stores[0].admin().unwrap().list(b"", None).await.unwrap();
                page.locks
                    .iter()
                    .all(|it| it.name != *lock && it.name.as_bytes().starts_with(b"lock:"))
            }
        };
        if !has_happened {
            return Err(step);
        }
    }
    Ok(())
}

impl<'s, S: Store> Caller<'s, S> {
    fn new(store: &'s S, index: usize) -> Self {
        let number = u8::try_from(index + 1).unwrap();
        // An ID above `i64::MAX` must work too.
        let id = u64::MAX - u64::from(number);
        let seniority = AGES_MS[index].map(|age_ms| Seniority { id, age_ms, reserves: age_ms > 0 });

        let (notices, wake_ups) = notices();
        Self { store, number, notices: notices.with_seniority(seniority), wake_ups }
    }

    async fn execute(&self, lock: &LockName, request: RequestKind) -> Reply {
        in_time(execute_with_notices(self.store, lock, request, Some(TTL), &self.notices))
            .await
            .unwrap()
    }

    async fn leave(&self, lock: &LockName) -> bool {
        self.execute(lock, RequestKind::Unwatch { nonce: nonce(self.number) }).await
            == Reply::Released
    }

    async fn is_granted(&self, lock: &LockName, others: usize) -> bool {
        matches!(self.acquire(lock, others).await.reply, Reply::Granted { .. })
    }

    /// Acquires `lock`, and returns the cause if it was refused.
    async fn refusal(&self, lock: &LockName, others: usize) -> Option<Refusal> {
        let Answer { reply, refusal, .. } = self.acquire(lock, others).await;
        matches!(reply, Reply::Busy { .. }).then_some(refusal)
    }

    /// Acquires `lock` right after this many `others`.
    async fn acquire(&self, lock: &LockName, others: usize) -> Answer {
        let others = (0..others).map(async |other| {
            crate::execute(self.store, &name(&format!("lock:{other}")), acquire(0)).await.unwrap()
        });
        let request = acquire(self.number);
        let call = Call { lock, request, time_left: Some(TTL), notices: &self.notices };
        let own = in_time(async { self.store.execute(call).await });
        let (_, answer) = tokio::join!(biased; join_all(others), own);
        answer.unwrap()
    }
}
