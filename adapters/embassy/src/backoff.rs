use tenure_core::{Instant, Nonce};

use crate::clock;

/// This many connects may fail in a row without a pause.
const FREE_FAILURES: u8 = 3;
const FIRST_PAUSE_MICROS: u32 = 400_000;
/// How often the pause doubles. The longest is 25.6 s, and a lease adds up to 4 s before its next
/// request, which makes 30 s.
const DOUBLINGS: u8 = 6;
/// The jitter counts in parts of this size, so that its highest value takes off about a half.
const JITTER_SCALE: u32 = 512;

/// The pause between connects that keep failing, each of which may cost a TLS handshake.
pub(crate) struct Backoff {
    failures: u8,
    /// Shortens the pause by up to a half, so that many devices do not reconnect at the same
    /// moment.
    jitter: u8,
    pub(crate) until: Instant,
}

impl Backoff {
    pub(crate) const NONE: Self = Self { failures: 0, jitter: 0, until: Instant::ZERO };

    /// Mixes `nonce` into the jitter, so that each device gets its own.
    pub(crate) fn seed(&mut self, nonce: Nonce) {
        for byte in nonce.to_bytes() {
            self.jitter = self.jitter.wrapping_add(byte);
        }
    }

    /// Counts a failure, and starts a pause once the free failures are used up.
    pub(crate) fn connect_failed(&mut self) {
        if let Some(doublings) = self.failures.checked_sub(FREE_FAILURES) {
            let full_pause = FIRST_PAUSE_MICROS << doublings;
            let pause = full_pause / JITTER_SCALE * (JITTER_SCALE - u32::from(self.jitter));
            self.until = Instant::from_micros(clock::now().as_micros() + u64::from(pause));
        }
        self.failures = (self.failures + 1).min(FREE_FAILURES + DOUBLINGS);
    }

    pub(crate) fn is_pausing(&self) -> bool {
        clock::now() < self.until
    }
}
