//! Carries out a call's actions on an asynchronous Rust client of PostgreSQL.

use std::{collections::VecDeque, pin::pin, sync::Arc, time::Duration};

use tenure_fenced::{Action, Answer, Ending, LeaseState, Outcome, Query, Request};
use tenure_store::Excerpt;
use tokio::time::{sleep, timeout};

use super::{
    call::{OpenBlock, QueuedCall},
    queue::{FencedQueue, Turn},
};

tokio::task_local! {
    /// The blocks that the current task is running, from the outermost to the innermost.
    static OPEN_BLOCKS: Vec<Arc<OpenBlock>>;
}

/// The first row of a statement, or its error.
pub type Row<E> = Result<Vec<String>, E>;

/// The lease of a call.
pub trait Lease {
    /// Reads the clock, and returns the present state.
    fn state(&self) -> LeaseState;
}

impl<F: Fn() -> LeaseState> Lease for F {
    fn state(&self) -> LeaseState {
        self()
    }
}

/// A client's transaction, which is rolled back if it is dropped.
pub trait Transaction: Send {
    /// The client's error.
    type Error: Send;

    /// Returns the error's SQLSTATE, or an empty text if it has none.
    fn state_of(error: &Self::Error) -> String;

    /// Sends `query`, and `following` too if the client can do that in the same round trip.
    fn send(
        &mut self,
        query: Query,
        following: Option<Query>,
    ) -> impl Future<Output = VecDeque<Row<Self::Error>>> + Send;

    /// Commits.
    fn commit(self) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Rolls back. After a failure, the next transaction fails too or has another connection.
    fn roll_back(self) -> impl Future<Output = ()> + Send;
}

/// A call that has not committed, or may not have.
#[derive(Debug)]
#[expect(clippy::exhaustive_structs, reason = "the clients of the same release take it apart")]
pub struct Failure<E> {
    /// What has become of it.
    pub outcome: Outcome,
    /// It names the lock.
    pub message: String,
    /// The client's first error in the last transaction.
    pub cause: Option<E>,
}

/// One call.
///
/// Repeat [`check`](Self::check) until it returns a transaction, run the block on that in
/// [`scope`](Self::scope), and [`commit`](Self::commit) if it succeeds. Dropping the runner and the
/// transaction abandons the call.
#[derive(Debug)]
pub struct Runner<'a, L> {
    call: QueuedCall<'a>,
    lease: L,
    turn: Option<Turn>,
}

impl<'a, L: Lease> Runner<'a, L> {
    /// Creates a call of the holder that has `queue`.
    pub fn new(request: Request<'a>, queue: &FencedQueue, lease: L) -> Self {
        Self { call: QueuedCall::new(request, queue, &open_blocks()), lease, turn: None }
    }

    /// Replaces the request's idle timeout.
    pub const fn set_idle_timeout(&mut self, timeout: Option<Duration>) {
        self.call.machine.set_idle_timeout(timeout);
    }

    /// Waits until the earlier calls of the queue have ended, unless that has been done.
    pub async fn wait_for_turn<E>(&mut self) -> Result<(), Failure<E>> {
        let mut waiting = pin!(self.call.queue.wait());
        let mut answer = Answer::DONE;
        while self.turn.is_none() {
            let action = self.step(answer);
            let Action::Wait(slice) = action else { return Err(self.failure(action, None)) };
            self.turn = timeout(slice, &mut waiting).await.ok();
            answer = Answer::Failed("");
        }
        Ok(())
    }

    /// Runs one transaction up to the block, and returns it if the fences have admitted it. `begin`
    /// gives `None` if the application has a transaction open.
    pub async fn check<T: Transaction>(
        &mut self,
        begin: impl Future<Output = Result<Option<T>, T::Error>>,
    ) -> Result<Option<T>, Failure<T::Error>> {
        self.wait_for_turn().await?;
        let action = self.step(Answer::DONE);
        if !matches!(action, Action::Begin { .. }) {
            return Err(self.failure(action, None));
        }

        let (action, cause) = match begin.await {
            Ok(Some(mut transaction)) => match self.exchange(&mut transaction).await {
                (Action::RunBlock, _) => return Ok(Some(transaction)),
                (Action::RollBack, _) => {
                    transaction.roll_back().await;
                    return Ok(None);
                }
                (Action::CommitInstall, _) => match transaction.commit().await {
                    Ok(()) => return Ok(None),
                    Err(error) => self.failed::<T>(error),
                },
                ended => ended,
            },
            Ok(None) => (self.step(Answer::AlreadyOpen), None),
            Err(error) => self.failed::<T>(error),
        };

        let Action::Pause(pause) = action else { return Err(self.failure(action, cause)) };
        sleep(pause).await;
        Ok(None)
    }

    /// Runs `block` so that the calls inside it know of it.
    pub fn scope<F: Future>(&self, block: F) -> impl Future<Output = F::Output> + use<F, L> {
        let mut blocks = open_blocks();
        blocks.push(self.call.open_block());
        OPEN_BLOCKS.scope(blocks, block)
    }

    /// Commits after a block that has succeeded, if the machine agrees.
    pub async fn commit<T: Transaction>(
        &mut self,
        mut transaction: T,
    ) -> Result<(), Failure<T::Error>> {
        let (action, cause) = match self.exchange(&mut transaction).await {
            (Action::Commit, _) => match transaction.commit().await {
                Ok(()) => (self.step(Answer::DONE), None),
                Err(error) => self.failed::<T>(error),
            },
            ended => ended,
        };

        let has_committed =
            matches!(action, Action::End(Ending { outcome: Outcome::Committed, .. }));
        if has_committed { Ok(()) } else { Err(self.failure(action, cause)) }
    }

    /// Answers the last action with a success, and sends the statements that follow. Returns the first
    /// action of another kind, and the client's first error.
    async fn exchange<T: Transaction>(
        &mut self,
        transaction: &mut T,
    ) -> (Action, Option<T::Error>) {
        let mut action = self.step(Answer::DONE);
        let mut cause = None;
        let mut rows = VecDeque::new();

        while let Action::Send(query) = &action {
            match rows.pop_front() {
                None => rows = transaction.send(query.clone(), self.call.machine.pipelined()).await,
                Some(Ok(row)) => {
                    let cells: Vec<&str> = row.iter().map(String::as_str).collect();
                    action = self.step(Answer::Done { row: &cells, is_autocommit: false });
                }
                Some(Err(error)) => {
                    action = self.step(Answer::Failed(&T::state_of(&error)));
                    cause.get_or_insert(error);
                }
            }
        }
        (action, cause)
    }

    fn failed<T: Transaction>(&mut self, error: T::Error) -> (Action, Option<T::Error>) {
        (self.step(Answer::Failed(&T::state_of(&error))), Some(error))
    }

    fn step(&mut self, answer: Answer<'_>) -> Action {
        self.call.step(&|| self.lease.state(), answer)
    }

    fn failure<E>(&self, action: Action, cause: Option<E>) -> Failure<E> {
        let Action::End(Ending { outcome, claim, message, .. }) = action else {
            unreachable!("{action:?} cannot follow this answer")
        };
        let name = Excerpt::of(self.call.machine.claims()[claim].name);
        Failure { outcome, message: format!("lock \"{name}\": {message}"), cause }
    }
}

fn open_blocks() -> Vec<Arc<OpenBlock>> {
    OPEN_BLOCKS.try_with(Vec::clone).unwrap_or_default()
}
