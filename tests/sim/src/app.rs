use tenure_core::{Event, Token};

use crate::{clock::Micros, random::Random, scenario::AppPlan};

/// The application behind one machine: it wants the lease, works under it, gives it back.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct App {
    stage: Stage,
    /// It has had the lease since the weather became calm, and wants no more.
    pub(crate) served: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Idle,
    Waiting,
    Holding {
        token: Token,
        /// The fence was raised, so writing may begin.
        installed: bool,
        until: Micros,
    },
    /// Given back or lost; something may still be owed.
    Ending,
}

/// What it does at one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Nothing,
    Acquire(WaitPlan),
    Release,
    Cancel,
    Write(Token),
    Install(Token),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitPlan {
    Once,
    For(Micros),
    Forever,
}

impl App {
    pub(crate) fn step(
        &mut self,
        now: Micros,
        plan: &AppPlan,
        faults_stopped: bool,
        random: &mut Random,
    ) -> Action {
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
                    1 => WaitPlan::For(random.between(0, 40_000_000).saturating_sub(4_000_000)),
                    _ => WaitPlan::Forever,
                })
            }
            Stage::Waiting if !faults_stopped && random.chance(plan.cancel_chance) => {
                release_or_cancel(random)
            }
            Stage::Waiting | Stage::Ending => Action::Nothing,
            Stage::Holding { until, .. } if now >= until => release_or_cancel(random),
            // Whether the last installation was heard of, one cannot always know.
            Stage::Holding { token, installed: true, .. } if random.chance(20_000) => {
                Action::Install(token)
            }
            Stage::Holding { token, installed: true, .. } => Action::Write(token),
            Stage::Holding { installed: false, .. } => Action::Nothing,
        }
    }

    /// Returns the token to install, where there is one.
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
                self.served |= faults_stopped;
                return Some(token);
            }
            Event::Denied { reason: tenure_core::DenyReason::InUse } => {}
            Event::Lost { .. } | Event::Denied { .. } | Event::Released { .. } => {
                self.stage = Stage::Ending;
            }
            Event::Closed => self.stage = Stage::Idle,
            // A careless application: it works on until the lease is gone.
            _ => {}
        }
        None
    }

    /// The resource has answered the holder of `token`. A refused one has nothing to do here.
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

    /// The same application in a new process.
    pub(crate) fn restarted(&self) -> Self {
        Self { served: self.served, ..Self::default() }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.served && self.stage == Stage::Idle
    }
}

/// `Release` while waiting and `Cancel` while holding are to do what was meant.
fn release_or_cancel(random: &mut Random) -> Action {
    if random.coin() { Action::Release } else { Action::Cancel }
}
