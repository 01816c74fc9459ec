//! Fuzzes the parser of tickets.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use tenure_dialects::ticket::Ticket;

/// Parses the bytes as a ticket's text, and as its fields with a correct checksum.
pub(crate) fn target(bytes: &[u8]) {
    check(bytes.to_vec());
    let sealed = [bytes, &crc32fast::hash(bytes).to_le_bytes()].concat();
    check(format!("tenure1_{}", URL_SAFE_NO_PAD.encode(sealed)).into_bytes());
}

/// Checks the ticket in `input`, if it parses.
fn check(mut input: Vec<u8>) {
    let Ok(ticket) = Ticket::parse(&mut input) else { return };

    // Its text is URL-safe and parses again, also as a line of an environment file.
    let mut text = String::new();
    ticket.write(&mut |digit| text.push(digit));
    assert!(text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)));
    for saved in [text.clone(), format!("TENURE_TICKET=\"{text}\"\r\n")] {
        assert_eq!(Ticket::parse(&mut saved.into_bytes()), Ok(ticket));
    }

    // A truncated or mistyped ticket must be rejected. The token only picks the position. That is
    // never the last digit, because some of its bits may be unused.
    let at = ticket.grant.token.get() as usize % (text.len() - 1);
    let mut text = text.into_bytes();
    assert!(Ticket::parse(&mut text[..at].to_vec()).is_err(), "truncated at {at}");
    text[at] = if text[at] == b'A' { b'B' } else { b'A' };
    assert!(Ticket::parse(&mut text).is_err(), "mistyped at {at}");

    // Its fields are plausible, and safe to print.
    assert!(!ticket.lock.is_empty() && ticket.scope.accepts(&ticket.scope));
    assert!(!ticket.scope.to_string().contains(char::is_control), "{:?}", ticket.scope);
    assert!(ticket.grant.time_left(ticket.grant.ttl, Duration::ZERO) <= ticket.grant.ttl);
}
