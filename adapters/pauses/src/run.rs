//! One run of the pause test's two functions, which are called *sides*.
//!
//! The first side loses its lease while it is paused, and the rival acquires the lock next. A
//! *point* is a place at which a side can be paused, and a *schedule* picks one for each side.
//!
//! Only the running side passes its points. The other side stops at the next point that it reaches.
//! The order of their steps therefore depends on the schedule, and not on the machine's speed.

use alloc::{collections::VecDeque, format, string::String, vec::Vec};
use core::time::Duration;

use crate::{
    Action, Ending, Event, Grant, Point, Side,
    blocking::BlockDetector,
    party::{Party, Reached},
    schedule::Plan,
    timeline::{Timeline, one_line},
};

/// The state of one run, which decides the driver's next action.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) plan: Plan,
    pub(crate) first: Party,
    pub(crate) rival: Party,
    pub(crate) timeline: Timeline,
    pub(crate) detector: BlockDetector,
    /// The side that may pass its points.
    pub(crate) running_side: Side,
    /// The grants that the first side held when it was paused.
    pub(crate) expired: Vec<Grant>,
    pub(crate) has_paused_first: bool,
    pub(crate) has_paused_rival: bool,
    pub(crate) was_blocked: bool,
    max_points: u32,
    phase: Phase,
    actions: VecDeque<Action>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The first side runs up to its pause.
    Lead,
    /// The rival runs up to its pause.
    Takeover,
    /// Each side runs until it has ended or is blocked.
    Finish,
    Ended,
}

impl Run {
    pub(crate) fn new(plan: Plan, detector: BlockDetector, max_points: u32) -> Self {
        let mut actions = VecDeque::from([Action::Setup]);
        if plan == Plan::WarmUp && detector.can_ask() {
            actions.push_back(Action::AskIfBlocked);
        }

        Self {
            plan,
            first: Party::default(),
            rival: Party::default(),
            timeline: Timeline::default(),
            detector,
            running_side: Side::First,
            expired: Vec::new(),
            has_paused_first: false,
            has_paused_rival: false,
            was_blocked: false,
            max_points,
            phase: Phase::Lead,
            actions,
        }
    }

    pub(crate) const fn party(&self, side: Side) -> &Party {
        match side {
            Side::First => &self.first,
            Side::Rival => &self.rival,
        }
    }

    /// Returns whether the running side is probably in a loop that never ends.
    pub(crate) const fn has_too_many_points(&self) -> bool {
        self.party(self.running_side).points_passed >= self.max_points
    }

    /// Returns whether each side has been refused a lock, and holds another one.
    pub(crate) fn looks_deadlocked(&self) -> bool {
        let is_stuck = |party: &Party| party.waits_for_lock && !party.grants.is_empty();
        is_stuck(&self.first) && is_stuck(&self.rival)
    }

    /// Records that a side is at a point. Returns whether it may go on at once; otherwise it waits
    /// for [`Action::Resume`].
    pub(crate) fn reach(&mut self, side: Side, point: Point<'_>) -> bool {
        self.detector.reset();
        let party = self.party_mut(side);
        party.waits_for_lock = false;
        party.waiting_at.push_back(point.into());

        let is_next = side == self.running_side && self.party(side).waiting_at.len() == 1;
        let must_stop = self.is_at_pause() || self.has_too_many_points() || self.needs_settling();
        let may_continue = is_next && !must_stop;
        if may_continue {
            self.pass_point();
        }
        may_continue
    }

    /// Records an event of one side.
    pub(crate) fn handle(&mut self, side: Side, event: Event) {
        match event {
            Event::Granted(grant) => self.granted(side, grant),
            Event::Released(grant) => {
                self.log(side, format!(" releases {}", quoted(&grant)));
                self.party_mut(side).grants.retain(|held| *held != grant);
            }
            // A waiter's repeated attempts do not count as progress.
            Event::Busy if self.party(side).waits_for_lock => return,
            Event::Busy => {
                self.party_mut(side).waits_for_lock = true;
                self.log(side, " finds the lock held".into());
            }
            Event::Step(text) => self.log(side, format!(" {}", one_line(&text))),
            Event::Ended(ending, text) => self.ended(side, ending, &text),
        }
        self.detector.reset();
    }

    /// Returns the driver's next action, or `None` once the run has ended.
    pub(crate) fn next(&mut self, now: Duration) -> Option<Action> {
        while self.actions.is_empty() && self.phase != Phase::Ended {
            self.advance(now);
        }
        self.actions.pop_front()
    }

    /// Takes one step for the running side, which may queue actions for the driver.
    fn advance(&mut self, now: Duration) {
        let side = self.running_side;
        let party = self.party(side);

        if !party.has_started {
            self.party_mut(side).has_started = true;
            self.actions.push_back(Action::Start(side));
        } else if party.ending.is_some() {
            self.after_end();
        } else if party.is_running() {
            self.watch_running_side(now);
        } else if self.is_at_pause() {
            self.pause();
        } else {
            self.resume_once_settled(now);
        }
    }

    /// Ends the run or switches sides, after the running side has ended.
    fn after_end(&mut self) {
        let has_failed = self.first.ending == Some(Ending::Failed);
        let needs_rival = self.plan == Plan::InSequence && !has_failed;
        let is_last = self.party(self.running_side.other()).ending.is_some();

        if is_last || (self.phase == Phase::Lead && !needs_rival) {
            self.phase = Phase::Ended;
        } else {
            self.switch_sides(Phase::Finish);
        }
    }

    /// Waits for the running side to reach a point, and switches sides if it is blocked.
    fn watch_running_side(&mut self, now: Duration) {
        let side = self.running_side;

        // Switching helps only if the other side waits at a point. Otherwise a blocked statement
        // may be the other side's own.
        if !self.party(side.other()).is_at_point() {
            self.actions.push_back(self.detector.measure(now));
            return;
        }

        if !self.party(side).waits_for_lock {
            if let Some(action) = self.detector.investigate(now) {
                self.actions.push_back(action);
                return;
            }
            self.log(side, format!(" is blocked by {}", side.other().letter()));
        }

        self.was_blocked = true;
        self.switch_sides(Phase::Finish);
    }

    /// Pauses the running side and switches sides. The first side's leases expire at its pause.
    fn pause(&mut self) {
        let side = self.running_side;
        let party = self.party(side);
        let label = party.waiting_at.front().map_or("", |point| &point.label);
        self.log(side, format!(" is paused at point {}: {label}", party.next_point()));
        self.party_mut(side).is_paused = true;

        if side == Side::Rival {
            self.has_paused_rival = true;
            return self.switch_sides(Phase::Finish);
        }

        self.has_paused_first = true;
        self.expired = self.first.grants.clone();
        if !self.expired.is_empty() {
            self.log(side, "'s lease expires".into());
            self.actions.push_back(Action::Expire);
        }
        self.switch_sides(Phase::Takeover);
    }

    fn resume_once_settled(&mut self, now: Duration) {
        if self.needs_settling()
            && let Some(action) = self.detector.investigate(now)
        {
            self.actions.push_back(action);
            return;
        }

        let side = self.running_side;
        if self.party(side).is_paused && side == Side::First && self.learns_of_loss() {
            self.actions.push_back(Action::RevealLoss);
        }
        self.pass_point();
        self.actions.push_back(Action::Resume(side));
    }

    /// Returns whether the other side may have been unblocked. Its statement would then race with the
    /// next step, so that must wait until the other side is at a point or is known to be blocked.
    ///
    /// Without the user's callback this would cost a timeout at each point, so it is left out.
    fn needs_settling(&self) -> bool {
        let other = self.party(self.running_side.other());
        self.detector.can_ask() && other.is_running() && !other.waits_for_lock
    }

    fn is_at_pause(&self) -> bool {
        let Plan::Paused(schedule) = self.plan else { return false };
        match self.phase {
            Phase::Lead => self.first.next_point() == schedule.pause,
            Phase::Takeover => self.rival.next_point() == schedule.rival_pause,
            Phase::Finish | Phase::Ended => false,
        }
    }

    fn learns_of_loss(&self) -> bool {
        matches!(self.plan, Plan::Paused(schedule) if schedule.is_aware)
    }

    fn pass_point(&mut self) {
        let side = self.running_side;
        let Reached { label, is_own } =
            self.party_mut(side).waiting_at.pop_front().unwrap_or_default();
        if !is_own || self.party(side).is_paused {
            self.log(side, self.describe_passing(&label));
        }

        let party = self.party_mut(side);
        party.is_paused = false;
        party.count_point(label);
        self.detector.reset();
    }

    fn describe_passing(&self, label: &str) -> String {
        let party = self.party(self.running_side);
        if !party.is_paused {
            format!(" passes point {}: {label}", party.next_point())
        } else if self.running_side == Side::Rival || self.expired.is_empty() {
            " resumes".into()
        } else if self.learns_of_loss() {
            " resumes, and learns of its loss".into()
        } else {
            " resumes, unaware of its loss".into()
        }
    }

    const fn switch_sides(&mut self, phase: Phase) {
        self.phase = phase;
        self.running_side = self.running_side.other();
        self.detector.reset();
    }

    fn granted(&mut self, side: Side, grant: Grant) {
        let text = format!(" acquires {}", quoted(&grant));

        let party = self.party_mut(side);
        party.waits_for_lock = false;
        party.names.push(grant.name.clone());
        party.grants.push(grant);
        self.log(side, text);
    }

    fn ended(&mut self, side: Side, ending: Ending, text: &str) {
        let party = self.party_mut(side);
        party.ending = Some(ending);
        party.waiting_at.clear();
        party.grants.clear();

        let verb = match ending {
            Ending::Returned => "returns",
            Ending::LeaseLost | Ending::Refused => "ends with",
            Ending::Failed => "FAILS with",
        };
        self.log(side, format!(" {verb} {}", one_line(text)).trim_end().into());
    }

    fn log(&mut self, side: Side, text: String) {
        let party = if side == Side::First { &self.first } else { &self.rival };
        self.timeline.add(side, &party.grants, text);
    }

    const fn party_mut(&mut self, side: Side) -> &mut Party {
        match side {
            Side::First => &mut self.first,
            Side::Rival => &mut self.rival,
        }
    }
}

fn quoted(grant: &Grant) -> String {
    format!("\"{}\"", one_line(&String::from_utf8_lossy(&grant.name)))
}
