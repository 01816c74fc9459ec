//! Requests for operators: who holds a lock, and freeing one grant.
//!
//! A holder may describe itself in the key `__tenure:1:holder:{tag}:NONCE`, as its token, a space and
//! a text without white space. Renewals do not touch that key. It lasts for twice the lease's remaining
//! TTL plus 90 s, so the holder [`record`]s it again every [`REFRESH`], and calls [`forget`] when it
//! releases.

use core::time::Duration;

use tenure_core::{Nonce, Token};

use super::conversation::{Answer, Ask, Conversation, Step, fields, lock_key, number, time_left};
use super::{Arg, Command, Script, layout::beside, queue};

/// How often a holder must repeat [`record`].
pub const REFRESH: Duration = Duration::from_secs(30);

/// How many bytes of a key's value [`is_lock`] needs.
pub const HEAD_LEN: usize = 64;

/// Starts reading the grants of `lock`. `ask` parses the reply with [`Status::read`], which only
/// borrows it.
#[must_use]
pub fn status<A: Ask>(lock: &[u8], ask: A) -> (Conversation<'_, A>, Step<'_, A::Reply>) {
    run(lock, "status", [queue::key_prefix(lock), Arg::borrowed(lock)], ask)
}

/// Starts storing `record`, which is a token, a space and a text. The reply is `false` if `nonce` does
/// not hold `lock`.
#[must_use]
pub fn record<'a>(
    lock: &'a [u8],
    nonce: Nonce,
    record: &'a [u8],
) -> (Conversation<'a, Record>, Step<'a, bool>) {
    run(lock, "record", [nonce.into(), Arg::borrowed(record)], Record)
}

/// Starts deleting the record of `nonce`.
#[must_use]
pub fn forget(lock: &[u8], nonce: Nonce) -> (Conversation<'_, Record>, Step<'_, bool>) {
    run(lock, "forget", [nonce.into(), "".into()], Record)
}

/// Returns the key of a record of `lock`, without the namespace's prefix and the nonce.
#[doc(hidden)]
#[must_use]
pub fn records_of(lock: &[u8]) -> Arg<'static> {
    beside(lock, "holder", ":")
}

/// Starts freeing the grant of `lock` that has `token`, which may be a reader's. The reply is `None` if
/// there is no such grant.
#[must_use]
pub fn break_lock(lock: &[u8], token: Token) -> (Conversation<'_, Break>, Step<'_, Option<Freed>>) {
    run(lock, "break", [Arg::number(token.get()), "".into()], Break)
}

/// Returns whether a value that starts with `head` has the form of a Tenure lock. A lock of a plain
/// `SET NX` client cannot be told from other data.
#[must_use]
pub fn is_lock(head: &[u8]) -> bool {
    // An exclusive lock is `NONCE:TOKEN`, or `NONCE:-` on a quorum. A nonce has 32 digits.
    let is_exclusive = head.split_at_checked(32).is_some_and(|(nonce, rest)| {
        let is_token = |word: &[u8]| word == b"-" || number(word).and_then(Token::new).is_some();
        Nonce::from_hex(nonce).is_some() && rest.strip_prefix(b":").is_some_and(is_token)
    });
    let first_reader = head.strip_prefix(b"shared:1 ").and_then(|readers| readers.get(..32));
    is_exclusive || first_reader.and_then(Nonce::from_hex).is_some()
}

fn run<'a, A: Ask>(
    lock: &'a [u8],
    verb: &'static str,
    [named, text]: [Arg<'a>; 2],
    ask: A,
) -> (Conversation<'a, A>, Step<'a, A::Reply>) {
    let args = [verb.into(), records_of(lock), named, text];
    match lock_key(lock) {
        Ok(key) => Conversation::run(Command::run(Script::ADMIN, [key], args), ask),
        Err(error) => Conversation::finished(Err(error), ask),
    }
}

/// The reply to [`status`].
#[derive(Clone, Copy, Debug)]
pub struct Status<'v> {
    shared: bool,
    waiting: bool,
    text: &'v [u8],
}

/// One grant in a [`Status`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Grant<'v> {
    /// The holder's nonce, or `None` if it does not use Tenure.
    pub nonce: Option<Nonce>,
    /// The grant's token. On a node of a quorum it is known only if the holder has recorded it.
    pub token: Option<Token>,
    /// The remaining TTL, or `None` if the key does not expire.
    pub remaining: Option<Duration>,
    /// The text that it recorded, or `-`.
    pub info: &'v [u8],
}

impl<'v> Status<'v> {
    /// Parses the reply. Returns `None` if it is malformed.
    #[must_use]
    pub fn read(answer: Answer<'v>) -> Option<Self> {
        let Answer::Text(text) = answer else { return None };
        let mut lines = text.split(|&byte| byte == b'\n');
        let mode = lines.next()?;
        let (mode, waiting) = mode.strip_suffix(b" waiting").map_or((mode, false), |it| (it, true));
        let shared = match mode {
            b"free" | b"held" => false,
            b"shared" => true,
            _ => return None,
        };
        lines.all(|line| Grant::read(line).is_some()).then_some(Self { shared, waiting, text })
    }

    /// Returns whether the grants are readers'.
    #[must_use]
    pub const fn is_shared(&self) -> bool {
        self.shared
    }

    /// Returns whether a writer in the fair [`queue`] keeps new readers out.
    #[must_use]
    pub const fn has_waiting_writer(&self) -> bool {
        self.waiting
    }

    /// Returns the grants, of which a free lock has none.
    pub fn grants(&self) -> impl Iterator<Item = Grant<'v>> + use<'v> {
        self.text.split(|&byte| byte == b'\n').skip(1).filter_map(Grant::read)
    }
}

impl<'v> Grant<'v> {
    fn read(line: &'v [u8]) -> Option<Self> {
        let mut words = line.split(|&byte| byte == b' ');
        let nonce = words.next()?;
        let granted = words.next()?;
        let left = words.next()?;
        let recorded = words.next()?;
        let info = words.next()?;

        let token = [granted, recorded].into_iter().find_map(|word| Token::new(number(word)?));
        Some(Self { nonce: Nonce::from_hex(nonce), token, remaining: time_left(left)?, info })
    }
}

/// The request that [`record`] and [`forget`] start.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Record;

impl Ask for Record {
    type Reply = bool;

    fn read(&self, answer: Answer<'_>) -> Option<bool> {
        let Answer::Text(text @ (b"recorded" | b"gone")) = answer else { return None };
        Some(text == b"recorded")
    }
}

/// The request that [`break_lock`] starts.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Break;

/// A grant that was freed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Freed {
    /// The TTL that it had left, or `None` if the key did not expire.
    pub remaining: Option<Duration>,
}

impl Ask for Break {
    type Reply = Option<Freed>;

    fn read(&self, answer: Answer<'_>) -> Option<Option<Freed>> {
        let Answer::Text(text) = answer else { return None };
        match fields(text) {
            ("gone", None, None) => Some(None),
            ("freed", Some(left), None) => Some(Some(Freed { remaining: time_left(left)? })),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    #[test]
    fn other_values_are_not_locks() {
        let nonce = "ab".repeat(16);
        for lock in [format!("{nonce}:7"), format!("{nonce}:-"), format!("shared:1 {nonce}:7:18")] {
            assert!(is_lock(lock.as_bytes()), "{lock}");
        }
        for end in ["", ":", ":0", ":7x", ":7:8", "7", ":99999999999999999999"] {
            assert!(!is_lock(format!("{nonce}{end}").as_bytes()), "{end}");
        }
        for other in ["", "42", "shared:1", "shared:1 document", "ab:7"] {
            assert!(!is_lock(other.as_bytes()), "{other}");
        }
    }

    #[test]
    fn a_malformed_status_is_refused() {
        for text in ["", "busy", "held\n", "held\n- - 5", "shared\n- - x - -"] {
            assert!(Status::read(Answer::Text(text.as_bytes())).is_none(), "{text}");
        }
    }
}
