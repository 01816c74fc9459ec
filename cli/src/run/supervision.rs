//! Follows the lease while the command runs, and keeps the watchdog's deadlines up to date.

use std::{future::pending, time::Duration};

use nix::{
    libc,
    sys::signal::{Signal, raise},
    unistd::{Pid, getpid},
};
use tenure::{Basis, Clock, Instant, LossReason, Status, SystemClock};
use tenure_core::{JobInput, JobProgress, TimeLimit};
use tokio::{sync::watch, time::sleep};

use super::{
    grant::Grant,
    keeper::{End, Keeper},
    report::Report,
    signals::Signals,
    terminal::suspend,
    wire::{Leftovers, Limits, Note, Order},
};
use crate::exit::{self, Failure};

/// How a command ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// It exited by itself, with this code.
    Exited(u8),
    /// It was ended by a Ctrl-C that was also meant for the caller of `tenure`.
    Interrupted,
    /// It was stopped, because its lease could not be kept.
    Lost,
    /// It was stopped at the limit of `--at-most`.
    TimedOut,
}

/// Whether a command has done its work. Unlike its [`Ending`], this ignores a lease that was lost only
/// after the command had ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// It ran to its own end, and exited 0.
    Done,
    /// It exited 0, but after a termination signal.
    CutShort,
    Failed,
}

/// Sends the watchdog deadlines and signals until the command is gone. `last_failure` holds the
/// error of the last failed request.
pub(super) async fn supervise(
    guard: &dyn Grant,
    basis: Basis,
    plan: Plan,
    mut keeper: Keeper,
    signals: &mut Signals,
    last_failure: &watch::Receiver<Failure>,
    report: &Report,
) -> Result<(Ending, Work), Failure> {
    // Reports why the command is being stopped, unless that has been done. Returns the new state.
    let stopping = |state: LeaseState, limits: Limits, remaining| {
        if state.is_final() {
            return state;
        }
        let reached_time_limit =
            plan.at_most.filter(|(_, limit)| limit.due() == Some(limits.term_at));
        if let Some((length, _)) = reached_time_limit {
            report.timed_out(length);
            return LeaseState::TimedOut;
        }
        let error = (state == LeaseState::AtRisk).then(|| last_failure.borrow().clone());
        report.stopping(remaining, error.as_ref());
        LeaseState::Ending
    };

    let mut status = guard.status();
    let mut limits = plan.limits(basis);
    let mut state = LeaseState::Held;
    let mut failures = last_failure.clone();
    // The kinds of failure that have been reported since the last good renewal.
    let mut causes = Vec::new();
    let mut interrupted = false;
    let mut done = false;
    // Only the watchdog sees the command's signals and its end in their true order.
    let mut job = JobProgress::default();
    // Set if the command has exited, and its leftover processes are being stopped. Losing the lease
    // after that does not change the outcome.
    let mut exited_by_itself = false;

    keeper.order(Order::Stop(limits));
    loop {
        tokio::select! {
            biased;
            note = keeper.next_note() => match note {
                Some(Note::Stopping) => {
                    job.handle(JobInput::Stop);
                    state = stopping(state, limits, guard.remaining().unwrap_or_default());
                }
                // The shell sees its job as suspended only once this process stops too. Without a
                // shell, the command is continued at once.
                Some(note @ (Note::Suspended | Note::SuspendedItself)) => {
                    suspend(if note == Note::Suspended { Pid::from_raw(0) } else { getpid() });
                    keeper.order(Order::Signal(libc::SIGCONT));
                }
                Some(Note::WantsTerminal) => {
                    let _best_effort = raise(Signal::SIGSTOP);
                }
                Some(Note::Leftovers) => {
                    exited_by_itself = plan.leftovers == Leftovers::Stop && !state.is_final();
                    report.leftovers(plan.leftovers);
                }
                Some(Note::Interrupted) => interrupted = true,
                Some(Note::CtrlC) => exit::interrupt_caller(),
                Some(Note::Signalled) => job.handle(JobInput::Stop),
                Some(Note::Done) => {
                    job.handle(JobInput::Ended);
                    done = true;
                }
                None => break,
            },
            // Each change is sent to the watchdog first, because reporting it may block.
            Some(new_status) = status.changed() => match new_status {
                Status::Held { basis } => {
                    limits = plan.limits(basis);
                    keeper.order(Order::Stop(limits));
                    if state == LeaseState::AtRisk {
                        state = LeaseState::Held;
                        report.recovered(guard.remaining());
                    }
                }
                Status::AtRisk => {
                    // Another of several leases may have been renewed meanwhile.
                    if let Some(basis) = guard.basis() {
                        limits = plan.limits(basis);
                        keeper.order(Order::Stop(limits));
                    }
                    if state == LeaseState::Held {
                        state = LeaseState::AtRisk;
                        let error = failures.borrow_and_update().clone();
                        causes = vec![error.kind];
                        report.at_risk(guard.remaining(), &error);
                    }
                }
                Status::Stopping { until } => {
                    // A session lock has no deadline until this point.
                    limits = plan.limits(Basis::Term { until });
                    keeper.order(Order::Stop(limits));
                    let remaining = until.saturating_since(SystemClock::default().now());
                    state = stopping(state, limits, remaining);
                }
                Status::Lost { reason } => {
                    let mut at_once = plan.at_once(SystemClock::default().now());
                    if exited_by_itself {
                        // The watchdog has an earlier limit of its own. Killing it for being a
                        // moment late would lose the command's exit code.
                        at_once.kill_at = plan.at_once(at_once.kill_at).kill_at;
                    }
                    limits.term_at = at_once.term_at;
                    limits.kill_at = limits.kill_at.min(at_once.kill_at);
                    keeper.order(Order::Stop(limits));
                    if state != LeaseState::TimedOut {
                        state = LeaseState::Ending;
                    }
                    report.lost(plan.reported(reason));
                }
                Status::Released | _ => {}
            },
            // A broken connection may be followed by a refused login, which is what needs repair.
            Ok(()) = failures.changed(), if state == LeaseState::AtRisk => {
                let error = failures.borrow_and_update().clone();
                if !causes.contains(&error.kind) {
                    causes.push(error.kind);
                    report.at_risk(guard.remaining(), &error);
                }
            }
            signal = signals.next() => keeper.order(Order::Signal(signal)),
            () = plan.overdue(limits) => {
                keeper.kill();
                if plan.time_limit() == limits {
                    state = stopping(state, limits, Duration::ZERO);
                }
            }
        }
    }

    let end = keeper.finish(done).map_err(Failure::system)?;
    let ending = match (state, end) {
        (LeaseState::TimedOut, _) => Ending::TimedOut,
        (LeaseState::Ending, _) if !exited_by_itself => Ending::Lost,
        (_, End::Exited(_)) if interrupted => Ending::Interrupted,
        (_, End::Exited(code)) => Ending::Exited(code),
        (_, End::WatchdogDied) => {
            return Err(Failure::system("the watchdog has died, so the command was killed"));
        }
    };
    let work = match end {
        End::Exited(0) if job.was_told_to_stop() => Work::CutShort,
        End::Exited(0) => Work::Done,
        End::Exited(_) | End::WatchdogDied => Work::Failed,
    };
    Ok((ending, work))
}

/// The state of the lease, as far as it has been reported to the user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LeaseState {
    Held,
    AtRisk,
    /// Lost, or about to be: the command is being stopped.
    Ending,
    /// The command is being stopped because of `--at-most`.
    TimedOut,
}

impl LeaseState {
    const fn is_final(self) -> bool {
        matches!(self, Self::Ending | Self::TimedOut)
    }
}

/// The settings that decide when a command is stopped.
#[derive(Clone, Copy, Debug)]
pub(super) struct Plan {
    pub(super) grace: Duration,
    pub(super) leftovers: Leftovers,
    /// The value of `--at-most`, and its limit. The watchdog enforces that like the end of the lease,
    /// and the lock is released only when the command is gone.
    pub(super) at_most: Option<(Duration, TimeLimit)>,
    pub(super) on_file_store: bool,
}

impl Plan {
    /// Returns the reason to show the user. A file lock's session ends only when its file is gone.
    pub(super) fn reported(self, reason: LossReason) -> LossReason {
        if self.on_file_store && reason == LossReason::SessionLost {
            LossReason::Gone
        } else {
            reason
        }
    }

    /// Returns when to stop the command, for the lease or the time limit, whichever ends first.
    fn limits(self, basis: Basis) -> Limits {
        let lease = match basis {
            Basis::Term { until } => ending_by(until, self.grace),
            // A session ends without notice.
            Basis::Session { .. } | _ => Limits::NONE,
        };
        let limit = self.time_limit();
        Limits {
            term_at: lease.term_at.min(limit.term_at),
            kill_at: lease.kill_at.min(limit.kill_at),
        }
    }

    fn time_limit(self) -> Limits {
        let limits = |(_, limit): (_, TimeLimit)| {
            let kill_at = before(limit.end(), margin(limit.grace()));
            Some(Limits { term_at: limit.due()?, kill_at })
        };
        self.at_most.and_then(limits).unwrap_or(Limits::NONE)
    }

    /// Returns limits that send TERM now, and KILL after the grace period.
    fn at_once(self, now: Instant) -> Limits {
        Limits { term_at: now, kill_at: now.checked_add(self.grace).unwrap_or(Instant::NEVER) }
    }

    /// Resolves when the watchdog is late in killing the command, by half the margin.
    async fn overdue(self, limits: Limits) {
        if limits.kill_at == Instant::NEVER {
            return pending().await;
        }
        let left = limits.kill_at.saturating_since(SystemClock::default().now());
        sleep(left.saturating_add(margin(self.grace) / 2)).await;
    }
}

/// Returns limits that send TERM when the grace period begins, and KILL in time for `deadline`.
fn ending_by(deadline: Instant, grace: Duration) -> Limits {
    Limits { term_at: before(deadline, grace), kill_at: before(deadline, margin(grace)) }
}

/// Returns how long before the deadline the job is killed.
fn margin(grace: Duration) -> Duration {
    (grace / 4).min(Duration::from_millis(200))
}

fn before(instant: Instant, span: Duration) -> Instant {
    let span = u64::try_from(span.as_micros()).unwrap_or(u64::MAX);
    Instant::from_micros(instant.as_micros().saturating_sub(span))
}
