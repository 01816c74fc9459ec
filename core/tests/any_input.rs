//! Feeds a `Lease` random inputs. A failure names the run's seed.
//!
//! The machine must never panic, poll endlessly, set a timer in the past, or report events out of
//! order. A loss must be final (S5), only a matching reply may grant a lease (S6), and no lease may
//! be held at or after its deadline (S21).

use core::{panic::AssertUnwindSafe, time::Duration};
use std::panic::catch_unwind;

use tenure_core::{
    Assurance, DenyReason, Event, Failure, Input, Instant, Lease, LeaseConfig, Nonce, OpId, Output,
    Promise, Reply, RequestKind, Token, Wait, Waiting,
};

const RUNS: u64 = 4_000;
/// How many inputs each run has.
const STEPS: u64 = 150;

/// A SplitMix64 generator.
struct Random(u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound
    }

    fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[usize::try_from(self.below(from.len() as u64)).unwrap()]
    }

    /// Returns a random duration, which is sometimes an extreme one.
    fn span(&mut self) -> Duration {
        let extremes = [0, 1, 999, 1_000_000, u64::MAX];
        match self.below(8) {
            0 => Duration::MAX,
            1 => Duration::from_micros(self.pick(&extremes)),
            _ => Duration::from_millis(self.below(20_000)),
        }
    }
}

/// One run: the machine, its clock, and what it has output so far.
struct World {
    random: Random,
    lease: Lease,
    now: Instant,
    /// Every request that the machine has made.
    requests: Vec<(OpId, RequestKind)>,
    /// The nonces that random inputs may carry, including one that the machine never used.
    nonces: Vec<Nonce>,
    /// The number of the current generation, which lasts from one acquire to its `Closed`.
    generation: u32,
    received: Received,
}

/// The events that the application has received in this generation.
#[derive(Debug, Default)]
struct Received {
    acquired: bool,
    stopping: bool,
    ended: bool,
    closed: bool,
}

impl World {
    fn new(run: u64) -> Self {
        let mut random = Random(run);
        let (waiting, assurance) = random.pick(&[
            (Waiting::Poll, Assurance::Term),
            (Waiting::PollAndWatch, Assurance::Term),
            (Waiting::Queue, Assurance::Term),
            (Waiting::Poll, Assurance::Session),
            (Waiting::Queue, Assurance::Session),
            (Waiting::Block, Assurance::Session),
        ]);
        let ttl = Duration::from_millis(2_000 + random.below(20_000));
        let config =
            LeaseConfig::builder().ttl(ttl).waiting(waiting).assurance(assurance).build().unwrap();

        // No generation has begun, which is the same as the last one being closed.
        let received = Received { closed: true, ..Received::default() };
        Self {
            lease: Lease::new(config, 1),
            random,
            now: Instant::ZERO,
            requests: Vec::new(),
            nonces: vec![Nonce::from_bytes([9; 16])],
            generation: 0,
            received,
        }
    }

    /// Moves the clock, passes one random input, and usually polls.
    fn step(&mut self) {
        let micros = self.now.as_micros();
        let next = match self.random.below(100) {
            // The clock occasionally goes back or jumps far ahead, and often stands still.
            0 => micros.saturating_sub(self.random.below(10_000_000)),
            1 => micros.saturating_add(self.random.below(1_000_000_000)),
            2..40 => micros,
            _ => micros.saturating_add(self.random.below(2_000_000)),
        };
        self.now = Instant::from_micros(next);

        let input = self.input();
        self.lease.handle(self.now, input);

        // One time in ten, the next input arrives before the machine is polled.
        if self.random.below(10) > 0 {
            self.drain();
        }
    }

    /// Returns a random input. The ranges weight the kinds, so that most inputs are replies.
    fn input(&mut self) -> Input {
        match self.random.below(20) {
            0 | 1 => {
                let mut entropy = [7; 16];
                entropy[..8].copy_from_slice(&self.random.next().to_le_bytes());
                let limit = self.now.as_micros().saturating_add(self.random.below(30_000_000));
                let until = Wait::Until(Instant::from_micros(limit));
                let wait = self.random.pick(&[Wait::Once, until, Wait::Forever]);
                Input::Acquire { entropy, wait }
            }
            2 if self.random.below(4) == 0 => Input::Release,
            3 if self.random.below(4) == 0 => Input::Cancel,
            4 => Input::Hint,
            5 if self.random.below(4) == 0 => {
                Input::SessionLost { nonce: self.random.pick(&self.nonces.clone()) }
            }
            6..9 => {
                let pause = self.random.span();
                let retry_after = if self.random.below(2) == 0 { Some(pause) } else { None };
                let permanent = self.random.below(8) == 0;
                let failure = self.random.pick(&[
                    Failure::NotSent,
                    Failure::Unknown,
                    Failure::Refused { permanent, retry_after },
                ]);
                Input::Failed { op: self.op(), failure }
            }
            9..18 => {
                // Five replies in six fit their request. One in nine is dated earlier with `as_of`.
                let (op, plausible) = self.plausible_reply();
                let reply = if self.random.below(6) == 0 { self.any_reply() } else { plausible };
                let earlier = Instant::from_micros(self.random.below(self.now.as_micros() + 1));
                let as_of = if self.random.below(9) == 0 { Some(earlier) } else { None };
                Input::Reply { op, reply, as_of }
            }
            _ => Input::Tick,
        }
    }

    /// Returns the ID of an earlier request, or sometimes an arbitrary one.
    fn op(&mut self) -> OpId {
        if self.requests.is_empty() || self.random.below(10) == 0 {
            let sequence = u32::try_from(self.random.below(50)).unwrap();
            return OpId { instance: 1, generation: 1, sequence };
        }
        self.random.pick(&self.requests.clone()).0
    }

    /// Returns the last request's ID, and a reply that a store could give to it.
    fn plausible_reply(&mut self) -> (OpId, Reply) {
        let Some(&(op, kind)) = self.requests.last() else { return (self.op(), Reply::Gone) };
        let nonce = kind.nonce();
        let term = Duration::from_millis(self.random.below(25_000));
        let token = Token::new(1 + self.random.below(1_000)).unwrap();
        let reply = match kind {
            RequestKind::Acquire { .. } | RequestKind::Enqueue { .. } => self.random.pick(&[
                Reply::Granted { nonce, token, promise: Promise::Term(term) },
                Reply::Granted { nonce, token, promise: Promise::Session },
                Reply::Enqueued { nonce, term, retry_after: None },
                Reply::Busy { retry_after: None, holder: Some(token) },
            ]),
            RequestKind::Claim { .. } => self.random.pick(&[
                Reply::Granted { nonce, token, promise: Promise::Place },
                Reply::NotYet { retry_after: None },
                Reply::Gone,
            ]),
            RequestKind::Renew { .. } => {
                self.random.pick(&[Reply::Renewed { term }, Reply::Renewed { term }, Reply::Gone])
            }
            RequestKind::Watch { .. } => Reply::Watching,
            RequestKind::Release { .. }
            | RequestKind::Disconnect { .. }
            | RequestKind::Unwatch { .. }
            | _ => self.random.pick(&[Reply::Released, Reply::Gone]),
        };
        (op, reply)
    }

    /// Returns a reply of any kind, regardless of the requests.
    fn any_reply(&mut self) -> Reply {
        let nonce = self.random.pick(&self.nonces.clone());
        let token = Token::new(1 + self.random.below(1_000)).unwrap();
        let term = self.random.span();
        self.random.pick(&[
            Reply::Granted { nonce, token, promise: Promise::Term(term) },
            Reply::Granted { nonce, token, promise: Promise::Place },
            Reply::Granted { nonce, token, promise: Promise::Session },
            Reply::Busy { retry_after: Some(term), holder: None },
            Reply::Enqueued { nonce, term, retry_after: None },
            Reply::NotYet { retry_after: None },
            Reply::Renewed { term },
            Reply::Gone,
            Reply::Released,
            Reply::Watching,
        ])
    }

    fn drain(&mut self) {
        for polled in 0..40 {
            match self.lease.poll() {
                Output::Event { generation, event } => self.check_event(generation, event),
                Output::Request { op, kind, respond_by } => {
                    assert!(respond_by > self.now, "{kind:?} times out at {respond_by:?}");
                    self.requests.push((op, kind));
                    self.nonces.push(kind.nonce());
                }
                Output::Wait(wait) => {
                    assert!(wait.is_none_or(|wait| wait > self.now), "{wait:?}");
                    return;
                }
            }
            assert!(polled < 39, "poll never waits");
        }
    }

    /// Checks that `event` may follow the earlier events of its generation.
    fn check_event(&mut self, generation: u32, event: Event) {
        if event == (Event::Denied { reason: DenyReason::InUse }) {
            return;
        }
        if generation != self.generation {
            assert!(self.received.closed, "a new generation before the last one closed");
            self.generation = generation;
            self.received = Received::default();
        }

        let received = &mut self.received;
        assert!(!received.closed, "{event:?} after Closed");
        let held = self.lease.held(self.now).is_some();
        match event {
            Event::Acquired { .. } => {
                assert!(!received.acquired && !received.ended, "{event:?} {received:?}");
                received.acquired = true;
            }
            Event::AtRisk | Event::Recovered { .. } => {
                assert!(
                    received.acquired && !received.stopping && !received.ended,
                    "{event:?} {received:?}"
                );
            }
            Event::Stopping { until } => {
                assert!(
                    received.acquired && !received.stopping && !received.ended,
                    "{event:?} {received:?}"
                );
                assert!(until > self.now && held);
                received.stopping = true;
            }
            Event::Lost { .. } => {
                assert!(!received.ended && !held, "{event:?} {received:?}");
                received.ended = true;
            }
            Event::Released { .. } | Event::Denied { .. } => {
                assert!(!received.ended && !held, "{event:?} {received:?}");
                received.ended = true;
            }
            Event::TokenWentBack { seen, got } => assert!(got <= seen),
            Event::Closed => {
                assert!(received.ended && !held, "{received:?}");
                received.closed = true;
            }
            _ => panic!("unexpected event: {event:?}"),
        }
    }
}

#[test]
fn any_inputs_keep_the_contract() {
    for run in 0..RUNS {
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            let mut world = World::new(run);
            for _ in 0..STEPS {
                world.step();
            }
        }));
        assert!(outcome.is_ok(), "run {run}");
    }
}
