//! The requests that the [lock endpoint](crate::page) sends to Redis for a web page. Not a stable
//! API.
//!
//! `value_key` is the lock's [`leader::key`](super::leader::key). Each reply is a text, which `ask` reads.

use tenure_core::{Leader, Nonce, Token};

use super::conversation::{Ask, Conversation, Step, lock_key, time_to_live};
use super::{Arg, Command, DialectError, Layout, Namespace, Script, layout::beside};
use crate::page::Change;

/// Starts checking that a grant holds `lock`. The reply is `done` or `gone`. A replica replies with
/// an error.
#[must_use]
pub fn holds<A: Ask>(
    lock: &[u8],
    nonce: Nonce,
    token: Token,
    ask: A,
) -> (Conversation<'_, A>, Step<'_, A::Reply>) {
    let args = ["holds".into(), records(lock), nonce.into(), Arg::number(token.get())];
    start(lock_key(lock).map(|key| Command::run(Script::PAGE, [key], args)), ask)
}

/// Starts reading `lock`. The reply is `gone` if it is free, and otherwise `held`. For an exclusive grant,
/// there follow its nonce, token and remaining ms, its record or `-`, and its edition and value or `-`.
/// All of these are omitted if the value is unreadable or longer than 8 KiB.
#[must_use]
pub fn read<'a, A: Ask>(
    lock: &'a [u8],
    value_key: &'a [u8],
    ask: A,
) -> (Conversation<'a, A>, Step<'a, A::Reply>) {
    let value = Arg::borrowed(value_key);
    let args = ["read".into(), records(lock)];
    start(lock_key(lock).map(|key| Command::run(Script::PAGE, [key, value], args)), ask)
}

/// Starts `change`. The reply is `gone`, `done`, or `granted` and a token.
#[must_use]
pub fn change<'a, A: Ask>(
    (layout, namespace): (Layout, Namespace<'_>),
    lock: &'a [u8],
    value_key: &'a [u8],
    change: Change<'a>,
    ask: A,
) -> (Conversation<'a, A>, Step<'a, A::Reply>) {
    let value = Arg::borrowed(value_key);
    let none = Arg::from("");
    let number = |token: Token| Arg::number(token.get());
    let command = lock_key(lock).and_then(|key| {
        // Every verb takes the same arguments, of which `first` and `second` depend on the verb.
        let (verb, other_key, nonce, [token, first, second]) = match change {
            Change::Record(nonce, token, record) => {
                ("record", value, nonce, [number(token), Arg::borrowed(record), none])
            }
            Change::Publish(Leader { nonce, token, edition }, text) => {
                let edition = Arg::number(edition.into());
                ("publish", value, nonce, [number(token), edition, Arg::borrowed(text)])
            }
            Change::Erase(nonce) => ("erase", value, nonce, [none; 3]),
            Change::TakeOver { from: (old, token), nonce, ttl } => {
                let verb = if namespace.has_clock_tokens() { "take" } else { "take-counter" };
                (verb, layout.counter(lock), old, [number(token), nonce.into(), time_to_live(ttl)?])
            }
        };
        let args = [verb.into(), value, nonce.into(), token, first, second];
        Ok(Command::run(Script::PAGE, [key, other_key], args))
    });
    start(command, ask)
}

/// Returns the prefix of the keys in which holders describe themselves.
fn records(lock: &[u8]) -> Arg<'static> {
    beside(lock, "holder", ":")
}

fn start<A: Ask>(
    command: Result<Command<'_>, DialectError>,
    ask: A,
) -> (Conversation<'_, A>, Step<'_, A::Reply>) {
    match command {
        Ok(command) => Conversation::run(command, ask),
        Err(error) => Conversation::finished(Err(error), ask),
    }
}
