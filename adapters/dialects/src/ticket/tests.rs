use alloc::{format, string::String, vec::Vec};

use proptest::prelude::*;

use super::*;

pub(crate) const GRANT: Detached = Detached {
    nonce: Nonce::from_bytes([7; 16]),
    token: Token::new(34).unwrap(),
    ttl: Duration::from_secs(30),
    drift: Drift::DEFAULT,
    margin: Duration::from_millis(1),
};
const SCOPE: Scope<'_> =
    Scope { kind: "redis", database: "0", namespace: "shop:", address: "db:6379" };
const TICKET: Ticket<'_> = Ticket { lock: b"nightly", scope: SCOPE, grant: GRANT };

/// The text of `TICKET`. It was encoded independently, with Python's `zlib` and `base64`.
const TEXT: &str =
    "tenure1_BwcHBwcHBwcHBwcHBwcHByKAh6cO6AfoBwVyZWRpcwEwBXNob3A6B2RiOjYzNzkHbmlnaHRseYcDeIg";

fn text(ticket: &Ticket<'_>) -> String {
    let mut text = String::new();
    ticket.write(&mut |digit| text.push(digit));
    text
}

fn error(text: impl Into<Vec<u8>>) -> Option<InvalidTicket> {
    Ticket::parse(&mut text.into()).err()
}

#[test]
fn the_format_is_fixed() {
    assert_eq!(text(&TICKET), TEXT);
    assert_eq!(Ticket::parse(&mut format!(" \t{TEXT}\r\n").into_bytes()), Ok(TICKET));
    // The debug output must not reveal the nonce, whose bytes are all 7.
    assert!(!format!("{TICKET:?}").contains("0707"));
}

#[test]
fn a_ticket_may_be_wrapped_like_an_address() {
    // In each form, `@` stands for the ticket.
    for form in [
        "\u{feff}@\r\n\r\n",
        "\"@\",",
        "“@”",
        "<@>\u{200b}",
        "`@`",
        "TENURE_TICKET=@",
        "export TENURE_TICKET='@' # a=b",
        "'TICKET=\"@\"';",
    ] {
        assert_eq!(Ticket::parse(&mut form.replace('@', TEXT).into_bytes()), Ok(TICKET), "{form}");
    }

    // A text with two tickets, with other words, or with the ticket in a comment is rejected.
    for form in ["@ @", "@\n@", "@ # one\n@", "@ A=@", "A=@ B=@", "# A=@", "a @", "@ a"] {
        assert!(error(form.replace('@', TEXT)).is_some(), "{form}");
    }
}

#[test]
fn every_truncation_and_every_wrong_character_is_detected() {
    for at in PREFIX.len()..TEXT.len() {
        let (before, after) = TEXT.split_at(at);
        assert_eq!(error(before), Some(InvalidTicket::Damaged), "{at}");
        for wrong in ('\0'..='\x7f').filter(|&wrong| !after.starts_with(wrong)) {
            let after = after.get(1..).unwrap();
            assert_eq!(error(format!("{before}{wrong}{after}")), Some(InvalidTicket::Damaged));
        }
    }
    assert_eq!(error(format!("{TEXT}A")), Some(InvalidTicket::Damaged));
    assert_eq!(error(""), Some(InvalidTicket::NotATicket));
    assert_eq!(error("nightly-backup"), Some(InvalidTicket::NotATicket));
    assert_eq!(error("tenure2_AAAA"), Some(InvalidTicket::Version));
}

#[test]
fn only_the_address_and_an_unknown_database_may_differ() {
    // Each case is another scope, whether it is accepted, and whether it counts as another address.
    for (other, accepted, elsewhere) in [
        (SCOPE, true, false),
        (Scope { kind: "postgres", ..SCOPE }, false, false),
        (Scope { database: "1", ..SCOPE }, false, false),
        (Scope { namespace: "", ..SCOPE }, false, false),
        (Scope { address: "localhost:6379", ..SCOPE }, true, true),
        (Scope { database: "", address: "", ..SCOPE }, true, false),
    ] {
        for (store, ticket) in [(SCOPE, other), (other, SCOPE)] {
            assert_eq!(
                (store.accepts(&ticket), store.is_elsewhere(&ticket)),
                (accepted, elsewhere)
            );
        }
    }

    // A control character in a ticket is not printed.
    let shown = format!("{}", Scope { address: "\x1b[2J", ..SCOPE });
    assert_eq!(shown, "redis database 0 with prefix shop: at ?[2J");
}

proptest! {
    #[test]
    fn any_ticket_survives_a_round_trip(
        lock in prop::collection::vec(any::<u8>(), 1..300),
        namespace in ".*",
        token in 1..=Token::MAX.get(),
    ) {
        let grant = Detached { token: Token::new(token).unwrap(), ..GRANT };
        let ticket = Ticket { lock: &lock, scope: Scope { namespace: &namespace, ..SCOPE }, grant };
        let mut text = text(&ticket).into_bytes();
        prop_assert!(text.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(byte)));
        prop_assert_eq!(Ticket::parse(&mut text), Ok(ticket));
    }
}
