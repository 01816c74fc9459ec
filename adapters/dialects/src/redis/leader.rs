//! Leader election: the value that a lock's holder publishes to observers.
//!
//! The value is stored as `nonce edition value` in a separate key without a TTL. The *edition*
//! numbers the values that one leader publishes. A value counts only while its nonce holds the
//! lock. In a cluster the key must be in the lock's hash slot, as [`key_prefix`] followed by the
//! lock's name is.
//!
//! On the nodes of a [`quorum`](super::quorum) the lock's key has no token, so the value starts
//! with the token and a space.

use core::time::Duration;

use tenure_core::{Leader, Nonce, Token};

use super::conversation::{Answer, Ask, Conversation, Step, keyword, number, time_left};
use super::{Arg, Command, Script, layout::beside};

/// Returns the prefix of the key of a leader's value. Append `lock` to get the key.
#[must_use]
pub fn key_prefix(lock: &[u8]) -> Arg<'static> {
    beside(lock, "leader", ":")
}

/// Writes the key of a leader's value into `buffer`, without allocating. Returns `None` if that is
/// too short; 32 bytes more than `lock` are enough.
#[must_use]
pub fn key<'r>(lock: &[u8], buffer: &'r mut [u8]) -> Option<&'r [u8]> {
    let prefix = key_prefix(lock);
    let prefix = prefix.as_bytes();
    let (start, rest) = buffer.split_at_mut_checked(prefix.len())?;
    start.copy_from_slice(prefix);
    rest.get_mut(..lock.len())?.copy_from_slice(lock);
    buffer.get(..prefix.len().checked_add(lock.len())?)
}

/// Starts publishing `value` in `key` for `leader`. The reply is `false` if the leader's nonce does
/// not hold `lock`, or has already published a later edition.
#[must_use]
pub fn proclaim<'a>(
    lock: &'a [u8],
    key: &'a [u8],
    leader: Leader,
    value: &'a [u8],
) -> (Conversation<'a, Proclaim>, Step<'a, bool>) {
    Conversation::run(proclaim_command(lock, key, leader, value), Proclaim)
}

/// The command of [`proclaim`], without the copy that a conversation keeps on the stack.
#[doc(hidden)]
#[must_use]
pub fn proclaim_command<'a>(
    lock: &'a [u8],
    key: &'a [u8],
    leader: Leader,
    value: &'a [u8],
) -> Command<'a> {
    let Leader { nonce, edition, .. } = leader;
    let args = [nonce.into(), Arg::number(edition.into()), Arg::borrowed(value)];
    Command::run(Script::PROCLAIM, [Arg::borrowed(lock), Arg::borrowed(key)], args)
}

/// Starts reading the holder of `lock` and the value that it published in `key`. `ask` parses the
/// reply with [`Observation::read`], which only borrows the value, and copies what it needs.
#[must_use]
pub fn look<'a, A: Ask>(
    lock: &'a [u8],
    key: &'a [u8],
    ask: A,
) -> (Conversation<'a, A>, Step<'a, A::Reply>) {
    Conversation::run(look_command(lock, key), ask)
}

/// The command of [`look`].
#[doc(hidden)]
#[must_use]
pub fn look_command<'a>(lock: &'a [u8], key: &'a [u8]) -> Command<'a> {
    Command::run(Script::LOOK, [Arg::borrowed(lock), Arg::borrowed(key)], [])
}

/// The request that publishes a leader's value.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Proclaim;

impl Ask for Proclaim {
    type Reply = bool;

    fn read(&self, answer: Answer<'_>) -> Option<bool> {
        let Answer::Text(text) = answer else { return None };
        match keyword(Some(text)) {
            "shown" => Some(true),
            "gone" => Some(false),
            _ => None,
        }
    }
}

/// The current leader and its published value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Observation<'v> {
    /// The leader.
    pub leader: Leader,
    /// The lock's remaining TTL, or `None` if it does not expire.
    pub remaining: Option<Duration>,
    /// The published value.
    pub value: &'v [u8],
}

impl<'v> Observation<'v> {
    /// Parses the reply to [`look()`]. Returns `Some(None)` if there is no leader, and `None` if
    /// the reply is malformed.
    #[must_use]
    pub fn read(answer: Answer<'v>) -> Option<Option<Self>> {
        let Answer::Text(text) = answer else { return None };
        if text == b"nobody" {
            return Some(None);
        }

        // The reply is `leads` and five fields, of which the last may contain spaces.
        let mut words = text.splitn(6, |&byte| byte == b' ');
        let ("leads", [Some(left), Some(token), Some(nonce), Some(edition), Some(value)]) =
            (keyword(words.next()), [(); 5].map(|()| words.next()))
        else {
            return None;
        };
        // On a quorum's node the lock has no token, and the value starts with it instead.
        let (token, value) = match token {
            b"-" => {
                let end = value.iter().position(|&byte| byte == b' ')?;
                (value.get(..end)?, value.get(end.saturating_add(1)..)?)
            }
            _ => (token, value),
        };
        let leader = Leader {
            nonce: Nonce::from_hex(nonce)?,
            token: number(token).and_then(Token::new)?,
            edition: number(edition)?.try_into().ok()?,
        };
        Some(Some(Self { leader, remaining: time_left(left)?, value }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis::slot;

    #[test]
    fn a_leader_and_its_value_are_read() {
        let read = |text: &'static str| Observation::read(Answer::Text(text.as_bytes()));
        assert_eq!(read("nobody"), Some(None));
        let observation = read("leads 900 34 07070707070707070707070707070707 2 10.0.0.7 port 80");
        let leader = Leader {
            nonce: Nonce::from_bytes([7; 16]),
            token: Token::new(34).unwrap(),
            edition: 2,
        };
        let remaining = Some(Duration::from_millis(900));
        assert_eq!(
            observation,
            Some(Some(Observation { leader, remaining, value: b"10.0.0.7 port 80" }))
        );
        let node = read("leads 900 - 07070707070707070707070707070707 2 34 10.0.0.7 port 80");
        assert_eq!(node, observation, "on a quorum's node");
        for text in
            ["", "leads", "leads 900 34 07 2 x", "leads 9 0 07070707070707070707070707070707 2 x"]
        {
            assert_eq!(read(text), None, "{text}");
        }
    }

    #[test]
    fn value_key_is_in_the_slot_of_its_lock() {
        for lock in [&b"nightly"[..], b"{a}b", b"{}", b"}{", b"a{b"] {
            let key = [key_prefix(lock).as_bytes(), lock].concat();
            assert_eq!(slot(&key), slot(lock), "{}", lock.escape_ascii());
            let mut buffer = [0; 64];
            let length = key.len();
            assert_eq!(super::key(lock, &mut buffer), Some(&*key));
            assert_eq!(super::key(lock, &mut buffer[..length - 1]), None);
        }
    }
}
