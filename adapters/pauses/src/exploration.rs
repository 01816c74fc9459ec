//! Runs the pause test once for each schedule, and checks that the runs have tested something.
//!
//! The test has two *sides*: the first loses its lease while it is paused, and the rival acquires
//! the lock next. A *point* is a place at which a side can be paused. A *schedule* picks one point
//! of each side, and a *run* executes both sides once.

use alloc::{format, string::String};
use core::time::Duration;

use crate::{
    Action, Ending, Event, Options, Point, Side,
    blocking::BlockDetector,
    coverage::Coverage,
    failure::Failure,
    party::Party,
    run::Run,
    schedule::{Plan, Schedule},
    timeline::one_line,
};

const DEFAULT_MAX_SCHEDULES: u32 = 10_000;
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(300);

/// How long both sides must wait for a lock before that counts as a deadlock. By then, any grant
/// that was on its way has arrived.
const DEADLOCK_AFTER: Duration = Duration::from_secs(5);

/// The state of one test.
#[derive(Debug)]
pub struct Exploration {
    options: Options,
    replay: Option<Schedule>,
    run: Run,
    is_run_checked: bool,
    /// The first failure in this run. It is reported once both sides have ended their transactions.
    failure: Option<Failure>,
    /// What the first side did in the latest run without a pause. Later runs are compared with it.
    unpaused: Party,
    slowest_step: Duration,
    deadlocked_since: Option<Duration>,
    /// Whether the rival has reached its pause in either run for the current points. Those runs
    /// differ in whether the first side learns of its loss.
    rival_has_more_points: bool,
    has_rival_succeeded: bool,
    coverage: Coverage,
    /// In how many schedules one side had to wait for the other.
    blocked: u32,
}

/// What follows a run.
enum Next {
    Check,
    Run(Plan),
    Pass,
}

impl Exploration {
    /// Creates an exploration.
    ///
    /// # Errors
    ///
    /// A message, if [`Options::replay`] is not a schedule.
    pub fn new(options: Options) -> Result<Self, String> {
        let parse = |text: &str| {
            Schedule::parse(text).ok_or_else(|| {
                let text = one_line(text);
                format!(
                    "replay must be a failure's schedule, such as \"3.2.unaware\", not \"{text}\""
                )
            })
        };

        Ok(Self {
            replay: options.replay.as_deref().map(parse).transpose()?,
            run: new_run(Plan::WarmUp, &options, Duration::ZERO),
            options,
            is_run_checked: false,
            failure: None,
            unpaused: Party::default(),
            slowest_step: Duration::ZERO,
            deadlocked_since: None,
            rival_has_more_points: false,
            has_rival_succeeded: false,
            coverage: Coverage::default(),
            blocked: 0,
        })
    }

    /// Reports that a side is at a point. Returns whether it may go on at once; otherwise it waits for
    /// [`Action::Resume`].
    #[must_use]
    pub fn reach(&mut self, side: Side, point: Point<'_>) -> bool {
        self.run.reach(side, point)
    }

    /// Reports what a side has done. Nothing may follow its [`Event::Ended`].
    pub fn handle(&mut self, side: Side, event: Event) {
        if let Event::Ended(Ending::Failed, text) = &event {
            self.failure.get_or_insert_with(|| Failure::Error(side, text.clone()));
        }
        self.run.handle(side, event);
    }

    /// Gives the answer to [`Action::AskIfBlocked`].
    pub fn answered(&mut self, is_blocked: bool) {
        if is_blocked && !self.run.first.has_started {
            self.failure = Some(Failure::AlwaysBlocked);
        }
        self.run.detector.answered(is_blocked);
    }

    /// Reports that the [`Action::Check`] has failed with this message.
    pub fn check_failed(&mut self, message: &str) {
        self.failure = Some(Failure::Check(message.into()));
    }

    /// Returns the next action. `elapsed` is the time since the exploration began.
    pub fn next(&mut self, elapsed: Duration) -> Action {
        self.try_next(elapsed).unwrap_or_else(|failure| {
            let first = self.failure.take().unwrap_or(failure);
            first.explain(&self.run, &self.options)
        })
    }

    fn try_next(&mut self, elapsed: Duration) -> Result<Action, Failure> {
        loop {
            self.enforce_limits(elapsed)?;
            if let Some(action) = self.run.next(elapsed) {
                return Ok(action);
            }

            match self.after_run()? {
                Next::Check => {
                    self.is_run_checked = true;
                    return Ok(Action::Check);
                }
                Next::Run(plan) => {
                    self.run = new_run(plan, &self.options, self.slowest_step);
                    self.is_run_checked = false;
                }
                Next::Pass => {
                    let schedules = self.coverage.done;
                    return Ok(Action::Pass { schedules, blocked: self.blocked });
                }
            }
        }
    }

    fn enforce_limits(&mut self, elapsed: Duration) -> Result<(), Failure> {
        let timeout = self.options.timeout.unwrap_or(DEFAULT_TIMEOUT);
        if elapsed >= timeout {
            return Err(Failure::TimedOut(timeout, self.coverage));
        }
        if self.run.has_too_many_points() {
            return Err(Failure::TooManyPoints(max_points(&self.options)));
        }

        let since = self.deadlocked_since.unwrap_or(elapsed);
        self.deadlocked_since = self.run.looks_deadlocked().then_some(since);
        if self.run.looks_deadlocked() && elapsed.saturating_sub(since) >= DEADLOCK_AFTER {
            return Err(Failure::Deadlock);
        }
        Ok(())
    }

    fn after_run(&mut self) -> Result<Next, Failure> {
        if let Some(failure) = self.failure.take() {
            return Err(failure);
        }

        let was_refused = self.run.first.ending != Some(Ending::Returned);
        if was_refused && !self.run.has_paused_first {
            return Err(Failure::RefusedWithoutPause);
        }

        match self.run.plan {
            Plan::WarmUp => {
                self.unpaused = self.run.first.clone();
                Ok(Next::Run(Plan::InSequence))
            }
            Plan::InSequence => self.after_sequence(),
            Plan::Paused(_) if !self.run.has_paused_first => self.after_last_point(),
            Plan::Paused(_) if !self.is_run_checked => Ok(Next::Check),
            Plan::Paused(schedule) => self.after_schedule(schedule),
        }
    }

    fn after_sequence(&mut self) -> Result<Next, Failure> {
        let first = &self.run.first;
        if first.has_done_less_than(&self.unpaused) && !self.options.points_may_vary {
            return Err(Failure::FewerPoints { expected: self.unpaused.points_passed });
        }
        if first.names.is_empty() {
            return Err(Failure::NoLock);
        }
        if first.points_under_lock == 0 {
            return Err(Failure::NoPointUnderLock);
        }
        if !self.is_run_checked {
            return Ok(Next::Check);
        }

        self.coverage.measure(first, &self.run.rival, self.replay.is_some());
        self.unpaused = first.clone();
        self.slowest_step = self.run.detector.longest_silence();
        Ok(Next::Run(Plan::Paused(self.replay.unwrap_or(Schedule::FIRST))))
    }

    fn after_schedule(&mut self, schedule: Schedule) -> Result<Next, Failure> {
        self.count_run();
        if self.replay.is_some() {
            let fits = self.run.was_blocked || schedule.rival_pause <= self.run.rival.next_point();
            return if fits { Ok(Next::Pass) } else { Err(Failure::NoSuchPause) };
        }

        let limit = self.options.max_schedules.unwrap_or(DEFAULT_MAX_SCHEDULES);
        if self.coverage.done > limit {
            return Err(Failure::TooManySchedules(limit, self.coverage.within(limit)));
        }

        // A side that holds no lock at its pause has no loss to learn of.
        let next = if !schedule.is_aware && !self.run.expired.is_empty() {
            schedule.aware()
        } else if self.rival_has_more_points {
            schedule.next_rival_pause()
        } else {
            schedule.next_pause()
        };

        if !next.is_aware {
            self.rival_has_more_points = false;
        }
        if next.pause != schedule.pause {
            self.coverage.finish_point(!self.run.expired.is_empty());
        }
        Ok(Next::Run(Plan::Paused(next)))
    }

    fn count_run(&mut self) {
        let Run { rival, expired, .. } = &self.run;
        let took_over = expired.iter().any(|grant| rival.has_acquired(&grant.name));

        if took_over && rival.ending == Some(Ending::Returned) {
            self.has_rival_succeeded = true;
        }
        if self.run.has_paused_rival {
            self.rival_has_more_points = true;
        }
        self.coverage.done = self.coverage.done.saturating_add(1);
        self.blocked = self.blocked.saturating_add(self.run.was_blocked.into());
    }

    /// The first side has ended before its pause, so it has been paused at every point.
    const fn after_last_point(&self) -> Result<Next, Failure> {
        if self.replay.is_some() {
            return Err(Failure::NoSuchPause);
        }
        let expected = self.unpaused.points_passed;
        if self.run.first.points_passed < expected && !self.options.points_may_vary {
            return Err(Failure::FewerPoints { expected });
        }
        if !self.has_rival_succeeded {
            return Err(Failure::NoRivalSucceeded);
        }
        Ok(Next::Pass)
    }
}

fn new_run(plan: Plan, options: &Options, slowest_step: Duration) -> Run {
    Run::new(plan, BlockDetector::new(options, slowest_step), max_points(options))
}

/// Each point has at least one schedule. A lower limit of schedules gets its own message.
fn max_points(options: &Options) -> u32 {
    options.max_schedules.unwrap_or_default().max(DEFAULT_MAX_SCHEDULES)
}
