//! Turns the fuzzer's bytes into tokens, durations, instants and configurations.
//!
//! Most methods match one byte against ranges. The width of each range is that case's weight.

use std::time::Duration;

use arbitrary::{Arbitrary, Unstructured};
use tenure_core::{Assurance, Drift, Failure, Instant, LeaseConfig, Token, Wait, Waiting};
use tenure_monitor::Settings;

/// Decodes values from a fuzz input. After its end, every byte reads as zero.
///
/// Changing how a value is decoded changes the meaning of the committed inputs.
pub(crate) struct Source<'a>(Unstructured<'a>);

impl<'a> Source<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self(Unstructured::new(bytes))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn any<T: Arbitrary<'a> + Default>(&mut self) -> T {
        self.0.arbitrary().unwrap_or_default()
    }

    /// Returns a number below `bound`, which must not be 0.
    pub(crate) fn below(&mut self, bound: u8) -> u8 {
        self.any::<u8>() % bound
    }

    /// Returns true for one value in `chances`, and false at the end of the input.
    pub(crate) fn one_in(&mut self, chances: u8) -> bool {
        self.below(chances) == chances - 1
    }

    /// Returns one of `items`, which must not be empty.
    pub(crate) fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        let at = usize::from(self.any::<u8>()) % items.len();
        items[at]
    }

    /// Returns up to 255 bytes.
    pub(crate) fn text(&mut self) -> &'a [u8] {
        let length = usize::from(self.any::<u8>()).min(self.0.len());
        self.0.bytes(length).unwrap_or_default()
    }

    pub(crate) fn rest(self) -> &'a [u8] {
        self.0.take_rest()
    }

    /// Returns the bytes of a nonce. Only two vary, so that the fuzzer can produce equal nonces.
    pub(crate) fn nonce_bytes(&mut self) -> [u8; 16] {
        let mut bytes = [7; 16];
        bytes[..2].copy_from_slice(&self.any::<[u8; 2]>());
        bytes
    }

    /// Returns entropy that is unique, as nonces require (S12), provided that the caller never
    /// repeats `number`.
    pub(crate) fn fresh_entropy(&mut self, number: u64) -> [u8; 16] {
        let mut bytes = self.nonce_bytes();
        bytes[8..].copy_from_slice(&number.to_le_bytes());
        bytes
    }

    /// Returns a token: small, arbitrary, or close to the maximum.
    pub(crate) fn token(&mut self) -> Token {
        let number = match self.below(4) {
            0 => u64::from(self.any::<u8>()),
            1 => u64::from(self.any::<u16>()),
            2 => self.any::<u64>(),
            _ => Token::MAX.get() - u64::from(self.any::<u8>()),
        };
        Token::new(number).unwrap_or(Token::MIN)
    }

    /// Returns a duration: a plausible TTL half of the time, and otherwise a tiny or huge value.
    pub(crate) fn duration(&mut self) -> Duration {
        match self.below(8) {
            0 => Duration::MAX,
            1 => Duration::from_nanos(self.any()),
            2 => Duration::from_micros(self.any()),
            3 => Duration::from_micros(self.any::<u16>().into()),
            _ => Duration::from_millis(self.any::<u16>().into()),
        }
    }

    pub(crate) fn maybe_duration(&mut self) -> Option<Duration> {
        if self.one_in(2) { Some(self.duration()) } else { None }
    }

    pub(crate) fn wait(&mut self, now: Instant) -> Wait {
        match self.below(4) {
            0 => Wait::Once,
            1 => Wait::Until(later(now, u64::from(self.any::<u32>()))),
            _ => Wait::Forever,
        }
    }

    pub(crate) fn failure(&mut self) -> Failure {
        match self.below(8) {
            0 | 1 => Failure::NotSent,
            2..5 => Failure::Unknown,
            5 => Failure::Refused { permanent: true, retry_after: None },
            _ => Failure::Refused { permanent: false, retry_after: self.maybe_duration() },
        }
    }

    /// Returns the time of the first input, which is usually the clock's origin.
    pub(crate) fn origin(&mut self) -> Instant {
        let micros = if self.below(16) == 0 { self.any() } else { 0 };
        later(Instant::ZERO, micros)
    }

    /// Returns the time of the next input: usually `now` or a little later, often the timer's, and
    /// rarely an earlier one.
    pub(crate) fn instant(&mut self, now: Instant, timer: Option<Instant>) -> Instant {
        let micros = now.as_micros();
        match self.any::<u8>() {
            // The rare cases: back in time, up to 200 days ahead, up to 71 minutes ahead, and 1 µs
            // before the timer.
            0 => Instant::from_micros(micros.saturating_sub(u64::from(self.any::<u32>()))),
            1 => later(now, self.any::<u64>() >> 20),
            2 => later(now, u64::from(self.any::<u32>())),
            3 => timer.map_or(now, |timer| Instant::from_micros(timer.as_micros() - 1)),
            4..=40 => timer.unwrap_or(now),
            41..=140 => now,
            // Usually less than a second, and at most a few seconds.
            long => later(now, u64::from(long - 140).pow(2) * u64::from(self.any::<u8>())),
        }
    }

    /// Returns a valid configuration and its safety margins.
    pub(crate) fn config(&mut self) -> (LeaseConfig, Deductions) {
        let (waiting, assurance) = self.pick(&[
            (Waiting::Poll, Assurance::Term),
            (Waiting::PollAndWatch, Assurance::Term),
            (Waiting::Queue, Assurance::Term),
            (Waiting::Poll, Assurance::Session),
            (Waiting::Queue, Assurance::Session),
            (Waiting::Block, Assurance::Session),
        ]);
        let ttl = Duration::from_millis(2_000 + u64::from(self.any::<u16>()));
        let store = LeaseConfig::builder().waiting(waiting).assurance(assurance).ttl(ttl);

        let deductions = Deductions {
            ppm: u32::from(self.any::<u8>()) * 200,
            quantum: Duration::from_micros(self.any::<u16>().into()),
            margin: Duration::from_micros(self.any::<u16>().into()),
        };
        let chosen = store
            .drift(Drift::from_ppm(deductions.ppm))
            .quantum(deductions.quantum)
            .margin(deductions.margin)
            .attempt_timeout(ttl / (3 + u32::from(self.below(30))))
            .grace(ttl / (2 + u32::from(self.below(60))))
            .build();
        match chosen {
            Ok(config) => (config, deductions),
            Err(_) => (store.build().expect("the defaults suit this TTL"), Deductions::DEFAULT),
        }
    }
}

/// The amounts that a configuration subtracts from a TTL. The oracles compute D1 from them,
/// independently of the core.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deductions {
    pub(crate) ppm: u32,
    pub(crate) quantum: Duration,
    pub(crate) margin: Duration,
}

impl Deductions {
    const DEFAULT: Self =
        Self { ppm: 1_000, quantum: Duration::from_millis(1), margin: Duration::from_millis(1) };

    /// Returns the monitor's settings for a machine with `config`.
    pub(crate) fn settings(&self, config: &LeaseConfig) -> Settings {
        let margin = self.quantum + self.margin;
        Settings { ttl: config.ttl(), grace: config.grace(), drift_ppm: self.ppm, margin }
    }

    /// Returns the usable part of `ttl` (D1) in nanoseconds. The core rounds to microseconds, so
    /// this is an upper bound on its result.
    pub(crate) fn usable(&self, ttl: Duration) -> u128 {
        let ttl = ttl.min(LeaseConfig::MAX_TTL).as_nanos();
        let drift = (ttl * u128::from(self.ppm)).div_ceil(1_000_000);
        let deducted = drift + self.quantum.as_nanos() + self.margin.as_nanos();
        ttl.saturating_sub(deducted)
    }
}

/// Whether a deadline counted from `now` may overflow, and so expire immediately (S24).
pub(crate) fn is_near_overflow(now: Instant) -> bool {
    now.checked_add(2 * LeaseConfig::MAX_TTL).is_none()
}

/// Adds `micros` to `now`, saturating just below `Instant::NEVER`, which is not a valid clock
/// reading.
fn later(now: Instant, micros: u64) -> Instant {
    Instant::from_micros(now.as_micros().saturating_add(micros).min(u64::MAX - 1))
}
