use std::{future::pending, time::Duration};

use nix::{
    libc,
    sys::signal::{Signal, raise},
    unistd::{Pid, getpid},
};
use tenure::{Basis, Clock, Guard, Instant, LossReason, Status, SystemClock};
use tokio::{sync::watch, time::sleep};

use super::{
    keeper::{End, Keeper},
    report::Report,
    signals::Signals,
    terminal::suspend,
    wire::{Leftovers, Limits, Note, Order},
};
use crate::exit::Failure;

/// How it ended with a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// By itself, with this code.
    Exited(u8),
    /// By a ^C that was meant for whoever started `tenure`, too.
    Interrupted,
    /// It was stopped, because its lease could not be kept.
    Lost,
}

/// Feeds the watchdog until the command is gone. `trouble` is what the store says in place of a renewal.
pub(super) async fn supervise(
    guard: &Guard,
    basis: Basis,
    plan: Plan,
    mut keeper: Keeper,
    signals: &mut Signals,
    trouble: &watch::Receiver<String>,
    report: &Report,
) -> Result<Ending, Failure> {
    let tell_stopping = |standing, remaining| {
        let error = (standing == Standing::AtRisk).then(|| trouble.borrow().clone());
        if standing != Standing::Ending {
            report.stopping(remaining, error.as_deref());
        }
    };
    let mut status = guard.status();
    let mut limits = plan.limits(basis);
    let mut standing = Standing::Held;
    let (mut interrupted, mut done) = (false, false);
    // Then losing the lease while the leftovers are stopped does not change the outcome.
    let mut exited_by_itself = false;
    keeper.order(Order::Stop(limits));
    loop {
        tokio::select! {
            biased;
            note = keeper.note() => match note {
                Some(Note::Stopping) => {
                    tell_stopping(standing, guard.remaining().unwrap_or_default());
                    standing = Standing::Ending;
                }
                // Only now the shell can see that its job was suspended. Where there is none, the command goes on.
                Some(note @ (Note::Suspended | Note::SuspendedItself)) => {
                    suspend(if note == Note::Suspended { Pid::from_raw(0) } else { getpid() });
                    keeper.order(Order::Signal(libc::SIGCONT));
                }
                Some(Note::WantsTerminal) => {
                    let _goes_on = raise(Signal::SIGSTOP);
                }
                Some(Note::Leftovers) => {
                    exited_by_itself =
                        plan.leftovers == Leftovers::Stop && standing != Standing::Ending;
                    report.leftovers(plan.leftovers);
                }
                Some(Note::Interrupted) => interrupted = true,
                Some(Note::Done) => done = true,
                None => break,
            },
            // The watchdog hears of it before people do: to tell them may take a while.
            Some(now) = status.changed() => match now {
                Status::Held { basis } => {
                    limits = plan.limits(basis);
                    keeper.order(Order::Stop(limits));
                    if standing == Standing::AtRisk {
                        standing = Standing::Held;
                        report.recovered(guard.remaining());
                    }
                }
                Status::AtRisk => {
                    standing = Standing::AtRisk;
                    report.at_risk(guard.remaining(), &trouble.borrow());
                }
                Status::Stopping { until } => {
                    // Only now a session has a deadline.
                    limits = plan.limits(Basis::Term { until });
                    keeper.order(Order::Stop(limits));
                    tell_stopping(standing, until.saturating_since(SystemClock::default().now()));
                    standing = Standing::Ending;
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
                    standing = Standing::Ending;
                    report.lost(plan.reported(reason));
                }
                Status::Released | _ => {}
            },
            signal = signals.next() => keeper.order(Order::Signal(signal)),
            () = plan.overdue(limits) => keeper.kill(),
        }
    }
    let end = keeper.finish(done).await.map_err(Failure::system)?;
    match (standing, end) {
        (Standing::Ending, _) if !exited_by_itself => Ok(Ending::Lost),
        (_, End::Exited(_)) if interrupted => Ok(Ending::Interrupted),
        (_, End::Exited(code)) => Ok(Ending::Exited(code)),
        (_, End::WatchdogDied) => {
            Err(Failure::system("the watchdog has died, so the command was killed"))
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    Held,
    AtRisk,
    /// Lost, or about to be: the command is being stopped.
    Ending,
}

/// When a command is to be stopped, as its lease stands.
#[derive(Clone, Copy, Debug)]
pub(super) struct Plan {
    pub(super) grace: Duration,
    pub(super) leftovers: Leftovers,
    pub(super) on_file_store: bool,
}

impl Plan {
    /// A file lock's session ends only when its file is gone, so that is what the user is told.
    pub(super) fn reported(self, reason: LossReason) -> LossReason {
        if self.on_file_store && reason == LossReason::SessionLost {
            LossReason::Gone
        } else {
            reason
        }
    }

    /// TERM when the grace begins; KILL early enough to be over by the deadline.
    fn limits(self, basis: Basis) -> Limits {
        match basis {
            Basis::Term { until } => {
                Limits { term_at: before(until, self.grace), kill_at: before(until, self.margin()) }
            }
            // A session ends without notice.
            Basis::Session { .. } | _ => Limits::NONE,
        }
    }

    /// TERM now, and KILL after no more than the grace.
    fn at_once(self, now: Instant) -> Limits {
        Limits { term_at: now, kill_at: now.checked_add(self.grace).unwrap_or(Instant::NEVER) }
    }

    /// How long before the deadline everything is killed.
    fn margin(self) -> Duration {
        (self.grace / 4).min(Duration::from_millis(200))
    }

    /// Resolves when the watchdog should have killed the command, and was late by half the margin.
    async fn overdue(self, limits: Limits) {
        if limits.kill_at == Instant::NEVER {
            return pending().await;
        }
        let left = limits.kill_at.saturating_since(SystemClock::default().now());
        sleep(left.saturating_add(self.margin() / 2)).await;
    }
}

fn before(instant: Instant, span: Duration) -> Instant {
    let span = u64::try_from(span.as_micros()).unwrap_or(u64::MAX);
    Instant::from_micros(instant.as_micros().saturating_sub(span))
}
