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
//!
//! A refusal is `busy MS HOLDER`, as for any acquire. Where that would have no token, `refusal.lua` puts
//! the [cause](Refusal) in its place: `reserved` if the lock is free, and `foreign` if this waiter has the
//! reservation and the value is not a list of Tenure's readers.

use tenure_core::{Nonce, Refusal, Reply, RequestKind, Seniority};

use super::{
    Answer, Arg, Ask, Command, Conversation, DialectError, Layout, Namespace, Script, Step,
    conversation::{self, lock_key, raw_fields, time_left, time_to_live},
};

/// Stands for a cancellation, which is answered like a release. Its nonce is never sent.
pub(super) const CANCEL: RequestKind = RequestKind::Release { nonce: Nonce::from_bytes([0; 16]) };

/// The request that [`start`] starts.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "a driver builds it to read the replies of a batch")]
pub struct InTurn(pub RequestKind);

/// The reply, and its cause if it is [`Reply::Busy`].
pub type Explained = (Reply, Refusal);

impl Ask for InTurn {
    type Reply = Explained;

    fn read(&self, answer: Answer<'_>) -> Option<Explained> {
        if let Some(reply) = self.0.read(answer) {
            return Some((reply, Refusal::Held));
        }

        let (RequestKind::Acquire { .. }, Answer::Text(text)) = (self.0, answer) else {
            return None;
        };
        let (left, refusal) = match raw_fields(text) {
            (b"busy", Some(left), Some(b"reserved")) => (left, Refusal::Reserved),
            (b"busy", Some(left), Some(b"foreign")) => (left, Refusal::Foreign),
            _ => return None,
        };
        Some((Reply::Busy { retry_after: time_left(left)?, holder: None }, refusal))
    }
}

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
) -> (Conversation<'a, InTurn>, Step<'a, Explained>) {
    let (request, seniority) = match (request, seniority) {
        (RequestKind::Acquire { .. }, Some(_)) => (request, seniority),
        (RequestKind::Unwatch { .. }, Some(_)) => (CANCEL, seniority),
        _ => (request, None),
    };
    let command = match seniority {
        Some(seniority) => command(namespace, layout, lock, request, seniority),
        None => conversation::command(layout, lock, request),
    };
    conversation::start_command(command, InTurn(request), (Reply::Released, Refusal::Held))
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
        Command::run(Script::WAITER, keys, [nonce.into(), ttl, waiter])
    } else {
        Command::run(Script::WAITER, keys, [nonce.into(), ttl, waiter, "counter".into()])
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
    use core::time::Duration;

    use super::*;

    #[test]
    fn the_cause_of_a_refusal_is_read_with_the_true_remaining_time() {
        let nonce = Nonce::from_bytes([1; 16]);
        let acquire = RequestKind::Acquire { nonce, term: Duration::from_secs(30), block: false };
        let read = |request, text: &str| InTurn(request).read(Answer::Text(text.as_bytes()));
        let busy = |millis: Option<u64>, refusal| {
            let retry_after = millis.map(Duration::from_millis);
            Some((Reply::Busy { retry_after, holder: None }, refusal))
        };

        assert_eq!(read(acquire, "busy 900 -"), busy(Some(900), Refusal::Held));
        assert_eq!(read(acquire, "busy 900 reserved"), busy(Some(900), Refusal::Reserved));
        assert_eq!(read(acquire, "busy 900 foreign"), busy(Some(900), Refusal::Foreign));
        assert_eq!(read(acquire, "busy -1 foreign"), busy(None, Refusal::Foreign));
        for text in ["busy x foreign", "busy 900 other", "busy 900 foreign 1", "wait 900 foreign"] {
            assert_eq!(read(acquire, text), None, "{text}");
        }
        assert_eq!(read(CANCEL, "busy 900 foreign"), None);
    }

    #[test]
    fn the_highest_seniority_fits_one_argument() {
        let highest = Seniority { id: u64::MAX, age_ms: u32::MAX, reserves: true };
        assert_eq!(encode(highest).as_bytes(), b"ffffffffffffffff 4294967295 2000");
    }
}
