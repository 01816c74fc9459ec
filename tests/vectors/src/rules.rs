//! The calls of `PeriodCheck` and `TimeLimit` as data, so that a trace can list them.

use core::time::Duration;

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tenure_core::{
    Basis, Event, Instant, LeaseConfig, PeriodCheck, PeriodStep, RecordFailure, Schedule, TimeLimit,
};

/// A type of the core that answers each call at once.
pub trait Rule: Sized {
    /// The second byte of its traces.
    const KIND: u8;

    /// The arguments of `new`.
    type Arguments: Serialize + DeserializeOwned;

    /// A method and its arguments.
    type Call: Serialize + DeserializeOwned;

    /// The result of a call, and what can be observed after it.
    type Answer: Serialize;

    /// Returns `None` if the arguments are invalid.
    fn create(arguments: Self::Arguments) -> Option<Self>;

    /// Makes the call.
    fn call(&mut self, call: Self::Call) -> Self::Answer;
}

/// A call of a [`PeriodCheck`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum PeriodCall {
    /// Only [`PeriodCheck::poll`].
    Poll,
    /// [`PeriodCheck::handle`].
    Handle(Duration, Option<u64>),
    /// [`PeriodCheck::succeeded`].
    Succeeded,
    /// [`PeriodCheck::retry`].
    Retry(RecordFailure, Duration, Duration),
}

impl Rule for PeriodCheck {
    const KIND: u8 = 3;
    type Arguments = (Schedule, Duration);
    type Call = PeriodCall;
    /// The results of `retry`, `poll`, `start` and `end`.
    type Answer = (Option<Duration>, PeriodStep, u64, u64);

    fn create((schedule, unix_now): Self::Arguments) -> Option<Self> {
        Self::new(schedule, unix_now).ok()
    }

    fn call(&mut self, call: PeriodCall) -> Self::Answer {
        let mut pause = None;
        match call {
            PeriodCall::Poll => {}
            PeriodCall::Handle(unix_now, higher) => self.handle(unix_now, higher),
            PeriodCall::Succeeded => self.succeeded(),
            PeriodCall::Retry(failure, elapsed, ttl) => pause = self.retry(failure, elapsed, ttl),
        }
        (pause, self.poll(), self.start(), self.end())
    }
}

/// A call of a [`TimeLimit`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum LimitCall {
    /// [`TimeLimit::poll`].
    Poll(Instant),
    /// [`TimeLimit::filter`].
    Filter(Instant, Event),
    /// [`TimeLimit::cap`].
    Cap(Basis),
    /// [`TimeLimit::start`].
    Start(Instant),
    /// [`TimeLimit::pause`].
    Pause(Instant),
    /// [`TimeLimit::cancel`].
    Cancel,
}

impl Rule for TimeLimit {
    const KIND: u8 = 4;
    type Arguments = (Duration, Option<Duration>, LeaseConfig);
    type Call = LimitCall;
    /// The results of `poll` or `filter`, `cap`, `due` and `end`.
    type Answer = (Option<Event>, Option<Basis>, Option<Instant>, Instant);

    fn create((limit, grace, config): Self::Arguments) -> Option<Self> {
        Self::new(limit, grace, &config).ok()
    }

    fn call(&mut self, call: LimitCall) -> Self::Answer {
        let mut emitted = None;
        let mut capped = None;
        match call {
            LimitCall::Poll(now) => emitted = self.poll(now),
            LimitCall::Filter(now, event) => emitted = self.filter(now, event),
            LimitCall::Cap(basis) => capped = Some(self.cap(basis)),
            LimitCall::Start(now) => self.start(now),
            LimitCall::Pause(now) => self.pause(now),
            LimitCall::Cancel => self.cancel(),
        }
        (emitted, capped, self.due(), self.end())
    }
}
