//! Runs an exploration in the caller's task.
//!
//! An exploration runs two *sides*: the function under test, which is paused and loses its lease,
//! and a rival that then takes the lock. A *schedule* is one choice of the points at which they
//! pause.

use std::{
    any::Any,
    fmt,
    future::poll_fn,
    panic::{AssertUnwindSafe, catch_unwind},
    pin::{Pin, pin},
    rc::Rc,
    sync::Arc,
    task::Poll,
    time::Duration,
};

use futures_util::{StreamExt as _, future::LocalBoxFuture, stream::FuturesUnordered};
use tenure_pauses::{Action, Ending, Options, Side};
use tenure_store::Store;

use super::{
    checkpoint::{Gate, at_every_await},
    explorer::{Explorer, store_of},
    outcome::{ExplorationError, Outcome, Report},
};
use crate::driver::notices_handled;

type Callback<'a, In, Out> = Rc<dyn Fn(In) -> LocalBoxFuture<'a, Out> + 'a>;

/// A side's outcome, or `None` after an unexpected error, and the text of any error.
type Ended<T> = (Option<Outcome<T>>, String);

type Work<'a, T> = Callback<'a, Arc<dyn Store>, Ended<T>>;

/// Tests `work` by expiring its lease at each point where it can pause. Each choice of points is a
/// *schedule*. Await the result in a tokio runtime.
///
/// For each schedule, this calls `setup`, runs `work` up to a [`checkpoint`](super::checkpoint),
/// and expires its lease. A rival then runs up to one of its own points. Both finish, and `check`
/// gets their outcomes, that of the paused side first. It fails by panicking, as `assert!` does.
/// Each schedule runs twice: the paused side learns of its loss when it resumes, or never does.
///
/// `work` must take its locks in the store that it is given. That is new in each schedule, so
/// tokens start at 1, and `setup` must reset the fences with the data.
///
/// # Errors
///
/// The result is an [`ExplorationError`] if a check fails, if a side panics or returns an error
/// that is no [`Outcome`], or if not everything was tested.
pub fn explore_pauses<'a, T: 'a, E: fmt::Debug + fmt::Display>(
    setup: impl AsyncFn() + 'a,
    work: impl AsyncFn(Arc<dyn Store>) -> Result<T, E> + 'a,
    check: impl AsyncFn(Outcome<T>, Outcome<T>) + 'a,
) -> ExplorePauses<'a, T> {
    let work = to_work(work);
    ExplorePauses {
        setup: to_callback(async move |()| setup().await),
        rival: Rc::clone(&work),
        work,
        check: to_callback(async move |(first, rival)| check(first, rival).await),
        is_blocked: None,
        options: Options::default(),
    }
}

/// The test that [`explore_pauses`] returns, with its options.
#[must_use = "tests nothing until it is awaited"]
pub struct ExplorePauses<'a, T> {
    setup: Callback<'a, (), ()>,
    work: Work<'a, T>,
    rival: Work<'a, T>,
    check: Callback<'a, (Outcome<T>, Outcome<T>), ()>,
    is_blocked: Option<Callback<'a, (), bool>>,
    options: Options,
}

impl<'a, T: 'a> ExplorePauses<'a, T> {
    /// Sets the function that takes the lock over. The default is the work itself.
    pub fn rival<E: fmt::Debug + fmt::Display>(
        mut self,
        rival: impl AsyncFn(Arc<dyn Store>) -> Result<T, E> + 'a,
    ) -> Self {
        self.rival = to_work(rival);
        self
    }

    /// Adds a point after each await that has to wait, so that the work needs no checkpoints.
    ///
    /// The number of waits on a socket can vary, and then so does the point that a replay pauses
    /// at.
    pub const fn every_await(mut self) -> Self {
        self.options.points_may_vary = true;
        self
    }

    /// Sets a function that returns whether any statement in the database is waiting for a lock.
    /// The paused side then resumes, because its transaction may be what the other side waits for.
    pub fn is_blocked(mut self, is_blocked: impl AsyncFn() -> bool + 'a) -> Self {
        self.is_blocked = Some(to_callback(async move |()| is_blocked().await));
        self.options.can_ask = true;
        self
    }

    /// Sets how much longer than its slowest step a side must take to count as blocked. The default
    /// is 500 ms, or never with [`is_blocked`](Self::is_blocked).
    pub const fn blocked_after(mut self, time: Duration) -> Self {
        self.options.blocked_after = Some(time);
        self
    }

    /// Runs only the schedule that a failure has named.
    pub fn replay(mut self, schedule: &str) -> Self {
        self.options.replay = Some(schedule.to_owned());
        self
    }

    /// Sets the number of schedules above which the test fails. The default is 10,000.
    pub const fn max_schedules(mut self, limit: u32) -> Self {
        self.options.max_schedules = Some(limit);
        self
    }

    /// Sets the real time after which the test fails. The default is 5 minutes.
    pub const fn timeout(mut self, limit: Duration) -> Self {
        self.options.timeout = Some(limit);
        self
    }

    async fn explore(self) -> Result<Report, ExplorationError> {
        let invalid = |message| ExplorationError { message, replay: None };
        let explorer = Explorer::new(self.options.clone()).map_err(invalid)?;
        let mut run = Run::new(&explorer);

        loop {
            match explorer.next_action() {
                Action::Setup => {
                    run = Run::new(&explorer);
                    (self.setup)(()).await;
                }
                Action::Start(side) => run.sides.push(self.start(side, run.gate(side))),
                Action::Resume(side) => run.gate(side).resume(),
                Action::Expire => run.gate(Side::First).participant.expire(),
                Action::RevealLoss => {
                    run.gate(Side::First).participant.reveal_loss();
                    // The lease's own task cancels its `CancellationToken`.
                    notices_handled().await;
                }
                Action::Wait(limit) => run.advance(&explorer, limit).await,
                Action::AskIfBlocked => {
                    if let Some(is_blocked) = &self.is_blocked {
                        explorer.answered(is_blocked(()).await);
                    }
                }
                Action::Check => {
                    let outcomes = run.first_outcome.take().zip(run.rival_outcome.take());
                    if let Some(outcomes) = outcomes
                        && let Err(message) = catch_panic((self.check)(outcomes)).await
                    {
                        explorer.check_failed(&message);
                    }
                }
                Action::Pass { schedules, blocked } => return Ok(Report { schedules, blocked }),
                Action::Fail { message, replay } => {
                    return Err(ExplorationError { message, replay });
                }
            }
        }
    }

    fn start(&self, side: Side, gate: &Arc<Gate>) -> RunningSide<'a, T> {
        let function = if side == Side::First { &self.work } else { &self.rival };
        let mut work = function(store_of(&gate.participant));
        if self.options.points_may_vary {
            work = Box::pin(at_every_await(work));
        }

        let gate = Arc::clone(gate);
        Box::pin(async move {
            let ended = catch_panic(gate.control(work)).await;
            let (outcome, text) = ended.unwrap_or_else(|text| (None, format!("a panic: {text}")));

            gate.participant.end(outcome.as_ref().map_or(Ending::Failed, Outcome::ending), text);
            (side, outcome)
        })
    }
}

impl<'a, T: 'a> IntoFuture for ExplorePauses<'a, T> {
    type Output = Result<Report, ExplorationError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.explore())
    }
}

impl<T> fmt::Debug for ExplorePauses<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExplorePauses").finish_non_exhaustive()
    }
}

type RunningSide<'a, T> = LocalBoxFuture<'a, (Side, Option<Outcome<T>>)>;

/// The two sides of one schedule.
struct Run<'a, T> {
    first_gate: Arc<Gate>,
    rival_gate: Arc<Gate>,
    sides: FuturesUnordered<RunningSide<'a, T>>,
    first_outcome: Option<Outcome<T>>,
    rival_outcome: Option<Outcome<T>>,
}

impl<T> Run<'_, T> {
    fn new(explorer: &Explorer) -> Self {
        let [first_gate, rival_gate] = explorer.new_participants().map(Gate::new);
        let sides = FuturesUnordered::new();
        Self { first_gate, rival_gate, sides, first_outcome: None, rival_outcome: None }
    }

    const fn gate(&self, side: Side) -> &Arc<Gate> {
        match side {
            Side::First => &self.first_gate,
            Side::Rival => &self.rival_gate,
        }
    }

    /// Polls the sides until one has reported something, or `limit` has passed.
    async fn advance(&mut self, explorer: &Explorer, limit: Duration) {
        tokio::select! {
            biased;
            Some((side, outcome)) = self.sides.next() => match side {
                Side::First => self.first_outcome = outcome,
                Side::Rival => self.rival_outcome = outcome,
            },
            () = explorer.reported() => {}
            () = tokio::time::sleep(limit) => {}
        }
    }
}

fn to_callback<'a, In: 'a, Out>(function: impl AsyncFn(In) -> Out + 'a) -> Callback<'a, In, Out> {
    let function = Rc::new(function);
    Rc::new(move |input| {
        let function = Rc::clone(&function);
        Box::pin(async move { function(input).await })
    })
}

fn to_work<'a, T, E: fmt::Debug + fmt::Display>(
    function: impl AsyncFn(Arc<dyn Store>) -> Result<T, E> + 'a,
) -> Work<'a, T> {
    to_callback(async move |store| match function(store).await {
        Ok(value) => (Some(Outcome::Returned(value)), String::new()),
        Err(error) => (Outcome::of_error(&error), format!("{error:#}")),
    })
}

/// Returns the output of `future`, or the message of its panic.
async fn catch_panic<F: Future>(future: F) -> Result<F::Output, String> {
    let mut future = pin!(future);
    poll_fn(|cx| match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx))) {
        Ok(polled) => polled.map(Ok),
        Err(panic) => Poll::Ready(Err(message_of(&*panic).to_owned())),
    })
    .await
}

fn message_of(panic: &(dyn Any + Send)) -> &str {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    formatted.or_else(|| panic.downcast_ref().copied()).unwrap_or("no message")
}
