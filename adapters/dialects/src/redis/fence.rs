//! Fencing for data in Redis: rejects an older holder's writes once a newer holder is installed.
//!
//! A fence is a key without a TTL that stores the highest token seen. In a cluster it must be in
//! the same hash slot as the data. The standard key for the resource `orders` is [`key_prefix`]
//! followed by `orders`. Any other key that is not a lock also works, such as `{orders}:fence` for
//! `{orders}:total`.
//!
//! A new holder calls [`install`] before its first read, and then writes with [`write`](write()).
//! For other writes, start your own script with the check from [`Script::WRITE`].
//!
//! A reader calls [`install_read`] once, and then reads with [`read`]. Readers also use a second
//! key, the *note*, which records the token of the last writer before them. That key is
//! [`note_prefix`] followed by the resource.

use tenure_core::{Fence, ReadToken, StaleToken, Token};

use super::conversation::{Answer, Ask, Conversation, Step, fields, number};
use super::{Arg, Command, Script, layout::beside};

/// Returns the prefix of a fence's key. Append `resource` to get the key, which is unique to the
/// resource, is in its hash slot, and cannot be a lock's name.
#[must_use]
pub fn key_prefix(resource: &[u8]) -> Arg<'static> {
    beside(resource, "fence", ":")
}

/// Starts raising `fence` to `token`, after which lower tokens are rejected. Any client that may do
/// this can lock out all others by installing a high token.
#[must_use]
pub fn install(fence: &[u8], token: Token) -> (Conversation<'_, FenceCheck>, Step<'_, Verdict>) {
    let command = Command::run(Script::INSTALL, [Arg::borrowed(fence)], [Arg::number(token.get())]);
    Conversation::run(command, FenceCheck { token, accepted: b"installed" })
}

/// Starts `SET key value`, atomically with the check of `token` against `fence`. Like `SET`, it
/// removes any TTL from `key`.
#[must_use]
pub fn write<'a>(
    fence: &'a [u8],
    token: Token,
    key: &'a [u8],
    value: &'a [u8],
) -> (Conversation<'a, FenceCheck>, Step<'a, Verdict>) {
    let command = Command::run(
        Script::WRITE,
        [Arg::borrowed(fence), Arg::borrowed(key)],
        [Arg::number(token.get()), Arg::borrowed(value)],
    );
    Conversation::run(command, FenceCheck { token, accepted: b"written" })
}

/// Starts setting `fence` to `new` if its token is `expected`. The result is whether it was set.
///
/// Use it only for a [period's record](tenure_core::Role::Done). Lowering any other fence admits
/// former holders again.
#[must_use]
pub fn reset(
    fence: &[u8],
    expected: Token,
    new: Token,
) -> (Conversation<'_, Reset>, Step<'_, bool>) {
    let args = [expected, new].map(|token| Arg::number(token.get()));
    Conversation::run(Command::run(Script::RESET, [Arg::borrowed(fence)], args), Reset)
}

/// The request that [`reset`] starts.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Reset;

impl Ask for Reset {
    type Reply = bool;

    fn read(&self, answer: Answer<'_>) -> Option<bool> {
        let Answer::Text(text @ (b"reset" | b"other")) = answer else { return None };
        Some(text == b"reset")
    }
}

/// Returns the prefix of the key of the readers' note. Append `resource` to get the key.
#[must_use]
pub fn note_prefix(resource: &[u8]) -> Arg<'static> {
    beside(resource, "read", ":")
}

/// Starts installing a reader's `token`, after which earlier writers are rejected (invariant S37).
#[must_use]
pub fn install_read<'a>(
    fence: &'a [u8],
    note: &'a [u8],
    token: ReadToken,
) -> (Conversation<'a, FenceCheck>, Step<'a, Verdict>) {
    let args = [Arg::number(token.get()), Arg::from("install")];
    let command = Command::run(Script::READ, [fence, note].map(Arg::borrowed), args);
    Conversation::run(command, FenceCheck::of_reader(token))
}

/// Starts checking that `fence` has seen no writer after this reader. It changes nothing.
#[must_use]
pub fn admit_read<'a>(
    fence: &'a [u8],
    note: &'a [u8],
    token: ReadToken,
) -> (Conversation<'a, FenceCheck>, Step<'a, Verdict>) {
    let keys = [fence, note].map(Arg::borrowed);
    let command = Command::run(Script::READ, keys, [Arg::number(token.get())]);
    Conversation::run(command, FenceCheck::of_reader(token))
}

/// The result of a fenced read: the key's value if it has one, or why the reader is rejected.
pub type FencedValue<V> = Result<Option<V>, StaleToken>;

/// Starts `GET key`, atomically with the check of [`admit_read`]. `keep` copies the value, which is
/// only borrowed. The result is `None` if the key does not exist.
#[must_use]
pub fn read<'a, V>(
    fence: &'a [u8],
    note: &'a [u8],
    token: ReadToken,
    key: &'a [u8],
    keep: fn(&[u8]) -> V,
) -> (Conversation<'a, Read<V>>, Step<'a, FencedValue<V>>) {
    let keys = [fence, note, key].map(Arg::borrowed);
    let command = Command::run(Script::READ, keys, [Arg::number(token.get())]);
    Conversation::run(command, Read { check: FenceCheck::of_reader(token), keep })
}

/// The request that [`read`] starts.
#[derive(Clone, Copy, Debug)]
pub struct Read<V> {
    check: FenceCheck,
    keep: fn(&[u8]) -> V,
}

impl<V> Ask for Read<V> {
    type Reply = Result<Option<V>, StaleToken>;

    fn read(&self, answer: Answer<'_>) -> Option<Self::Reply> {
        if let Answer::Text(text) = answer
            && let Some(value) = text.strip_prefix(b"value ")
        {
            return Some(Ok(Some((self.keep)(value))));
        }
        Some(self.check.read(answer)?.map(|()| None))
    }
}

/// The result of a fence check.
pub type Verdict = Result<(), StaleToken>;

/// The request that checks a token against a fence.
#[derive(Clone, Copy, Debug)]
pub struct FenceCheck {
    token: Token,
    accepted: &'static [u8],
}

impl FenceCheck {
    const fn of_reader(token: ReadToken) -> Self {
        Self { token: token.to_grant(), accepted: b"admitted" }
    }
}

impl Ask for FenceCheck {
    type Reply = Verdict;

    fn read(&self, answer: Answer<'_>) -> Option<Verdict> {
        let Answer::Text(text) = answer else { return None };
        if text == self.accepted {
            return Some(Ok(()));
        }
        let ("stale", Some(highest), None) = fields(text) else { return None };
        let highest = number(highest).and_then(Token::new)?;
        match Fence::restored(highest).install(self.token) {
            Err(stale) => Some(Err(stale)),
            Ok(()) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis::{DialectError, slot};

    #[test]
    fn fence_key_is_in_the_slot_of_its_resource() {
        assert_eq!(key_prefix(b"orders").as_bytes(), b"__tenure:1:fence:{a`ng}:");
        for resource in [&b"orders"[..], b"{orders}:total", b"{}", b"}{", b"a{b", b"\0\xff"] {
            let key = [key_prefix(resource).as_bytes(), resource].concat();
            assert_eq!(slot(&key), slot(resource), "{}", resource.escape_ascii());
        }
    }

    #[test]
    fn a_verdict_is_read() {
        let token = |number| Token::new(number).unwrap();
        let verdict = |text: &str| {
            let (mut conversation, step) = install(b"fence", token(33));
            assert!(matches!(step, Step::Send(command) if command.args().len() == 5));
            match conversation.next(Answer::Text(text.as_bytes())) {
                Step::Done(verdict) => verdict,
                Step::Send(_) => panic!("not done"),
            }
        };
        assert_eq!(verdict("installed"), Ok(Ok(())));
        let stale = verdict("stale 34").unwrap().unwrap_err();
        assert_eq!((stale.offered, stale.highest), (token(33), token(34)));
        for text in ["written", "stale", "stale 33", "stale x", "stale 34 1", ""] {
            assert_eq!(verdict(text), Err(DialectError::Garbled), "{text}");
        }
    }
}
