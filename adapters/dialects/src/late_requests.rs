//! Checks that nothing sent during an acquire can free a later grant (S47), even if it arrives
//! late. It is a simulation for the dialects whose acquire takes several operations.
//!
//! A real [`Lease`] acquires a lock while its operations are refused, lost or left unanswered, and
//! other clients come and go. No time passes on the server, so nothing is freed by expiry.
#![allow(
    clippy::unwrap_used,
    clippy::wildcard_enum_match_arm,
    clippy::arithmetic_side_effects,
    reason = "helpers of tests are tests"
)]

use alloc::{collections::VecDeque, vec::Vec};
use core::fmt::Debug;

use proptest::{
    prelude::*,
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};
use tenure_core::{
    DenyReason, Event, Failure, Input, Instant, Lease, LeaseConfig, Nonce, Output, Reply,
    RequestKind, Wait, Waiting,
};

/// The most operations that one request may take. The released C header promises this limit.
const MAX_OPERATIONS: usize = 8;

/// A run that takes more steps than this counts as stuck.
const MAX_STEPS: usize = 2_000;

/// A model of a server, with a driver for its dialect.
pub(crate) trait Server: Clone + Debug {
    type Operation: Copy + Debug;

    /// Runs the client's request, and asks `network` what becomes of each operation.
    fn drive(
        &mut self,
        request: RequestKind,
        network: &mut dyn FnMut(&mut Self, Self::Operation) -> Fate,
    ) -> Result<Reply, Failure>;

    /// Executes an operation whose response nobody reads.
    fn execute(&mut self, operation: Self::Operation);

    /// Returns whether a rule that denies one of the operations would deny the other.
    fn is_same_kind(one: &Self::Operation, other: &Self::Operation) -> bool;

    /// Lets another client take the lock, or join its queue.
    fn rival_joins(&mut self, nonce: Nonce);

    fn rival_leaves(&mut self, nonce: Nonce);

    fn is_held_by(&self, nonce: Nonce) -> bool;

    fn is_free(&self) -> bool;
}

/// What becomes of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Answered,
    /// It is refused this once.
    Overloaded,
    /// It is refused, and so is every later one of its kind.
    Denied,
    /// It is not executed before the client times out.
    Late,
    /// It is executed, and its response is lost.
    Unanswered,
}

/// What happens around one operation of an acquire: how many rivals join and leave, and its fate.
#[derive(Clone, Copy, Debug)]
struct Round {
    joining: u8,
    leaving: u8,
    fate: Fate,
}

/// Runs the simulation from each of the `servers`.
pub(crate) fn simulate<S: Server>(servers: &[S], waiting: Waiting) {
    // Each `weight => value` is a choice. Most rounds are quiet, and a few have many rivals.
    let rivals = || prop_oneof![6 => Just(0), 2 => Just(1), 1 => Just(4)];
    let fate = prop_oneof![
        12 => Just(Fate::Answered),
        1 => Just(Fate::Overloaded),
        1 => Just(Fate::Denied),
        1 => Just(Fate::Late),
        1 => Just(Fate::Unanswered),
    ];
    let leaving = prop_oneof![5 => Just(0), 3 => Just(1), 1 => Just(9)];
    let round = (rivals(), leaving, fate).prop_map(|(joining, leaving, fate)| Round {
        joining,
        leaving,
        fate,
    });
    let rounds = prop::collection::vec(round, 0..16);

    let config = Config { cases: 1_000, failure_persistence: None, ..Config::default() };
    let random = TestRng::deterministic_rng(RngAlgorithm::XorShift);
    let result = TestRunner::new_with_rng(config, random).run(&rounds, |rounds| {
        for server in servers {
            for wait in [Wait::Once, Wait::Forever] {
                Run::new(server.clone(), waiting, &rounds).check(wait);
            }
        }
        Ok(())
    });
    result.unwrap();
}

struct Run<S: Server> {
    server: S,
    machine: Lease,
    now: Instant,
    network: Network<S>,
    /// The nonce of the latest acquire.
    nonce: Option<Nonce>,
}

impl<S: Server> Run<S> {
    fn new(server: S, waiting: Waiting, rounds: &[Round]) -> Self {
        let config = LeaseConfig::builder().waiting(waiting).build().unwrap();
        let network = Network {
            rounds: rounds.iter().copied().collect(),
            rivals: VecDeque::new(),
            joined: 0,
            denied: Vec::new(),
            sent: Vec::new(),
        };
        Self { server, machine: Lease::new(config, 1), now: Instant::ZERO, network, nonce: None }
    }

    fn check(mut self, wait: Wait) {
        self.machine.handle(self.now, Input::Acquire { entropy: [0xab; 16], wait });
        for _ in 0..MAX_STEPS {
            match self.machine.poll() {
                Output::Request { op, kind, .. } => {
                    let input = match self.send(kind) {
                        Ok(reply) => Input::Reply { op, reply, as_of: None },
                        Err(failure) => Input::Failed { op, failure },
                    };
                    self.machine.handle(self.now, input);
                }
                Output::Event { event: Event::Acquired { .. }, .. } => {
                    self.check_late_copies();
                    self.machine.handle(self.now, Input::Release);
                }
                Output::Event { event: Event::Denied { reason }, .. } => {
                    let permanent = Failure::Refused { permanent: true, retry_after: None };
                    assert!(wait == Wait::Once || reason == DenyReason::Failed(permanent));
                }
                Output::Event { event: Event::Closed, .. } => return self.check_nothing_remains(),
                Output::Event { .. } => {}
                Output::Wait(alarm) => {
                    self.network.dismiss(&mut self.server, 1);
                    self.now = alarm.unwrap();
                    self.machine.handle(self.now, Input::Tick);
                }
            }
        }
        unreachable!("the wait ended with neither the lock nor a permanent error");
    }

    fn send(&mut self, request: RequestKind) -> Result<Reply, Failure> {
        match request {
            RequestKind::Acquire { nonce, .. } | RequestKind::Enqueue { nonce, .. } => {
                self.nonce = Some(nonce);
                let before = self.network.sent.len();
                let mut carry = |server: &mut S, operation| self.network.carry(server, operation);
                let outcome = self.server.drive(request, &mut carry);
                assert!(self.network.sent.len() - before <= MAX_OPERATIONS);
                outcome
            }
            RequestKind::Watch { .. } => Err(Failure::NotSent),
            _ => self.server.drive(request, &mut |_, _| Fate::Answered),
        }
    }

    /// Every operation of every acquire so far arrives once more, alone and after the others.
    fn check_late_copies(&self) {
        let nonce = self.nonce.unwrap();
        assert!(self.server.is_held_by(nonce));

        let mut after_all = self.server.clone();
        for &operation in &self.network.sent {
            for server in [&mut self.server.clone(), &mut after_all] {
                server.execute(operation);
                assert!(server.is_held_by(nonce), "a late {operation:?} has freed the lock");
            }
        }
    }

    fn check_nothing_remains(&mut self) {
        self.network.dismiss(&mut self.server, u8::MAX);
        assert!(self.server.is_free(), "an attempt still blocks the lock: {:?}", self.server);
    }
}

/// Applies one round to each operation of an acquire.
struct Network<S: Server> {
    rounds: VecDeque<Round>,
    rivals: VecDeque<Nonce>,
    joined: u8,
    denied: Vec<S::Operation>,
    sent: Vec<S::Operation>,
}

impl<S: Server> Network<S> {
    fn carry(&mut self, server: &mut S, operation: S::Operation) -> Fate {
        let quiet = Round { joining: 0, leaving: 0, fate: Fate::Answered };
        let Round { joining, leaving, fate } = self.rounds.pop_front().unwrap_or(quiet);
        self.dismiss(server, leaving);
        for _ in 0..joining {
            self.joined += 1;
            let rival = Nonce::from_bytes([self.joined; 16]);
            server.rival_joins(rival);
            self.rivals.push_back(rival);
        }

        self.sent.push(operation);
        if fate == Fate::Denied {
            self.denied.push(operation);
        }
        let is_denied = self.denied.iter().any(|denied| S::is_same_kind(denied, &operation));
        if is_denied { Fate::Denied } else { fate }
    }

    /// Lets up to `count` rivals leave, the earliest first.
    fn dismiss(&mut self, server: &mut S, count: u8) {
        for rival in self.rivals.drain(..self.rivals.len().min(count.into())) {
            server.rival_leaves(rival);
        }
    }
}
