//! Shared locks. The lock's key holds the [reader list](crate::readers), and expires with its latest
//! entry, so every exclusive client finds the lock taken.
//!
//! Readers do not use the fair [`queue`](super::queue), but none joins while that has a live waiter. A
//! release that frees the lock, or makes room in a full list, is published on the lock's
//! [channel](super::Namespace::channel_of).

use tenure_core::{Reply, RequestKind};

use super::conversation::{Conversation, Step, lock_key, time_to_live};
use super::{Arg, Command, DialectError, Layout, Script};

/// Starts a reader's `request` for `lock`. `queue` is
/// [`queue::key_prefix`](super::queue::key_prefix) followed by `lock`, whether or not anyone queues.
///
/// Requests other than `Acquire`, `Renew` and `Release` are those of [`redis::start`](super::start).
/// A reader cannot be renewed in a [batch](super::renewals).
#[must_use]
pub fn start<'a>(
    layout: Layout,
    lock: &'a [u8],
    queue: &'a [u8],
    request: RequestKind,
) -> (Conversation<'a, RequestKind>, Step<'a, Reply>) {
    match command(layout, lock, queue, request) {
        Ok(Some(command)) => Conversation::run(command, request),
        Ok(None) => super::conversation::start(layout, lock, request),
        Err(error) => Conversation::finished(Err(error), request),
    }
}

/// Returns the script's command, or `None` if `request` is the same for readers as for writers.
///
/// A renewal or a release names only the lock's key, so that a cluster serves it even while it
/// moves the slot.
fn command<'a>(
    layout: Layout,
    lock: &'a [u8],
    queue: &'a [u8],
    request: RequestKind,
) -> Result<Option<Command<'a>>, DialectError> {
    let key = lock_key(lock)?;
    let nonce = request.nonce().into();
    Ok(Some(match request {
        RequestKind::Acquire { term, .. } => Command::run(
            Script::SHARED,
            [key, layout.counter(lock), Arg::borrowed(queue)],
            ["acquire".into(), nonce, time_to_live(term)?],
        ),
        RequestKind::Renew { term, .. } => {
            Command::run(Script::SHARED, [key], ["renew".into(), nonce, time_to_live(term)?])
        }
        RequestKind::Release { .. } => {
            Command::run(Script::SHARED, [key], ["release".into(), nonce])
        }
        RequestKind::Watch { .. }
        | RequestKind::Unwatch { .. }
        | RequestKind::Enqueue { .. }
        | RequestKind::Claim { .. }
        | RequestKind::Disconnect { .. }
        | _ => return Ok(None),
    }))
}
