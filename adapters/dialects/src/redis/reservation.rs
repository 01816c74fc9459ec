//! Acquires that respect and make reservations, which are long waiters' claims to the next grant. A
//! waiter's [`Seniority`] is its ID and how long it has waited. That type says when it may reserve.
//!
//! A reservation is the key `__tenure:1:next:KEY`, or in a cluster `__tenure:1:next:{tag}:KEY`, where
//! `KEY` is the lock's key. Its value is the waiter's ID in 16 hexadecimal digits, a space, and the age
//! in ms that the waiter will have when the key expires. Its present age is that minus the key's TTL, so
//! the script needs no clock.
//!
//! The script derives the reservation's key instead of declaring it, and ignores every error about
//! that key. If the user may not access it, or its slot is migrating, the acquire therefore still
//! works, and only the order of the waiters is lost.

use tenure_core::{Nonce, Reply, RequestKind, Seniority};

use super::{
    Arg, Command, Conversation, DialectError, Layout, Namespace, Script, Step,
    conversation::{lock_key, start_command, time_to_live},
};

/// Stands for a cancellation, which is answered like a release. Its nonce is never sent.
pub(super) const CANCEL: RequestKind = RequestKind::Release { nonce: Nonce::from_bytes([0; 16]) };

/// Starts a waiter's `request`. An `Acquire` tries `lock` and may reserve it, and an `Unwatch`
/// cancels the waiter's reservation. Any other request is as in [`start`](super::start).
///
/// Pass each command through [`Namespace::apply`], as usual.
#[must_use]
pub fn start<'a>(
    namespace: Namespace<'_>,
    layout: Layout,
    lock: &'a [u8],
    request: RequestKind,
    seniority: Option<Seniority>,
) -> (Conversation<'a, RequestKind>, Step<'a, Reply>) {
    let (request, seniority) = match (request, seniority) {
        (RequestKind::Acquire { .. }, Some(seniority)) => (request, seniority),
        (RequestKind::Unwatch { .. }, Some(seniority)) => (CANCEL, seniority),
        _ => return super::start(layout, lock, request),
    };
    start_command(command(namespace, layout, lock, request, seniority), request)
}

/// Returns the command for an `Acquire` or for [`CANCEL`].
#[inline(never)] // Frees its stack before the command is encoded.
pub(super) fn command<'a>(
    namespace: Namespace<'_>,
    layout: Layout,
    lock: &'a [u8],
    request: RequestKind,
    seniority: Seniority,
) -> Result<Option<Command<'a>>, DialectError> {
    let keys = [lock_key(lock)?, layout.counter(lock)];
    let RequestKind::Acquire { nonce, term, .. } = request else {
        return Ok(Some(Command::run(Script::WAITER, keys, [id(seniority)])));
    };

    let ttl = time_to_live(term)?;
    let waiter = encode(seniority);
    Ok(Some(if namespace.has_clock_tokens() {
        Command::run(Script::WAITER, keys, [nonce.into(), ttl, waiter, "clock".into()])
    } else {
        Command::run(Script::WAITER, keys, [nonce.into(), ttl, waiter])
    }))
}

/// Returns the waiter's ID, its age and the TTL of its reservation, with spaces between them.
pub(super) fn encode(seniority: Seniority) -> Arg<'static> {
    let age = Arg::number(seniority.age_ms.into());
    let ttl = Arg::number(seniority.reservation_ms());
    Arg::joined(&[id(seniority).as_bytes(), b" ", age.as_bytes(), b" ", ttl.as_bytes()])
}

fn id(seniority: Seniority) -> Arg<'static> {
    Arg::hex(seniority.id.to_be_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_highest_seniority_fits_one_argument() {
        let highest = Seniority { id: u64::MAX, age_ms: u32::MAX, reserves: true };
        assert_eq!(encode(highest).as_bytes(), b"ffffffffffffffff 4294967295 2000");
    }
}
