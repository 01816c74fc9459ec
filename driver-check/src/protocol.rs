//! Recognises Tenure's commands and their replies in Redis traffic.

use tenure_dialects::redis::{
    Answer, batch, is_reserved,
    resp::{self, Value},
};

use crate::event::{Millis, Request, Verb, escaped};

/// A command that the program has sent to Redis.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Command {
    /// One request for a lock, or a batch of them.
    Script(Vec<Request>),
    Select,
    Hello,
    Subscription,
    Other,
}

impl Command {
    /// Removes the first command from `input`, if it is complete.
    pub(crate) fn take(input: &mut Vec<u8>, now: Millis) -> Option<Self> {
        // Redis does not reply to an empty line.
        input.drain(..input.len() - input.trim_ascii_start().len());
        // A command is either an array of strings or, inline, one line of words.
        let (words, length): (Vec<_>, _) = if input.starts_with(b"*") {
            let (Value::Array(items), length) = resp::decode(input).ok()?? else { return None };
            (items.iter().filter_map(|word| word.as_text()).collect(), length)
        } else {
            let length = input.iter().position(|byte| *byte == b'\n')?;
            (input[..length].trim_ascii().split(|byte| *byte == b' ').collect(), length)
        };
        let command = Self::parse(&words, now).unwrap_or(Self::Other);
        input.drain(..length);
        Some(command)
    }

    fn parse(words: &[&[u8]], seen: Millis) -> Option<Self> {
        match &*words.first()?.to_ascii_lowercase() {
            b"select" => return Some(Self::Select),
            b"hello" => return Some(Self::Hello),
            name if name.ends_with(b"subscribe") => return Some(Self::Subscription),
            _ => {}
        }

        let [_eval, _script, key_count, rest @ ..] = words else { return None };
        let (keys, args) = rest.split_at_checked(escaped(key_count).parse().ok()?)?;
        script_requests(keys, args, seen).map(Self::Script)
    }

    pub(crate) fn requests(&self) -> &[Request] {
        match self {
            Self::Script(requests) => requests,
            Self::Select | Self::Hello | Self::Subscription | Self::Other => &[],
        }
    }

    /// Returns whether `value` is this command's reply, and not a message of a subscription.
    pub(crate) fn is_answered_by(&self, value: Value<'_>) -> bool {
        let (Value::Array(items) | Value::Push(items)) = value else { return true };
        let kind = items.iter().next().and_then(|it| it.as_text()).unwrap_or_default();
        if kind.ends_with(b"subscribe") {
            return *self == Self::Subscription;
        }
        matches!(value, Value::Array(_)) && !kind.ends_with(b"message")
    }
}

/// Returns the lock requests in a call of one of Tenure's scripts. A script is recognised by its
/// keys and arguments, because its text differs between versions and targets.
fn script_requests(keys: &[&[u8]], args: &[&[u8]], seen: Millis) -> Option<Vec<Request>> {
    // The arguments of a request start with its nonce, in 32 hexadecimal digits, and its TTL.
    let ttl = |args: &[&[u8]]| escaped(args.get(1)?).parse().ok();
    let request = |verb, key: &[u8], args: &[&[u8]]| {
        let nonce = escaped(args.first().filter(|nonce| nonce.len() == 32)?);
        Some(Request { verb, name: escaped(key), nonce, ttl: ttl(args), seen })
    };

    match (keys, ttl(args)) {
        // A single acquire names the lock and the token counter.
        ([key, counter], Some(_)) if is_reserved(counter) => {
            Some(vec![request(Verb::Acquire, key, args)?])
        }
        // A batch of acquires and releases has one common argument, and then a nonce and a TTL for
        // each key. A TTL of 0 means a release.
        ([counter, keys @ ..], None) if is_reserved(counter) && !keys.is_empty() => {
            let pairs = keys.iter().zip(args.get(1..)?.chunks(2));
            let requests = pairs.map(|(key, args)| match ttl(args)? {
                0 => request(Verb::Release, key, &args[..1]),
                _ => request(Verb::Acquire, key, args),
            });
            requests.collect()
        }
        // A single release has no TTL.
        ([key], None) => Some(vec![request(Verb::Release, key, args)?]),
        // One renewal, or a batch of them.
        (_, Some(_)) if args.len() == 2 * keys.len() => {
            let pairs = keys.iter().zip(args.chunks(2));
            pairs.map(|(key, args)| request(Verb::Renew, key, args)).collect()
        }
        _ => None,
    }
}

/// Returns the part of a script's reply that answers its request number `index`.
pub(crate) fn reply(value: Value<'_>, index: usize) -> String {
    if let Value::Error(text) = value {
        return escaped(text.split(|byte| *byte == b' ').next().unwrap_or(text));
    }
    let text = value.as_text().unwrap_or(b"an unknown reply");

    // A batch of renewals gets a letter for each: kept, gone or failed.
    let is_renewal_batch = text.iter().all(|letter| b"kgf".contains(letter));
    if is_renewal_batch && let Some(letter) = text.get(index) {
        return if *letter == b'k' { "renewed".into() } else { "not renewed".into() };
    }
    match batch::replies(text).nth(index).flatten() {
        Some(Answer::Text(reply)) => escaped(reply),
        _ => "failed".into(),
    }
}

/// Sets the client ID in a reply to `HELLO` to 0. The sans-IO lock mixes that ID into its nonces, which
/// would hide a program's weak entropy from the check.
pub(crate) fn hide_client_id(reply: &mut Vec<u8>) {
    const FIELD: &[u8] = b"\nid\r\n:";
    let Some(field) = reply.windows(FIELD.len()).position(|part| part == FIELD) else { return };
    let start = field + FIELD.len();
    let digits = reply[start..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    reply.splice(start..start + digits, *b"0");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inline_and_batched_commands_are_read_from_single_bytes() {
        let [one, two] = ["1", "2"].map(|digit| digit.repeat(32));
        let words = ["EVALSHA", "hash", "2", "a", "b", &one, "10", &two, "20"];
        let bytes = [b"INFO\r\n\r\n", resp::encode(words.iter(), &mut [0; 200]).unwrap()].concat();
        let mut input = Vec::new();
        let mut commands = Vec::new();
        for byte in bytes {
            input.push(byte);
            commands.extend(Command::take(&mut input, 0));
        }
        let [Command::Other, batch] = &*commands else { panic!("{commands:?}") };
        let second = &batch.requests()[1];
        assert_eq!((&*second.name, &*second.nonce, second.ttl), ("b", &*two, Some(20)));
        assert_eq!([0, 1].map(|at| reply(Value::Text(b"gk"), at)), ["not renewed", "renewed"]);
    }

    #[test]
    fn a_batch_of_acquires_and_releases_has_a_reply_for_each() {
        let nonce = "1".repeat(32);
        let line = format!("EVALSHA hash 3 __tenure:1:token a b counter {nonce} 0 {nonce} 20\n");
        let batch = Command::take(&mut line.into(), 0).unwrap();
        let requests: Vec<_> =
            batch.requests().iter().map(|it| (it.verb, &*it.name, it.ttl)).collect();
        assert_eq!(requests, [(Verb::Release, "a", None), (Verb::Acquire, "b", Some(20))]);
        assert_eq!([0, 1].map(|at| reply(Value::Text(b",granted 7"), at)), ["failed", "granted 7"]);
    }

    #[test]
    fn the_check_for_a_restart_is_no_request_for_a_lock() {
        for known_run in ["", " 00000000000000aa"] {
            let line = format!("EVAL script 1 __tenure:1:run{known_run}\n");
            assert_eq!(Command::take(&mut line.into(), 0), Some(Command::Other));
        }
    }

    #[test]
    fn only_the_client_id_of_a_hello_is_hidden() {
        let hello = |id| format!("%2\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:{id}\r\n").into_bytes();
        let refusal = b"-NOPERM no\r\n".to_vec();
        for (mut reply, expected) in [(hello(1234), hello(0)), (refusal.clone(), refusal)] {
            hide_client_id(&mut reply);
            assert_eq!(reply, expected);
        }
    }

    #[test]
    fn published_messages_answer_no_command() {
        for (bytes, expected) in [
            (">1\r\n+message\r\n", [false, false]),
            ("*1\r\n+message\r\n", [false, false]),
            (">1\r\n+subscribe\r\n", [true, false]),
            (">1\r\n+unsubscribe\r\n", [true, false]),
            ("%1\r\n+proto\r\n:3\r\n", [true, true]),
            ("-NOAUTH\r\n", [true, true]),
        ] {
            let (value, _) = resp::decode(bytes.as_bytes()).unwrap().unwrap();
            let commands = [Command::Subscription, Command::Other];
            assert_eq!(commands.map(|it| it.is_answered_by(value)), expected, "{bytes}");
        }
    }
}
