//! Runs the pause test's `Exploration` on two simulated functions, whose speeds vary with a seed.
//!
//! Both functions (the *sides*) follow the same script of steps, and share one lease and one
//! database row lock. Arrays and `usize` values identify the first side as 0 and its rival as 1.
#![allow(
    clippy::arithmetic_side_effects,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test fails by its panic"
)]

extern crate alloc;

use alloc::collections::BTreeSet;
use core::time::Duration;

use tenure_core::Token;
use tenure_pauses::{Action, Ending, Event, Exploration, Grant, Options, Side};

/// One instruction of a side's script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Acquire,
    /// A place at which the exploration may pause the side.
    Point,
    /// Such a place at one of Tenure's own statements.
    OwnPoint,
    LockRow,
    Write,
    Commit,
    Release,
}

use Step::{Acquire, Commit, LockRow, OwnPoint, Point, Release, Write};

const THREE_WRITES: &[Step] = &[Acquire, Point, Write, Point, Write, Point, Write, Release];

const TWO_TRANSACTIONS: &[Step] = &[
    Point, Acquire, Point, LockRow, Point, Write, Point, Commit, Point, LockRow, Point, Write,
    Point, Commit, Point, Release,
];

const SIDES: [Side; 2] = [Side::First, Side::Rival];

/// The sides in the order of their writes, and whether the first side learned of its loss.
type History = (Vec<usize>, bool);

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Idle,
    Running,
    AtPoint,
}

/// The state of one run.
#[derive(Default)]
struct World {
    states: [State; 2],
    /// Each side's next step, as an index into the script.
    positions: [usize; 2],
    /// How many points the sides have reached in total.
    points: usize,
    tokens: [u64; 2],
    lock_holder: Option<usize>,
    row_holder: Option<usize>,
    history: History,
}

struct Simulation {
    script: &'static [Step],
    exploration: Exploration,
    world: World,
    random: u64,
    elapsed: Duration,
    histories: Vec<History>,
}

impl Simulation {
    fn new(script: &'static [Step], options: Options, seed: u64) -> Self {
        Self {
            script,
            exploration: Exploration::new(options).unwrap(),
            world: World::default(),
            random: seed,
            elapsed: Duration::ZERO,
            histories: Vec::new(),
        }
    }

    /// Carries out the exploration's actions, and returns the final `Pass` or `Fail`. The sides
    /// also make progress between the actions.
    fn run(&mut self) -> Action {
        loop {
            match self.exploration.next(self.elapsed) {
                Action::Setup => self.world = World::default(),
                Action::Start(side) | Action::Resume(side) => {
                    self.world.states[usize::from(side == Side::Rival)] = State::Running;
                }
                Action::Expire => self.world.lock_holder = None,
                Action::RevealLoss => self.world.history.1 = true,
                Action::Wait(time) => self.elapsed += time,
                Action::AskIfBlocked => {
                    let answer = (0..2).any(|index| self.waits_for_row(index));
                    let points = self.world.points;
                    self.let_sides_run();

                    // A side that has reached a point since the question may have been blocked for
                    // a moment, so it is reported as blocked too.
                    self.exploration.answered(answer || self.world.points != points);
                }
                Action::Check => {
                    assert!(self.world.states == [State::Idle; 2], "a side is still running");
                    self.histories.push(self.world.history.clone());
                }
                last @ (Action::Pass { .. } | Action::Fail { .. }) => return last,
            }
            self.let_sides_run();
        }
    }

    /// Makes up to three random choices of a side, and advances that side if it is running.
    fn let_sides_run(&mut self) {
        for _ in 0..self.below(4) {
            let index = self.below(2);
            if self.world.states[index] == State::Running {
                self.step(index);
            }
        }
    }

    fn waits_for_row(&self, index: usize) -> bool {
        let World { states, positions, row_holder, .. } = self.world;
        let wants_row = self.script.get(positions[index]) == Some(&LockRow);
        states[index] == State::Running && wants_row && row_holder.is_some()
    }

    fn step(&mut self, index: usize) {
        let side = SIDES[index];
        let world = &mut self.world;
        let grant = |token| Grant { name: b"lock".to_vec(), token: Token::new(token).unwrap() };

        match self.script.get(world.positions[index]) {
            None => {
                world.states[index] = State::Idle;
                self.exploration.handle(side, Event::Ended(Ending::Returned, String::new()));
            }
            Some(Acquire) if world.lock_holder.is_some() => {
                return self.exploration.handle(side, Event::Busy);
            }
            Some(Acquire) => {
                world.lock_holder = Some(index);
                world.tokens[index] = world.tokens[1 - index] + 1;
                self.exploration.handle(side, Event::Granted(grant(world.tokens[index])));
            }
            Some(step @ (Point | OwnPoint)) => {
                let point = if *step == Point {
                    tenure_pauses::Point::User("point")
                } else {
                    tenure_pauses::Point::Own("own")
                };
                world.points += 1;
                if !self.exploration.reach(side, point) {
                    world.states[index] = State::AtPoint;
                }
            }
            Some(LockRow) if world.row_holder.is_some() => return,
            Some(LockRow) => world.row_holder = Some(index),
            Some(Write) => world.history.0.push(index),
            Some(Commit) => {
                world.row_holder = None;
                self.exploration.handle(side, Event::Step("commits".into()));
            }
            Some(Release) => {
                world.lock_holder = world.lock_holder.filter(|holder| *holder != index);
                self.exploration.handle(side, Event::Released(grant(world.tokens[index])));
            }
        }
        world.positions[index] += 1;
    }

    fn below(&mut self, limit: usize) -> usize {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.random >> 33) as usize % limit
    }
}

fn with_callback() -> Options {
    Options { can_ask: true, ..Options::default() }
}

fn failure_of(script: &'static [Step], options: Options) -> String {
    let Action::Fail { message, .. } = Simulation::new(script, options, 1).run() else {
        panic!("the exploration has passed");
    };
    message
}

#[test]
fn every_order_with_one_pause_of_each_side_runs_aware_and_unaware() {
    let mut simulation = Simulation::new(THREE_WRITES, with_callback(), 1);
    assert_eq!(simulation.run(), Action::Pass { schedules: 24, blocked: 0 });

    let mut expected = BTreeSet::new();
    for first in 0..3 {
        for rival in 0..=3 {
            let runs = [vec![0; first], vec![1; rival], vec![0; 3 - first], vec![1; 3 - rival]];
            expected.extend([(runs.concat(), false), (runs.concat(), true)]);
        }
    }
    assert_eq!(BTreeSet::from_iter(simulation.histories), expected);
}

#[test]
fn with_a_callback_the_schedules_do_not_depend_on_speed() {
    let explore = |seed| {
        let mut simulation = Simulation::new(TWO_TRANSACTIONS, with_callback(), seed);
        (simulation.run(), simulation.histories)
    };

    let expected = explore(0);
    assert!(matches!(expected.0, Action::Pass { blocked: 1.., .. }), "{:?}", expected.0);
    for seed in 1..100 {
        assert_eq!(explore(seed), expected, "seed {seed}");
    }
}

#[test]
fn without_a_callback_a_blocked_side_is_found_by_time() {
    let mut by_time = Simulation::new(TWO_TRANSACTIONS, Options::default(), 1);
    let Action::Pass { schedules, blocked } = by_time.run() else { panic!("it has failed") };
    let by_callback = Simulation::new(TWO_TRANSACTIONS, with_callback(), 1).run();

    assert!(blocked > 0);
    assert!(matches!(by_callback, Action::Pass { schedules: same, .. } if same == schedules));
}

#[test]
fn a_replay_runs_only_its_schedule() {
    let replay = |text: &str| Options { replay: Some(text.into()), ..with_callback() };

    let mut simulation = Simulation::new(THREE_WRITES, replay("2.3.aware"), 1);
    assert_eq!(simulation.run(), Action::Pass { schedules: 1, blocked: 0 });
    assert_eq!(simulation.histories.last(), Some(&(vec![0, 1, 1, 0, 0, 1], true)));

    for text in ["4.1.aware", "1.5.aware"] {
        assert!(failure_of(THREE_WRITES, replay(text)).contains("does not fit"), "{text}");
    }
    for text in ["", "0.1.aware", "1.1", "1.1.aware.", "1.x.unaware"] {
        assert!(Exploration::new(replay(text)).is_err(), "{text}");
    }
}

#[test]
fn a_limit_is_an_error_only_if_it_is_exceeded() {
    let limit = |max| Options { max_schedules: Some(max), ..with_callback() };
    assert!(matches!(Simulation::new(THREE_WRITES, limit(24), 1).run(), Action::Pass { .. }));
    assert!(failure_of(THREE_WRITES, limit(23)).contains("more than 23"));

    let never_commits = &[Acquire, Point, LockRow, Release];
    assert!(failure_of(never_commits, with_callback()).contains("timeout of 300s passed at B"));
}

#[test]
fn an_exceeded_limit_gives_the_points_and_the_schedules() {
    let limit = |max| Options { max_schedules: Some(max), ..with_callback() };
    for max in [1, 8, 23] {
        let counts =
            format!("has 3 points, and the rival has 3. Schedules: {max} done, 24 expected");
        let message = failure_of(THREE_WRITES, limit(max));
        assert!(message.contains(&counts), "{message}");
    }

    // Only a point under the lock runs twice.
    let also_outside = &[Point, Acquire, Point, Write, Release];
    assert!(failure_of(also_outside, limit(1)).contains("1 done, 9 expected"));
}

#[test]
fn a_timeout_gives_the_points_and_the_schedules() {
    let mut simulation = Simulation::new(THREE_WRITES, with_callback(), 1);
    let timeout = |time| Options { timeout: Some(time), ..with_callback() };
    simulation.run();

    let message = failure_of(THREE_WRITES, timeout(simulation.elapsed / 2));
    assert!(message.contains("has 3 points") && message.contains("done, 24 expected"), "{message}");
    assert!(failure_of(THREE_WRITES, timeout(Duration::ZERO)).contains("not been counted"));
}

#[test]
fn an_own_point_is_explored_and_is_shown_only_as_a_pause() {
    let script = &[Acquire, OwnPoint, Write, Point, Write, OwnPoint, Commit, Release];
    let all = Simulation::new(script, with_callback(), 1).run();
    assert_eq!(all, Action::Pass { schedules: 24, blocked: 0 });

    let message = failure_of(script, Options { max_schedules: Some(1), ..with_callback() });
    for shown in ["A is paused at point 1: own", "A passes point 2: point", "B commits"] {
        assert!(message.contains(shown), "{message}");
    }
    assert!(!message.contains("point 3"), "{message}");
}

#[test]
fn work_that_tests_nothing_is_an_error() {
    assert!(failure_of(&[Point, Write], with_callback()).contains("took no lock"));

    let outside = &[Point, Acquire, Write, Release, Point];
    assert!(failure_of(outside, with_callback()).contains("no checkpoint while it held its lock"));
}
