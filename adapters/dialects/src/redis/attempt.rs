//! The last attempt of a scheduled job. Not a stable API.
//!
//! Its key is [`key_prefix`] followed by the name of the job's lock, and has no TTL. The value is the
//! attempt's token, a space and a text.

use tenure_core::Token;

use super::admin::Record;
use super::conversation::{Ask, Conversation, Step};
use super::{Arg, Command, Script, layout::beside};

/// Returns the prefix of the key. Append `lock` to get the key.
#[must_use]
pub fn key_prefix(lock: &[u8]) -> Arg<'static> {
    beside(lock, "attempt", ":")
}

/// Starts storing an attempt. The reply is `false` if the stored one has a higher token, or has the
/// same one and has ended.
#[must_use]
pub fn write<'a>(
    key: &'a [u8],
    token: Token,
    text: &'a [u8],
) -> (Conversation<'a, Record>, Step<'a, bool>) {
    let args = [Arg::number(token.get()), Arg::borrowed(text)];
    Conversation::run(Command::run(Script::ATTEMPT, [Arg::borrowed(key)], args), Record)
}

/// Starts reading an attempt. `ask` gets the key's value, or the text `none`.
#[must_use]
pub fn read<A: Ask>(key: &[u8], ask: A) -> (Conversation<'_, A>, Step<'_, A::Reply>) {
    Conversation::run(Command::run(Script::ATTEMPT, [Arg::borrowed(key)], []), ask)
}
