//! The ways in which the pause test fails, and the messages that explain them.
//!
//! Messages call the function that is paused and loses its lease A, or "the work". They call the
//! function that acquires the lock next B, or "the rival". Each of the two is a *side*.

use alloc::{
    format,
    string::{String, ToString as _},
};
use core::time::Duration;

use crate::{
    Action, Ending, Language, Options, Side, coverage::Coverage, run::Run, schedule::Plan,
    timeline::printable,
};

const LOSS_IS_NO_ROLLBACK: &str = "A lost lease does not mean that nothing was written: a holder can \
     commit first and learn of its loss afterwards. The check must allow for both.";

/// Why the test failed. `summary` has the message of each variant.
#[derive(Debug)]
pub(crate) enum Failure {
    Check(String),
    Error(Side, String),
    Deadlock,
    AlwaysBlocked,
    NoLock,
    NoPointUnderLock,
    RefusedWithoutPause,
    FewerPoints { expected: u32 },
    NoRivalSucceeded,
    NoSuchPause,
    TooManySchedules(u32, Coverage),
    TooManyPoints(u32),
    TimedOut(Duration, Coverage),
}

impl Failure {
    /// Explains the failure with the timeline of `run`, which is the latest.
    pub(crate) fn explain(&self, run: &Run, options: &Options) -> Action {
        let replay = match run.plan {
            Plan::Paused(schedule) if run.has_paused_first && self.belongs_to_schedule() => {
                Some(schedule.to_string())
            }
            Plan::Paused(_) | Plan::WarmUp | Plan::InSequence => None,
        };

        let mut message = format!("{}\n\n{}", self.summary(run, options), run.timeline);
        if let Some(details) = self.details(run) {
            message.push_str(&format!("\n{details}\n"));
        }
        if let Some(replay) = &replay {
            message.push_str(&format!("\nTo run only this schedule, set replay to \"{replay}\"."));
        }

        Action::Fail { message: message.trim_end().into(), replay }
    }

    /// Returns whether replaying the run's schedule alone can repeat this failure.
    const fn belongs_to_schedule(&self) -> bool {
        matches!(
            self,
            Self::Check(_)
                | Self::Error(..)
                | Self::Deadlock
                | Self::TooManyPoints(_)
                | Self::TimedOut(..)
        )
    }

    fn summary(&self, run: &Run, options: &Options) -> String {
        let (max_schedules, is_blocked, blocked_after) = if options.language == Language::JavaScript
        {
            ("maxSchedules", "isBlocked", "blockedAfter")
        } else {
            ("max_schedules", "is_blocked", "blocked_after")
        };
        let running = run.running_side.letter();
        let given_store = if options.language == Language::Python {
            "the store that it is given, or a lazy store"
        } else {
            "the store that it is given"
        };
        let (watcher, empty_fence) = if options.has_database {
            ("the test", "remove the fence's row of each resource that is not named after its lock")
        } else {
            (is_blocked, "empty the fence's table")
        };

        match self {
            Self::Check(_) => format!("the check failed {}", situation(run)),
            Self::Error(side, _) => {
                format!("{} ended with an unexpected error {}", side.letter(), situation(run))
            }
            Self::Deadlock => format!(
                "A and B each wait for a lock that the other holds {}: acquire the locks in the \
                 same order, or as a multi-lock",
                situation(run)
            ),
            Self::AlwaysBlocked if options.has_database => format!(
                "a statement was waiting for a lock before the work had started, according to the \
                 database or {is_blocked}: use a database that nothing else uses"
            ),
            Self::AlwaysBlocked => format!(
                "{is_blocked} returned true before the work had started: it must count only \
                 statements that wait for a lock, in a database that nothing else uses"
            ),
            Self::NoLock => format!(
                "nothing was tested, because the work took no lock: it must use {given_store}"
            ),
            Self::NoPointUnderLock if options.has_database => {
                "nothing was tested, because the work \
                 sent no statement through the given database, and reached no checkpoint, while it \
                 held its lock: pass the database that it uses"
                    .into()
            }
            Self::NoPointUnderLock => "nothing was tested, because the work reached no checkpoint \
                 while it held its lock: call one before and after each read and write, in the \
                 work's own thread or task"
                .into(),
            Self::RefusedWithoutPause => format!(
                "the work was refused although it was not paused: tokens start at 1 in each run, so \
                 setup must {empty_fence}"
            ),
            Self::FewerPoints { expected } => format!(
                "the work is not repeatable: it passed {expected} points in an earlier run, and only \
                 {} in this one; setup must restore all of its data, and {empty_fence}",
                run.first.points_passed
            ),
            Self::NoRivalSucceeded => format!(
                "nothing was tested, because no rival took an expired lock over and then returned \
                 normally: it must take the same lock, in {given_store}"
            ),
            Self::NoSuchPause => {
                "the schedule to replay does not fit, because a side ended before its \
                 pause: remove replay"
                    .into()
            }
            Self::TooManySchedules(limit, coverage) => format!(
                "not every schedule was tested, because there are more than {limit}: use fewer \
                 checkpoints, or raise {max_schedules}\n\n{coverage}"
            ),
            Self::TooManyPoints(limit) => format!(
                "not every schedule was tested, because {running} passed {limit} points without \
                 ending: limit its loops, or raise {max_schedules}"
            ),
            Self::TimedOut(limit, coverage) => format!(
                "not every schedule was tested, because the timeout of {limit:?} passed at \
                 {running}'s step: raise it, or if {running} waits for something that \
                 {watcher} does not see, such as a pool or a mutex, set {blocked_after}\n\n{coverage}"
            ),
        }
    }

    fn details(&self, run: &Run) -> Option<String> {
        if let Self::Error(side, text) = self {
            return Some(format!("{} failed with: {}", side.letter(), printable(text.trim_end())));
        }

        let Self::Check(text) = self else { return None };
        let details = format!("The check said: {}", printable(text.trim_end()));
        let was_lost = run.first.ending == Some(Ending::LeaseLost);
        Some(if was_lost { format!("{details}\n\n{LOSS_IS_NO_ROLLBACK}") } else { details })
    }
}

/// Describes where the run was paused, as the end of a sentence.
fn situation(run: &Run) -> String {
    match run.plan {
        Plan::Paused(schedule) if run.has_paused_first => {
            format!(
                "after A (the work) was paused at point {}, and B (the rival) ran",
                schedule.pause
            )
        }
        Plan::InSequence if run.rival.has_started => {
            "without any pause, when B (the rival) ran after A (the work)".into()
        }
        Plan::Paused(_) | Plan::WarmUp | Plan::InSequence => "without any pause".into(),
    }
}
