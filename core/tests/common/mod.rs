//! A test driver for a `Lease`. Times are in milliseconds, and each test plays the store's part.
//!
//! Most methods of [`Machine`] take the current time first. With [`config`], a lease that is
//! granted at 0 is renewed at 4,000, gets its warning at 10,000 and expires at 12,000. Each request
//! times out after 2,000.
#![allow(dead_code, missing_docs, reason = "each test file uses a part")]

pub(crate) mod quorum;

use core::time::Duration;

use tenure_core::{
    Event, Failure, Input, Instant, Lease, LeaseConfig, LeaseConfigBuilder, Nonce, OpId, Output,
    Promise, Reply, RequestKind, Token, Wait,
};

/// The configured TTL, in milliseconds.
pub(crate) const TTL: u64 = 12_000;

/// The instance number of every test machine, which appears in the IDs of its requests.
pub(crate) const INSTANCE: u32 = 7;

/// The token of a grant, in tests where its value does not matter.
pub(crate) const TOKEN: u64 = 1;

/// Returns the instant `millis` milliseconds after the clock's origin.
pub(crate) fn ms(millis: u64) -> Instant {
    Instant::from_micros(millis * 1_000)
}

/// Returns a duration of `millis` milliseconds.
pub(crate) const fn span(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

pub(crate) fn token(value: u64) -> Token {
    Token::new(value).unwrap()
}

/// Returns settings with a TTL of 12 s and a grace period of 2 s. There is no drift, quantum or
/// margin, so that deadlines are round numbers.
pub(crate) fn config() -> LeaseConfigBuilder {
    LeaseConfig::builder()
        .ttl(span(TTL))
        .grace(span(2_000))
        .drift(tenure_core::Drift::from_ppm(0))
        .quantum(Duration::ZERO)
        .margin(Duration::ZERO)
}

/// A request that the machine wants the driver to send to the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub(crate) op: OpId,
    pub(crate) kind: RequestKind,
    pub(crate) respond_by: Instant,
}

impl Request {
    pub(crate) fn nonce(&self) -> Nonce {
        self.kind.nonce()
    }
}

/// Everything that `poll` returned, up to and including the `Wait`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Outputs {
    pub(crate) events: Vec<Event>,
    pub(crate) requests: Vec<Request>,
    /// When the machine wants its next tick, if it has a timer.
    pub(crate) wait: Option<Instant>,
}

impl Outputs {
    /// Asserts that there is exactly one request and no event, and returns the request.
    #[track_caller]
    pub(crate) fn request(&self) -> Request {
        assert!(self.events.is_empty(), "{self:?}");
        self.only_request()
    }

    /// Asserts that there is exactly one request, and returns it. Events are ignored.
    #[track_caller]
    pub(crate) fn only_request(&self) -> Request {
        assert_eq!(self.requests.len(), 1, "{self:?}");
        self.requests[0]
    }

    /// Asserts that there is no event and no request.
    #[track_caller]
    pub(crate) fn assert_empty(&self) {
        assert!(self.events.is_empty() && self.requests.is_empty(), "{self:?}");
    }

    #[track_caller]
    pub(crate) fn assert_events(&self, expected: &[Event]) {
        assert_eq!(self.events, expected, "{self:?}");
    }
}

/// A `Lease` and its clock.
pub(crate) struct Machine {
    pub(crate) lease: Lease,
    /// The time of the last `handle`.
    last: Instant,
    steps: StepLimit,
}

/// Counts down the steps that a test may take, so that an endless loop fails instead of hanging.
pub(crate) struct StepLimit(u32);

impl StepLimit {
    pub(crate) const NEW: Self = Self(100_000);

    #[track_caller]
    pub(crate) fn count(&mut self) {
        self.0 = self.0.checked_sub(1).expect("the test has exceeded its step limit");
    }
}

impl Machine {
    pub(crate) fn new(config: LeaseConfigBuilder) -> Self {
        Self {
            lease: Lease::new(config.build().unwrap(), INSTANCE),
            last: Instant::ZERO,
            steps: StepLimit::NEW,
        }
    }

    /// Passes `input` to the machine at `millis`, and returns its outputs.
    pub(crate) fn at(&mut self, millis: u64, input: Input) -> Outputs {
        self.push(millis, input);
        self.drain()
    }

    /// Passes `input` to the machine at `millis`, without polling.
    pub(crate) fn push(&mut self, millis: u64, input: Input) {
        self.steps.count();
        self.last = ms(millis);
        self.lease.handle(self.last, input);
    }

    /// Polls until `Wait`, and checks that every timeout and timer is in the future.
    pub(crate) fn drain(&mut self) -> Outputs {
        let mut outputs = Outputs::default();
        for _ in 0..100 {
            match self.lease.poll() {
                Output::Event { event, .. } => outputs.events.push(event),
                Output::Request { op, kind, respond_by } => {
                    assert!(respond_by > self.last);
                    outputs.requests.push(Request { op, kind, respond_by });
                }
                Output::Wait(wait) => {
                    assert!(wait.is_none_or(|wait| wait > self.last), "{wait:?} {:?}", self.last);
                    outputs.wait = wait;
                    return outputs;
                }
            }
        }
        panic!("poll never waits");
    }

    /// Starts an acquire at `millis`.
    pub(crate) fn acquire(&mut self, millis: u64, wait: Wait) -> Outputs {
        self.acquire_with(millis, wait, 1)
    }

    /// Starts an acquire whose nonces and random pauses are derived from the byte `entropy`.
    pub(crate) fn acquire_with(&mut self, millis: u64, wait: Wait, entropy: u8) -> Outputs {
        self.at(millis, Input::Acquire { entropy: [entropy; 16], wait })
    }

    pub(crate) fn reply(&mut self, millis: u64, op: OpId, reply: Reply) -> Outputs {
        self.at(millis, Input::Reply { op, reply, as_of: None })
    }

    pub(crate) fn fail(&mut self, millis: u64, op: OpId, failure: Failure) -> Outputs {
        self.at(millis, Input::Failed { op, failure })
    }

    pub(crate) fn tick(&mut self, millis: u64) -> Outputs {
        self.at(millis, Input::Tick)
    }

    /// Advances the clock from timer to timer until there is an event or a request. Returns that
    /// time and the outputs.
    #[track_caller]
    pub(crate) fn run(&mut self) -> (u64, Outputs) {
        for _ in 0..1_000 {
            let wait = self.drain().wait.expect("a timer is set");
            let millis = wait.as_micros().div_ceil(1_000);
            let outputs = self.tick(millis);
            if !outputs.events.is_empty() || !outputs.requests.is_empty() {
                return (millis, outputs);
            }
        }
        panic!("no event or request after 1,000 timers");
    }

    /// Acquires the lease at `millis` with the token `value`, and returns the nonce.
    #[track_caller]
    pub(crate) fn hold(&mut self, millis: u64, value: u64) -> Nonce {
        let request = self.acquire(millis, Wait::Forever).request();
        let outputs = self.reply(millis, request.op, granted(request.nonce(), value, TTL));
        assert!(matches!(outputs.events[..], [Event::Acquired { .. }]), "{outputs:?}");
        request.nonce()
    }

    pub(crate) fn held(&self, millis: u64) -> bool {
        self.lease.held(ms(millis)).is_some()
    }
}

/// Returns a grant with the token `value` and a TTL of `ttl` milliseconds.
pub(crate) fn granted(nonce: Nonce, value: u64, ttl: u64) -> Reply {
    Reply::Granted { nonce, token: token(value), promise: Promise::Term(span(ttl)) }
}

pub(crate) fn busy() -> Reply {
    Reply::Busy { retry_after: None, holder: None }
}

pub(crate) fn refused(permanent: bool) -> Failure {
    Failure::Refused { permanent, retry_after: None }
}
