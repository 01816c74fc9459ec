//! The reader list against its test vectors, and at its limits.
#![cfg(test)]

use core::time::Duration;

use tenure_core::{Nonce, Promise, Reply, Token};
use tenure_dialects::readers::{MAX_EXPIRY, MAX_LEN, MAX_READERS, Outcome, ReaderList, Request};

/// Parses the request column of a vector in `readers.tsv`.
fn request(text: &str) -> Request {
    let nonce = |hex: &str| Nonce::from_hex(hex.as_bytes()).unwrap();
    let micros = |digits: &str| Duration::from_micros(digits.parse().unwrap());
    let token = |digits: &str| Token::new(digits.parse().unwrap()).unwrap();
    match *text.split(' ').collect::<Vec<_>>() {
        ["acquire", n, term, next] => {
            Request::Acquire { nonce: nonce(n), term: micros(term), next_token: token(next) }
        }
        ["renew", n, term] => Request::Renew { nonce: nonce(n), term: micros(term) },
        ["release", n] => Request::Release { nonce: nonce(n) },
        ["break", named] => Request::Break { token: token(named) },
        _ => unreachable!("unknown request {text}"),
    }
}

/// Applies `request` to the `stored` list, and returns the last three columns of a vector: the
/// outcome, the new list and its expiry. `-` is a free record, and `=` means no write.
fn execute(stored: &str, now: u64, request: Request) -> [String; 3] {
    let list = match stored {
        "-" => Ok(ReaderList::new(now)),
        _ => ReaderList::decode(stored.as_bytes(), now),
    };
    let Ok(mut list) = list else { return ["malformed", "=", "-"].map(String::from) };
    let outcome = list.apply(request);
    let description = match outcome {
        Outcome::Joined { token } => format!("joined {token}"),
        Outcome::Listed { token } => format!("listed {token}"),
        Outcome::Full { retry_after } => format!("full {}", retry_after.as_micros()),
        Outcome::Renewed => "renewed".into(),
        Outcome::Removed => "removed".into(),
        Outcome::Gone => "gone".into(),
    };
    match list.expires_at() {
        _ if !outcome.changed() => [description, "=".into(), "-".into()],
        Some(expiry) => [description, list.to_string(), expiry.to_string()],
        None => [description, "-".into(), "-".into()],
    }
}

#[test]
fn the_vectors_hold() {
    let vectors = include_str!("readers.tsv").lines().filter(|line| !line.starts_with('#'));
    let mut count = 0;
    for line in vectors {
        let [name, stored, now, requested, ref expected @ ..] =
            *line.split('\t').collect::<Vec<_>>()
        else {
            unreachable!("too few columns in {line}");
        };
        assert_eq!(execute(stored, now.parse().unwrap(), request(requested)), expected, "{name}");
        count += 1;
    }
    // This guards against a file that has lost vectors.
    assert!(count >= 39);
}

#[test]
fn the_longest_list_has_the_documented_length_and_no_longer_one_decodes() {
    let mut list = ReaderList::new(1);
    for index in 0..MAX_READERS {
        let nonce = Nonce::from_bytes([u8::try_from(index).unwrap(); 16]);
        list.apply(Request::Acquire { nonce, term: Duration::MAX, next_token: Token::MAX });
    }
    let text = list.to_string();
    assert_eq!((text.len(), list.expires_at()), (MAX_LEN, Some(MAX_EXPIRY)));
    assert_eq!(ReaderList::decode(text.as_bytes(), 1), Ok(list));

    // A list with one more reader is rejected.
    let longer = format!("{text} {}:1:1", Nonce::from_bytes([0xff; 16]));
    assert!(ReaderList::decode(longer.as_bytes(), 1).is_err());
}

#[test]
fn a_reply_promises_no_more_than_was_stored() {
    let nonce = Nonce::from_bytes([1; 16]);
    let token = Token::MIN;
    // The list stores whole microseconds, so the TTL is rounded down.
    let requested = Duration::from_nanos(2_999);
    let term = Duration::from_micros(2);
    let granted = Reply::Granted { nonce, token, promise: Promise::Term(term) };
    assert_eq!(Outcome::Joined { token }.reply(nonce, requested), granted);
    assert_eq!(Outcome::Renewed.reply(nonce, requested), Reply::Renewed { term });
}
