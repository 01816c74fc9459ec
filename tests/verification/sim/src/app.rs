//! The simulated application on top of a machine.

use tenure_core::{Event, Token};

use crate::{clock::Micros, random::Random, scenario::AppPlan};

/// The chance, at each step, that a holder installs its token again.
const REINSTALL_PPM: u32 = 20_000;

/// The application that uses one machine. It acquires the lease, writes to the resource, and
/// releases the lease, in a loop.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct App {
    stage: Stage,
    /// Whether it has acquired the lease since the faults stopped. It then does not acquire again.
    pub(crate) served: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Idle,
    Waiting,
    Holding {
        token: Token,
        /// Whether the resource has accepted the token, so that writes may start.
        installed: bool,
        until: Micros,
    },
    /// Released, lost or denied, and waiting for `Closed`.
    Ending,
}

/// The application's action in one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Nothing,
    Acquire(WaitPlan),
    Release,
    Cancel,
    Write(Token),
    Install(Token),
}

/// How long an acquisition may wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitPlan {
    Once,
    For(Micros),
    Forever,
}

impl App {
    /// Chooses the application's next action.
    pub(crate) fn step(
        &mut self,
        now: Micros,
        plan: &AppPlan,
        faults_stopped: bool,
        random: &mut Random,
    ) -> Action {
        // Sometimes acquire while the machine is still in use.
        if !faults_stopped && self.stage != Stage::Idle && random.chance(plan.reacquire_chance) {
            return Action::Acquire(WaitPlan::Forever);
        }

        match self.stage {
            Stage::Idle if faults_stopped && self.served => Action::Nothing,
            Stage::Idle => {
                self.stage = Stage::Waiting;
                Action::Acquire(match random.between(0, 3) {
                    _ if faults_stopped => WaitPlan::Forever,
                    0 => WaitPlan::Once,
                    // The timeout is up to 36 s, and zero in a tenth of the cases.
                    1 => WaitPlan::For(random.between(0, 40_000_000).saturating_sub(4_000_000)),
                    _ => WaitPlan::Forever,
                })
            }
            Stage::Waiting if !faults_stopped && random.chance(plan.cancel_chance) => {
                release_or_cancel(random)
            }
            Stage::Waiting | Stage::Ending => Action::Nothing,
            Stage::Holding { until, .. } if now >= until => release_or_cancel(random),
            // Sometimes install again, as an application does after a lost reply.
            Stage::Holding { token, installed: true, .. } if random.chance(REINSTALL_PPM) => {
                Action::Install(token)
            }
            Stage::Holding { token, installed: true, .. } => Action::Write(token),
            Stage::Holding { installed: false, .. } => Action::Nothing,
        }
    }

    /// Handles an event. For `Acquired`, returns the token to install at the resource.
    pub(crate) fn on_event(
        &mut self,
        event: Event,
        now: Micros,
        plan: &AppPlan,
        faults_stopped: bool,
        random: &mut Random,
    ) -> Option<Token> {
        match event {
            Event::Acquired { token, .. } => {
                let hold =
                    random.between(1, if faults_stopped { plan.hold / 4 } else { plan.hold });
                self.stage = Stage::Holding { token, installed: false, until: now + hold };
                if faults_stopped {
                    self.served = true;
                }
                return Some(token);
            }
            Event::Denied { reason: tenure_core::DenyReason::InUse } => {}
            Event::Lost { .. } | Event::Denied { .. } | Event::Released { .. } => {
                self.stage = Stage::Ending;
            }
            Event::Closed => self.stage = Stage::Idle,
            // Ignore warnings on purpose: the worst case is to write until the lease is lost.
            _ => {}
        }
        None
    }

    /// Handles the resource's reply to an install. If the token was refused, releases the lease.
    pub(crate) fn installed(&mut self, offered: Token, accepted: bool) -> Action {
        match &mut self.stage {
            Stage::Holding { token, installed, .. } if *token == offered => {
                *installed = accepted;
                if accepted { Action::Nothing } else { Action::Release }
            }
            Stage::Holding { .. } | Stage::Idle | Stage::Waiting | Stage::Ending => Action::Nothing,
        }
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.stage == Stage::Waiting
    }

    /// Returns the application's state after a crash.
    pub(crate) fn restarted(&self) -> Self {
        Self { served: self.served, ..Self::default() }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.served && self.stage == Stage::Idle
    }
}

/// Picks one at random, because both must work while waiting and while holding.
fn release_or_cancel(random: &mut Random) -> Action {
    if random.coin() { Action::Release } else { Action::Cancel }
}
