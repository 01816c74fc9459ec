//! Skips the replies that a serial line still holds from an earlier connection.
//!
//! The client sends a unique text, the *marker*, in a script that returns it. Whatever arrives
//! before that echo is an old reply, and is discarded.

use tenure_core::{Failure, Nonce};

use super::{
    error::Error,
    reader::{Kind, Piece, Reader},
    request::encode,
    setup::Setup,
};
use crate::redis::{Arg, ErrorReply, Namespace, layout::position, settings::SettingsIssue};

/// Sends a unique marker and discards everything up to its echo, and then continues with `S`.
pub struct Marked<S> {
    inner: S,
    step: Step,
    seed: u128,
    sockets: u32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    /// The login comes first, because the server echoes nothing before it. The next line may be an
    /// old reply, so the login is repeated after the marker unless that line is `OK`.
    Login,
    /// Waiting for the marker's echo.
    Marker,
    /// The echo has arrived, and the inner setup runs.
    Inner,
}

impl<S: Setup> Marked<S> {
    /// Puts the marker before `inner`.
    pub const fn new(inner: S) -> Self {
        Self { inner, step: Step::Marker, seed: 0, sockets: 0 }
    }

    /// Derives the next socket's marker from the request that needs the socket.
    pub fn seed(&mut self, nonce: Nonce, sequence: u32) {
        self.sockets = self.sockets.wrapping_add(1);
        // A host may derive its nonces from a counter. The multiplication keeps an increment of the
        // nonce and one of `counters` from cancelling out, which would repeat a marker.
        let counters = u64::from(sequence) << 32 | u64::from(self.sockets);
        let spread = counters.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.seed = u128::from_le_bytes(nonce.to_bytes()).wrapping_add(spread.into());
    }

    /// Returns the marker. It is hexadecimal, because a serial line may interpret other bytes, such
    /// as XOFF.
    fn marker(&self) -> Arg<'static> {
        Arg::hex(self.seed.to_le_bytes())
    }

    /// Returns whether `line` refuses the login or the marker. Any other error is an old reply.
    fn is_refusal(&self, line: &[u8]) -> bool {
        let error = ErrorReply::read(line);
        match error.code() {
            // An interrupted self-check leaves refusals that name its own commands.
            "NOPERM" => {
                position(b"' command", line).is_none() || position(b"'eval'", line).is_some()
            }
            "NOAUTH" | "DENIED" | "LOADING" | "BUSY" | "MASTERDOWN" => true,
            // If the host's own login fails, the default user may still be allowed to lock.
            "WRONGPASS" => self.inner.password().is_some(),
            "ERR" => matches!(error.failure(), Failure::Refused { permanent: false, .. }),
            _ => false,
        }
    }
}

impl<S: Setup> Setup for Marked<S> {
    const ROUND_TRIPS: u64 = S::ROUND_TRIPS;

    /// On a serial line the host's own login may have failed, or a terminal server may have
    /// reconnected to Redis without one.
    const MAY_LOSE_LOGIN: bool = true;

    fn restart(&mut self) {
        self.inner.restart();
        self.step = if self.inner.password().is_some() { Step::Login } else { Step::Marker };
    }

    fn is_done(&self) -> bool {
        self.step == Step::Inner && self.inner.is_done()
    }

    fn encode(&self, from: usize, buffer: &mut [u8]) -> (usize, usize) {
        match self.step {
            Step::Login => self.inner.encode_login(from, buffer),
            // Any user who may lock may run this, whereas `ECHO` needs its own permission.
            Step::Marker => {
                encode(&[b"EVAL", b"return ARGV[1]", b"0", self.marker().as_bytes()], from, buffer)
            }
            Step::Inner => self.inner.encode(from, buffer),
        }
    }

    fn reader(&self) -> Reader {
        if self.step == Step::Inner { self.inner.reader() } else { Reader::raw_lines() }
    }

    fn read(&mut self, piece: Piece, text: &[u8]) -> Result<bool, Error<'static>> {
        self.step = match self.step {
            Step::Inner => return self.inner.read(piece, text),
            _ if piece.kind == Kind::Error && self.is_refusal(text) => {
                return Err(Error::server(text));
            }
            Step::Login => {
                // An error is ignored, because the inner setup then sends the login again.
                let _ = self.inner.read(Piece { is_last: true, ..piece }, text);
                Step::Marker
            }
            // A server without `EVAL`, such as a Sentinel, repeats the marker in its error.
            Step::Marker if position(self.marker().as_bytes(), text).is_some() => Step::Inner,
            Step::Marker => return Ok(false),
        };
        Ok(true)
    }

    fn note_damage(&mut self) {
        self.inner.note_damage();
    }

    fn password(&self) -> Option<&[u8]> {
        self.inner.password()
    }

    fn namespace(&self) -> Option<Namespace<'_>> {
        self.inner.namespace()
    }

    /// A device may boot during a failover, and has no operator to restart it.
    fn expects_failover(&self) -> bool {
        true
    }

    fn refusal_of_acquires(&self) -> Option<SettingsIssue> {
        self.inner.refusal_of_acquires()
    }

    fn take_warning(&mut self) -> Option<SettingsIssue> {
        self.inner.take_warning()
    }
}
