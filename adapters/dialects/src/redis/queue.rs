//! A fair lock, which waiters acquire in FIFO order.
//!
//! # Storage layout
//!
//! | Key | Value |
//! | --- | --- |
//! | the lock's name | the same as without a queue, so both kinds of client exclude each other |
//! | [`key_prefix`] and the lock's name | the waiters in order; expires 1 s after the last entry |
//! | `__tenure:1:place:{tag}:` and a nonce | marks a waiter as alive; expires with its TTL |
//! | `__tenure:1:subscribed:{tag}:` and a nonce | marks a waiter as subscribed; ends with its TTL |
//!
//! A release atomically hands the lock to the first waiter, and notifies only that waiter, on the
//! channel of its [`Client`]. The waiter holds the lock for [`HANDED`], and for a full TTL once it
//! claims or renews it. If it does neither, the lock passes to the next waiter. Waiters also poll,
//! so a lost notification only causes a delay.
//!
//! A waiter is skipped if its client was subscribed at the waiter's latest request and no longer
//! is. Its next claim or renewal gets [`Reply::Gone`]. This does not apply in a cluster, or under a
//! prefix with a hash tag.
//!
//! A client without a queue can take the lock only when it is free. After such a client releases
//! it, the first waiter notices within half a second.

use core::time::Duration;

use tenure_core::{Nonce, Reply, RequestKind, Token};

use super::conversation::{Conversation, Step, lock_key, number, time_to_live};
use super::{Arg, Command, DialectError, Layout, RESERVED, Script, layout::beside};

/// Returns the prefix of the key of a lock's queue. Append `lock` to get the key, which is in the
/// lock's hash slot.
#[must_use]
pub fn key_prefix(lock: &[u8]) -> Arg<'static> {
    beside(lock, "queue", ":")
}

/// The ID under which all waiters of one process are notified. It must be random and unique.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Client([u8; 8]);

impl Client {
    /// Creates an ID from random bytes.
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 8]) -> Self {
        Self(bytes)
    }

    /// Returns the channel for this client's notifications, which [`Turn::read`] parses. Forging
    /// one requires a waiter's nonce, and so permission to read the queue.
    #[must_use]
    pub fn channel(self) -> Arg<'static> {
        Arg::joined(&[RESERVED.as_bytes(), b"1:turn:", self.name().as_bytes()])
    }

    fn name(self) -> Arg<'static> {
        Arg::hex(self.0)
    }
}

/// The time for which a waiter holds a lock handed to it, unless it claims or renews the lock.
pub const HANDED: Duration = Duration::from_secs(5);

/// A notification, on the channel of a [`Client`], that the lock was handed to one of its waiters.
///
/// The client may act on it without sending the [`Claim`](RequestKind::Claim). It then answers the
/// claim with a grant for [`HANDED`], counted from the waiter's first enqueue request, because the
/// time of the hand-off is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "it mirrors the message's format")]
pub struct Turn {
    /// The nonce of the waiter.
    pub nonce: Nonce,
    /// The token of the grant.
    pub token: Token,
}

impl Turn {
    /// Parses a message's payload. Returns `None` if it is not a hand-off notification.
    #[must_use]
    pub fn read(payload: &[u8]) -> Option<Self> {
        let (nonce, token) = payload.split_at_checked(32)?;
        let token = number(token.strip_prefix(b":")?).and_then(Token::new)?;
        Some(Self { nonce: Nonce::from_hex(nonce)?, token })
    }
}

/// Starts a `request` for `lock` from a state machine that uses
/// [`Waiting::Queue`](tenure_core::Waiting). `queue` is the [`key_prefix`] followed by `lock`.
///
/// The client must subscribe to its [channel](Client::channel) before it enqueues. A held lease can
/// be renewed through this function or through [`redis::start`](super::start).
#[must_use]
pub fn start<'a>(
    layout: Layout,
    lock: &'a [u8],
    queue: &'a [u8],
    client: Client,
    request: RequestKind,
) -> (Conversation<'a, RequestKind>, Step<'a, Reply>) {
    match command(layout, lock, queue, client, request) {
        Ok(command) => Conversation::run(command, request),
        Err(error) => Conversation::finished(Err(error), request),
    }
}

fn command<'a>(
    layout: Layout,
    lock: &'a [u8],
    queue: &'a [u8],
    client: Client,
    request: RequestKind,
) -> Result<Command<'a>, DialectError> {
    let keys = [lock_key(lock)?, layout.counter(lock), Arg::borrowed(queue)];
    let (verb, term) = match request {
        RequestKind::Enqueue { term, .. } => ("enqueue", term),
        RequestKind::Claim { term, .. } => ("claim", term),
        RequestKind::Renew { term, .. } => ("renew", term),
        RequestKind::Release { nonce } => {
            let args = [Arg::from("release"), nonce.into(), client.name()];
            return Ok(Command::run(Script::QUEUE, keys, args));
        }
        RequestKind::Acquire { .. }
        | RequestKind::Disconnect { .. }
        | RequestKind::Watch { .. }
        | RequestKind::Unwatch { .. }
        | _ => return Err(DialectError::Unsupported),
    };
    let args = [Arg::from(verb), request.nonce().into(), client.name(), time_to_live(term)?];
    Ok(Command::run(Script::QUEUE, keys, args))
}

#[cfg(test)]
mod tests {
    use alloc::{string::String, vec::Vec};
    use tenure_core::Promise;

    use super::*;
    use crate::redis::{Answer, slot};

    const NONCE: Nonce = Nonce::from_bytes([0xab; 16]);
    const TTL: Duration = Duration::from_secs(30);
    const CLIENT: Client = Client::from_bytes([1, 2, 3, 4, 5, 6, 7, 8]);
    const ENQUEUE: RequestKind = RequestKind::Enqueue { nonce: NONCE, term: TTL };
    const CLAIM: RequestKind = RequestKind::Claim { nonce: NONCE, term: TTL };
    const RENEW: RequestKind = RequestKind::Renew { nonce: NONCE, term: TTL };
    const RELEASE: RequestKind = RequestKind::Release { nonce: NONCE };

    fn begin(request: RequestKind) -> (Conversation<'static, RequestKind>, Step<'static, Reply>) {
        start(Layout::Standalone, b"nightly", b"queue", CLIENT, request)
    }

    #[test]
    fn a_request_is_one_script() {
        let nonce = "abababababababababababababababab";
        for (request, rest) in [
            (ENQUEUE, &["enqueue", nonce, "0102030405060708", "30000"][..]),
            (CLAIM, &["claim", nonce, "0102030405060708", "30000"]),
            (RENEW, &["renew", nonce, "0102030405060708", "30000"]),
            (RELEASE, &["release", nonce, "0102030405060708"]),
        ] {
            let (_, Step::Send(command)) = begin(request) else { panic!("nothing to send") };
            let sent: Vec<_> =
                command.args().map(|arg| String::from_utf8(arg.to_vec()).unwrap()).collect();
            let head = ["EVALSHA", Script::QUEUE.sha1, "3", "nightly", "__tenure:1:token", "queue"];
            assert_eq!(sent, [&head, rest].concat());
        }
        let (_, refused) = begin(RequestKind::Watch { nonce: NONCE });
        assert!(matches!(refused, Step::Done(Err(DialectError::Unsupported))));
    }

    #[test]
    fn answers_are_read() {
        let millis = Duration::from_millis;
        let granted = |promise| Reply::Granted { nonce: NONCE, token: Token::MIN, promise };
        let retry_after = Some(millis(500));
        for (request, text, reply) in [
            (ENQUEUE, "granted 1", Some(granted(Promise::Term(TTL)))),
            (ENQUEUE, "queued 500", Some(Reply::Enqueued { nonce: NONCE, term: TTL, retry_after })),
            (CLAIM, "granted 1", Some(granted(Promise::Place))),
            (CLAIM, "wait 500", Some(Reply::NotYet { retry_after })),
            (CLAIM, "gone", Some(Reply::Gone)),
            (RENEW, "renewed", Some(Reply::Renewed { term: TTL })),
            (RELEASE, "released", Some(Reply::Released)),
            (ENQUEUE, "wait 500", None),
            (ENQUEUE, "queued -1", None),
            (CLAIM, "queued 500", None),
            (CLAIM, "wait", None),
        ] {
            let Step::Done(result) = begin(request).0.next(Answer::Text(text.as_bytes())) else {
                panic!("not done")
            };
            assert_eq!(result, reply.ok_or(DialectError::Garbled), "{text}");
        }
    }

    #[test]
    fn queue_key_is_in_the_slot_of_its_lock() {
        for lock in [&b"orders"[..], b"{orders}:total", b"{}", b"}{", b"a{b", b"\0\xff"] {
            let key = [key_prefix(lock).as_bytes(), lock].concat();
            assert_eq!(slot(&key), slot(lock), "{}", lock.escape_ascii());
        }
    }

    #[test]
    fn hand_off_notification_is_parsed() {
        let token = Token::new(34).unwrap();
        let payload = b"abababababababababababababababab:34";
        assert_eq!(Turn::read(payload), Some(Turn { nonce: NONCE, token }));
        for junk in [&payload[..32], &payload[..33], b"", b":34", &payload[1..]] {
            assert_eq!(Turn::read(junk), None, "{}", junk.escape_ascii());
        }
        let handed = alloc::format!("local HANDED = '{}'\n", HANDED.as_millis());
        assert!(Script::QUEUE.source.contains(&handed));
    }

    #[test]
    fn script_publishes_on_the_subscribed_channels() {
        let channel = CLIENT.channel();
        let (prefix, name) = channel.as_bytes().split_at(16);
        assert_eq!(name, CLIENT.name().as_bytes());
        let quoted = alloc::format!("'{}'", str::from_utf8(prefix).unwrap());
        assert!(Script::QUEUE.source.contains(&quoted), "{quoted}");
    }
}
