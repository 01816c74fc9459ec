//! The messages between `tenure run` and its watchdog, which are sent over a socket pair.
//!
//! An [`Order`] goes to the watchdog, and a [`Note`] comes back from it. The *leader* is the
//! command's own process, which leads its process group.

use nix::unistd::Pid;
use tenure::Instant;

/// When the command gets TERM, and when KILL. Both are readings of `SystemClock`, or
/// [`Instant::NEVER`] if the lease has no TTL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Limits {
    pub(super) term_at: Instant,
    pub(super) kill_at: Instant,
}

impl Limits {
    pub(super) const NONE: Self = Self { term_at: Instant::NEVER, kill_at: Instant::NEVER };
}

/// What happens to the processes that a command leaves behind when it exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Leftovers {
    /// They keep the lock until they end.
    Await,
    /// They get TERM at once, and KILL after the grace.
    Stop,
    /// They keep running without the lock.
    Detach,
}

/// A message from `tenure run` to the watchdog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    /// Stop the command at these times. This is the first order, and follows each renewal.
    Stop(Limits),
    /// Pass a signal on to the command's process group.
    Signal(i32),
}

impl Order {
    /// The encoded size: a tag byte and two little-endian `u64` values.
    pub(super) const SIZE: usize = 17;

    pub(super) fn encode(self) -> [u8; Self::SIZE] {
        let (tag, first, second) = match self {
            Self::Stop(limits) => (b'L', limits.term_at.as_micros(), limits.kill_at.as_micros()),
            Self::Signal(signal) => (b'S', u64::from(signal.unsigned_abs()), 0),
        };
        let mut bytes = [tag; Self::SIZE];
        bytes[1..9].copy_from_slice(&first.to_le_bytes());
        bytes[9..].copy_from_slice(&second.to_le_bytes());
        bytes
    }

    /// Returns `None` if `bytes` were not made by [`encode`](Self::encode).
    pub(super) fn decode(bytes: [u8; Self::SIZE]) -> Option<Self> {
        let [tag, rest @ ..] = bytes;
        let (first, second) = rest.split_at(8);
        let first = u64::from_le_bytes(first.try_into().ok()?);
        let second = u64::from_le_bytes(second.try_into().ok()?);
        match tag {
            b'L' => Some(Self::Stop(Limits {
                term_at: Instant::from_micros(first),
                kill_at: Instant::from_micros(second),
            })),
            b'S' => Some(Self::Signal(i32::try_from(first).ok()?)),
            _ => None,
        }
    }
}

/// The size of the watchdog's first message: the command's process ID, or zero if it did not start.
pub(super) const LEADER_SIZE: usize = 4;

pub(super) fn encode_leader(leader: Option<Pid>) -> [u8; LEADER_SIZE] {
    leader.map_or(0, Pid::as_raw).to_le_bytes()
}

pub(super) fn decode_leader(bytes: &[u8]) -> Option<Pid> {
    let id = i32::from_le_bytes(bytes.try_into().ok()?);
    (id > 1).then(|| Pid::from_raw(id))
}

/// A one-byte message from the watchdog to `tenure run`, after the command's process ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Note {
    /// The command was sent TERM, because its time is up.
    Stopping = b'T',
    /// The command was suspended by Ctrl-Z. It had the terminal, so only its group got the signal.
    Suspended = b'Z',
    /// The command has suspended itself.
    SuspendedItself = b'S',
    /// The command needs the terminal, so the shell must bring the job to the foreground.
    WantsTerminal = b'W',
    /// The command has ended; something that it started has not.
    Leftovers = b'L',
    /// The command was ended by Ctrl-C. It had the terminal, so only its group got the signal.
    Interrupted = b'I',
    /// The command got such a Ctrl-C, and may have handled it.
    CtrlC = b'C',
    /// The command was sent a termination signal before it had ended.
    Signalled = b'G',
    /// Everything has ended. The watchdog exits next, with the command's exit code.
    Done = b'D',
}

impl Note {
    pub(super) const fn decode(byte: u8) -> Option<Self> {
        match byte {
            b'T' => Some(Self::Stopping),
            b'Z' => Some(Self::Suspended),
            b'S' => Some(Self::SuspendedItself),
            b'W' => Some(Self::WantsTerminal),
            b'L' => Some(Self::Leftovers),
            b'I' => Some(Self::Interrupted),
            b'C' => Some(Self::CtrlC),
            b'G' => Some(Self::Signalled),
            b'D' => Some(Self::Done),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_round_trip() {
        let limits =
            Limits { term_at: Instant::from_micros(1 << 40), kill_at: Instant::from_micros(7) };
        for order in [Order::Stop(Limits::NONE), Order::Stop(limits), Order::Signal(64)] {
            assert_eq!(Order::decode(order.encode()), Some(order));
        }
        assert_eq!(Order::decode([0; Order::SIZE]), None);
    }
}
