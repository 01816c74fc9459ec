use super::resp::Value;

/// The channel on which releases are published, with the lock's key as the payload. A client
/// subscribes once for all the locks that it waits for.
pub const CHANNEL: &str = "__tenure:1:free";

/// Returns the released lock if `message` is `["message", CHANNEL, lock]`, as a RESP3 push or a
/// RESP2 array. Any client can publish on [`CHANNEL`], so this is only a hint.
#[must_use]
pub fn woken<'v>(message: &Value<'v>) -> Option<&'v [u8]> {
    let (Value::Push(items) | Value::Array(items)) = message else { return None };
    let mut items = items.iter();
    let kind = items.next()?;
    let channel = items.next()?;
    let lock = items.next()?;
    let is_release = kind.as_text()? == b"message" && channel.as_text()? == CHANNEL.as_bytes();
    if is_release { lock.as_text() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis::{Script, resp::decode};

    macro_rules! woken_by {
        ($bytes:expr) => {
            woken(&decode($bytes).unwrap().unwrap().0)
        };
    }

    #[test]
    fn release_script_publishes_on_the_channel() {
        assert!(Script::RELEASE.source.contains(&alloc::format!("ARGV[2] or '{CHANNEL}'")));
    }

    #[test]
    fn only_a_message_of_the_channel_wakes() {
        let pushed = b">3\r\n$7\r\nmessage\r\n$15\r\n__tenure:1:free\r\n$2\r\na\xff\r\n";
        assert_eq!(woken_by!(pushed), Some(&b"a\xff"[..]));
        let mut array = *pushed;
        array[0] = b'*';
        assert_eq!(woken_by!(&array), Some(&b"a\xff"[..]));

        for other in [
            &b">3\r\n$7\r\nmessage\r\n$4\r\nelse\r\n$1\r\na\r\n"[..],
            b">3\r\n$9\r\nsubscribe\r\n$15\r\n__tenure:1:free\r\n:1\r\n",
            b">3\r\n$7\r\nmessage\r\n$15\r\n__tenure:1:free\r\n:1\r\n",
            b">1\r\n$7\r\nmessage\r\n",
            b"+message\r\n",
        ] {
            assert_eq!(woken_by!(other), None, "{}", other.escape_ascii());
        }
    }
}
