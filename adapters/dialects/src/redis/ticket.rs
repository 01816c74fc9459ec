//! Extending and releasing a [detached](crate::ticket) lease.

use core::time::Duration;

use tenure_core::Detached;

use super::conversation::{
    Answer, Ask, Conversation, Step, fields, lock_key, number, time_to_live,
};
use super::{Arg, Command, DialectError, Script, layout::beside};

/// Starts making `grant` last for at least `ttl` from now. The reply is its remaining TTL, or `None`
/// if it has ended. The holder's [record](super::admin) is extended with it.
#[must_use]
pub fn extend<'a>(
    lock: &'a [u8],
    grant: &Detached,
    ttl: Duration,
) -> (Conversation<'a, Remaining>, Step<'a, Option<Duration>>) {
    run(lock, grant, time_to_live(ttl))
}

/// Starts the first step of a release, which deletes the holder's record and leaves the lock as it
/// is. The reply is that of [`extend`]. Unless it is `None`, send an ordinary
/// [`Release`](tenure_core::RequestKind::Release) with the grant's nonce.
#[must_use]
pub fn confirm<'a>(
    lock: &'a [u8],
    grant: &Detached,
) -> (Conversation<'a, Remaining>, Step<'a, Option<Duration>>) {
    run(lock, grant, Ok("0".into()))
}

/// The request that [`extend`] and [`confirm`] start.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Remaining;

impl Ask for Remaining {
    type Reply = Option<Duration>;

    fn read(&self, answer: Answer<'_>) -> Option<Self::Reply> {
        let Answer::Text(text) = answer else { return None };
        match fields(text) {
            ("gone", None, None) => Some(None),
            ("left", Some(millis), None) => Some(Some(Duration::from_millis(number(millis)?))),
            _ => None,
        }
    }
}

fn run<'a>(
    lock: &'a [u8],
    grant: &Detached,
    millis: Result<Arg<'a>, DialectError>,
) -> (Conversation<'a, Remaining>, Step<'a, Option<Duration>>) {
    match (lock_key(lock), millis) {
        (Ok(key), Ok(millis)) => {
            let token = Arg::number(grant.token.get());
            let records = beside(lock, "holder", ":");
            let args = [grant.nonce.into(), token, millis, records];
            Conversation::run(Command::run(Script::TICKET, [key], args), Remaining)
        }
        (Err(error), _) | (_, Err(error)) => Conversation::finished(Err(error), Remaining),
    }
}
