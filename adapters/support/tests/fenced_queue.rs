//! Simulates the fenced calls of one lease in virtual time.
//!
//! A call waits for its turn in a `FencedQueue`, and then runs a *block*: the application's code in
//! the fenced transaction.
#![expect(clippy::unwrap_used, reason = "helpers fail their test")]

use std::{cell::RefCell, collections::VecDeque, time::Duration};

use futures_util::future::join_all;
use tenure_core::Token;
use tenure_support::fenced::{
    Claim, FencedQueue, LeaseState, Outcome, Query, Request, Row, Runner, Server, Transaction,
};
use tokio::time::{Instant, sleep};

const TIMEOUT: Duration = Duration::from_secs(10);
const SEEDS: u64 = 300;
const CALLS: u64 = 30;

/// What a call does once it has its turn.
#[derive(Clone, Copy)]
enum Work {
    /// It runs a block for this long.
    Block(Duration),
    /// Another holder's transaction blocks it until it gives up.
    Blocked,
}

#[derive(Default)]
struct History {
    /// The indices of the calls, in the order in which they got their turns.
    turns: Vec<u64>,
    is_busy: bool,
    /// When a block last began or ended.
    changed_at: Option<Instant>,
    timeouts: u32,
    longest_successful_wait: Duration,
}

impl History {
    /// Checks that a call gives up exactly one timeout after it last saw progress.
    fn record_timeout(&mut self, joined_at: Instant) {
        let since = self.changed_at.map_or(joined_at, |at| at.max(joined_at));
        assert_eq!(since.elapsed(), TIMEOUT);
        self.timeouts += 1;
    }
}

/// A transaction whose fence has the lowest token.
struct Fake(Work);

impl Transaction for Fake {
    type Error = ();

    fn state_of((): &()) -> String {
        "55P03".to_owned()
    }

    async fn send(&mut self, query: Query, _: Option<Query>) -> VecDeque<Row<()>> {
        if matches!(self.0, Work::Blocked) && query.text.contains("INSERT") {
            sleep(Duration::from_millis(query.values[0].parse().unwrap())).await;
            return [Err(())].into();
        }
        [Ok(["1", "1", "1", "false", "0", "held"].map(String::from).into())].into()
    }

    async fn commit(self) -> Result<(), ()> {
        Ok(())
    }

    async fn roll_back(self) {}
}

/// Runs call number `index`. The calls start 700 ms apart.
async fn call(queue: &FencedQueue, history: &RefCell<History>, index: u64, work: Work) {
    sleep(Duration::from_millis(index * 700)).await;
    let joined_at = Instant::now();
    let claims = vec![Claim { name: b"orders", token: Token::MIN }];
    let request = Request::new(queue.lease(TIMEOUT / 2), claims, Server::Postgres);
    let mut runner = Runner::new(request, queue, || LeaseState::Held);

    if let Err(failure) = runner.wait_for_turn::<()>().await {
        assert_eq!(failure.outcome, Outcome::Timeout);
        return history.borrow_mut().record_timeout(joined_at);
    }
    assert!(!history.borrow().is_busy, "two calls have the turn");
    history.borrow_mut().is_busy = true;
    history.borrow_mut().turns.push(index);

    let checked = loop {
        if let Some(checked) = runner.check(async { Ok(Some(Fake(work))) }).await.transpose() {
            break checked;
        }
    };
    match work {
        Work::Block(length) => {
            let longest = history.borrow().longest_successful_wait.max(joined_at.elapsed());
            history.borrow_mut().longest_successful_wait = longest;

            history.borrow_mut().changed_at = Some(Instant::now());
            sleep(length).await;
            runner.commit(checked.unwrap()).await.unwrap();
            history.borrow_mut().changed_at = Some(Instant::now());
        }
        Work::Blocked => {
            assert_eq!(checked.err().unwrap().outcome, Outcome::Timeout);
            history.borrow_mut().record_timeout(joined_at);
        }
    }
    history.borrow_mut().is_busy = false;
}

/// Chooses a call's work pseudo-randomly. One call in 20 is blocked, and one outlasts the timeout.
fn work(seed: u64, index: u64) -> Work {
    let random = (seed * CALLS + index + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40;
    match random % 20 {
        0 => Work::Blocked,
        1 => Work::Block(TIMEOUT * 2),
        _ => Work::Block(Duration::from_millis(random % 4_000)),
    }
}

#[tokio::test(start_paused = true)]
async fn calls_run_in_order_and_time_out_only_behind_one_transaction() {
    let mut timeouts = 0;
    let mut longest_successful_wait = Duration::ZERO;

    for seed in 0..SEEDS {
        let queue = FencedQueue::default();
        let history = RefCell::default();
        join_all((0..CALLS).map(|index| call(&queue, &history, index, work(seed, index)))).await;

        let history = history.into_inner();
        assert!(history.turns.is_sorted(), "seed {seed}: {:?}", history.turns);
        timeouts += history.timeouts;
        longest_successful_wait = longest_successful_wait.max(history.longest_successful_wait);
    }

    assert!(timeouts > 0);
    assert!(longest_successful_wait > TIMEOUT, "a queue that moves has no limit");
}
