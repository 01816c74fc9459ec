//! The channels on which releases are published. `wake.lua` is the scripts' side of this.
//!
//! A lock's channel is `PREFIX__tenure:1:free:NAME`, and the payload is its key. The slots, queues and
//! turnstile of a name use the channel of that name, so that a waiter for a permit needs only one.

use super::{layout::position, resp::Value};

/// What a lock's channel has between the prefix and the name.
pub(super) const CHANNEL_INFIX: &str = "__tenure:1:free:";

/// Returns the key of the released lock if `message` is `["message", channel, key]` from a lock's
/// [channel](super::Namespace::channel_of), as a RESP3 push or a RESP2 array. Any client can publish
/// there, so this is only a hint.
#[must_use]
pub fn woken<'v>(message: &Value<'v>) -> Option<&'v [u8]> {
    let (Value::Push(items) | Value::Array(items)) = message else { return None };
    let mut items = items.iter();
    let kind = items.next()?;
    let channel = items.next()?;
    let key = items.next()?;

    let is_release = kind.as_text()? == b"message"
        && position(CHANNEL_INFIX.as_bytes(), channel.as_text()?).is_some();
    if is_release { key.as_text() } else { None }
}

/// Returns the name whose channel the lock `name` uses. Unlike `Role::split`, it reads no number, so
/// that it matches the scripts for every name.
pub(super) fn channel_owner(name: &[u8]) -> &[u8] {
    let mut stem = name;
    while let [rest @ .., b'0'..=b'9'] = stem {
        stem = rest;
    }

    let has_number = stem.len() < name.len();
    let suffixes: &[&[u8]] = if has_number { &[b"~slot~", b"~queue~"] } else { &[b"~turnstile"] };
    let owner = suffixes.iter().find_map(|suffix| stem.strip_suffix(*suffix));
    owner.filter(|owner| !owner.is_empty()).unwrap_or(name)
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use tenure_core::Role;

    use super::*;
    use crate::redis::resp::decode;

    macro_rules! woken_by {
        ($bytes:expr) => {
            woken(&decode($bytes).unwrap().unwrap().0)
        };
    }

    #[test]
    fn the_parts_of_a_name_use_its_channel() {
        for role in [Role::Lock, Role::Turnstile, Role::Slot(0), Role::Slot(127), Role::Queue(3)] {
            assert_eq!(channel_owner(format!("job7{role}").as_bytes()), b"job7");
        }
        for name in ["7", "~slot~1", "a~slot~", "a~slots~1", "a~turnstile1", "user~alice"] {
            assert_eq!(channel_owner(name.as_bytes()), name.as_bytes());
        }
    }

    #[test]
    fn only_a_message_of_a_locks_channel_wakes() {
        let pushed = b">3\r\n$7\r\nmessage\r\n$18\r\n__tenure:1:free:a\xff\r\n$2\r\na\xff\r\n";
        assert_eq!(woken_by!(pushed), Some(&b"a\xff"[..]));
        let mut array = *pushed;
        array[0] = b'*';
        assert_eq!(woken_by!(&array), Some(&b"a\xff"[..]));

        for other in [
            &b">3\r\n$7\r\nmessage\r\n$4\r\nelse\r\n$1\r\na\r\n"[..],
            b">3\r\n$9\r\nsubscribe\r\n$17\r\n__tenure:1:free:a\r\n:1\r\n",
            b">3\r\n$7\r\nmessage\r\n$17\r\n__tenure:1:free:a\r\n:1\r\n",
            b">1\r\n$7\r\nmessage\r\n",
            b"+message\r\n",
        ] {
            assert_eq!(woken_by!(other), None, "{}", other.escape_ascii());
        }
    }
}
