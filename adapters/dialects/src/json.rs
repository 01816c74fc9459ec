//! The little JSON that stores speak over HTTP, read where it lies and written as it goes.

use core::fmt::{self, Write as _};

/// The longest document, in bytes. It is also the default limit of a gRPC message.
const MAX_LEN: usize = 4 << 20;

/// One value. Its contents are parsed on demand, without recursion.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Json<'v>(&'v [u8]);

impl<'v> Json<'v> {
    /// The first value of `text`, or `None` if there is none or `text` is longer than 4 MiB.
    pub(crate) fn read(text: &'v [u8]) -> Option<Self> {
        if text.len() > MAX_LEN {
            return None;
        }
        take(text).map(|(value, _)| value)
    }

    /// The member of this name, of an object.
    pub(crate) fn get(self, name: &str) -> Option<Self> {
        let mut rest = self.0.strip_prefix(b"{")?;
        loop {
            let (key, after) = take(rest)?;
            let (value, after) = take(after.trim_ascii_start().strip_prefix(b":")?)?;
            if key.text() == Some(name.as_bytes()) {
                return Some(value);
            }
            rest = after.trim_ascii_start().strip_prefix(b",")?;
        }
    }

    /// The items of a list; none of anything else.
    pub(crate) fn items(self) -> impl Iterator<Item = Self> + use<'v> {
        let mut rest = self.0.strip_prefix(b"[").unwrap_or_default();
        core::iter::from_fn(move || {
            let (item, after) = take(rest)?;
            let after = after.trim_ascii_start();
            rest = after.strip_prefix(b",").unwrap_or_default();
            Some(item)
        })
    }

    /// What is between the quotes of a string, as it was written: escapes stay.
    pub(crate) fn text(self) -> Option<&'v [u8]> {
        self.0.strip_prefix(b"\"")?.strip_suffix(b"\"")
    }

    /// A whole number, or a string of one: 64 bits travel in quotes.
    pub(crate) fn number(self) -> Option<i64> {
        str::from_utf8(self.text().unwrap_or(self.0)).ok()?.parse().ok()
    }

    pub(crate) fn is_true(self) -> bool {
        self.0 == b"true"
    }
}

/// The first value, and what follows it.
fn take(text: &[u8]) -> Option<(Json<'_>, &[u8])> {
    let text = text.trim_ascii_start();
    let (value, rest) = text.split_at_checked(length(text)?)?;
    (!value.is_empty()).then_some((Json(value), rest))
}

/// How long the value is that `text` begins with; `None` if it has no end.
fn length(text: &[u8]) -> Option<usize> {
    let (mut depth, mut quoted, mut escaped) = (0_usize, false, false);
    for (at, byte) in text.iter().enumerate() {
        let closes = match byte {
            _ if escaped => {
                escaped = false;
                false
            }
            b'\\' if quoted => {
                escaped = true;
                false
            }
            b'"' => {
                quoted = !quoted;
                !quoted
            }
            _ if quoted => false,
            b'{' | b'[' => {
                depth = depth.saturating_add(1);
                false
            }
            b'}' | b']' if depth > 0 => {
                depth = depth.saturating_sub(1);
                true
            }
            b'}' | b']' | b',' | b':' | b' ' | b'\t' | b'\r' | b'\n' if depth == 0 => {
                return Some(at);
            }
            _ => false,
        };
        if closes && depth == 0 {
            return at.checked_add(1);
        }
    }
    (depth == 0 && !quoted).then_some(text.len())
}

/// Writes a string. Bytes that are no UTF-8 are an error: JSON cannot carry them.
pub(crate) fn write_text(out: &mut impl fmt::Write, bytes: &[u8]) -> fmt::Result {
    let text = str::from_utf8(bytes).map_err(|_| fmt::Error)?;
    out.write_char('"')?;
    for letter in text.chars() {
        match letter {
            '"' | '\\' => write!(out, "\\{letter}")?,
            '\0'..='\x1f' => write!(out, "\\u{:04x}", u32::from(letter))?,
            _ => out.write_char(letter)?,
        }
    }
    out.write_char('"')
}

const BASE64: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Bytes as JSON carries them: a string of their Base64.
pub(crate) struct Encoded<I>(pub(crate) I);

impl<'a, I: Iterator<Item = &'a u8> + Clone> fmt::Display for Encoded<I> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_char('"')?;
        let mut bytes = self.0.clone().copied();
        while let Some(first) = bytes.next() {
            let (second, third) = (bytes.next(), bytes.next());
            let bits = u32::from_be_bytes([0, first, second.unwrap_or(0), third.unwrap_or(0)]);
            let filled = [true, true, second.is_some(), third.is_some()];
            for (shift, filled) in [18, 12, 6, 0].into_iter().zip(filled) {
                let letter = BASE64.get((bits >> shift & 63) as usize).filter(|_| filled);
                f.write_char(char::from(*letter.unwrap_or(&b'=')))?;
            }
        }
        f.write_char('"')
    }
}

/// Takes decoded bytes one after another from one place.
pub(crate) struct Decoder<'s>(pub(crate) &'s mut [u8]);

impl<'s> Decoder<'s> {
    /// The bytes of a string of Base64; `None` if it is none, or there is no place left.
    pub(crate) fn decode(&mut self, text: Json<'_>) -> Option<&'s [u8]> {
        let mut text = text.text()?;
        let (mut bits, mut held, mut length) = (0_u32, 0_u8, 0_usize);
        while let Some(letter) = next_letter(&mut text).filter(|letter| *letter != b'=') {
            let digit = BASE64.iter().position(|known| *known == letter)?;
            bits = bits << 6 | u32::try_from(digit).ok()?;
            held = held.saturating_add(6);
            if held >= 8 {
                held = held.saturating_sub(8);
                let [byte, ..] = (bits >> held).to_le_bytes();
                *self.0.get_mut(length)? = byte;
                length = length.saturating_add(1);
            }
        }
        let (decoded, rest) = core::mem::take(&mut self.0).split_at_mut_checked(length)?;
        self.0 = rest;
        Some(decoded)
    }
}

/// Takes the next character of a string. Some encoders escape `/`, `+` and `=`.
fn next_letter(text: &mut &[u8]) -> Option<u8> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16).and_then(|it| u8::try_from(it).ok());
    let (letter, rest) = match *text {
        [b'\\', b'/', rest @ ..] => (b'/', rest),
        [b'\\', b'u', b'0', b'0', high, low, rest @ ..] => {
            (digit(high).zip(digit(low)).map_or(b'\\', |(high, low)| high << 4 | low), rest)
        }
        [letter, rest @ ..] => (*letter, rest),
        [] => return None,
    };
    *text = rest;
    Some(letter)
}

#[cfg(test)]
mod tests {
    use alloc::{format, string::String, vec::Vec};

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn members_and_items_are_found() {
        let text = br#" { "a" : [ 1 , "2", {"b":"]"} , [] ] , "c":"x\"}", "d":true } tail"#;
        let json = Json::read(text).unwrap();
        let items: Vec<Json<'_>> = json.get("a").unwrap().items().collect();
        assert_eq!(items.len(), 4);
        assert_eq!((items[0].number(), items[1].number()), (Some(1), Some(2)));
        assert_eq!(items[2].get("b").unwrap().text(), Some(&b"]"[..]));
        assert_eq!(json.get("c").unwrap().text(), Some(&br#"x\"}"#[..]));
        assert!(json.get("d").unwrap().is_true());
        assert!(json.get("e").is_none());
        assert_eq!(Json::read(b"[]").unwrap().items().count(), 0);
    }

    #[test]
    fn what_is_cut_off_is_no_value() {
        for text in [&b""[..], b" ", b"{\"a\":1", b"\"a", b"[1,", b",", b"{\"a\\\""] {
            assert!(Json::read(text).is_none(), "{}", text.escape_ascii());
        }
    }

    #[test]
    fn document_over_the_limit_is_refused() {
        let mut text = alloc::vec![b' '; MAX_LEN];
        text[0] = b'1';
        assert!(Json::read(&text).is_some());
        text.push(b' ');
        assert!(Json::read(&text).is_none());
    }

    #[test]
    fn a_string_is_escaped() {
        let mut out = String::new();
        write_text(&mut out, "a\"b\\c\n\u{1f}é".as_bytes()).unwrap();
        assert_eq!(out, "\"a\\\"b\\\\c\\u000a\\u001fé\"");
        assert!(write_text(&mut out, b"\xff").is_err());
    }

    proptest! {
        #[test]
        fn bytes_come_back(bytes: Vec<u8>) {
            let text = format!("{}", Encoded(bytes.iter()));
            let mut place = [0; 512];
            let json = Json::read(text.as_bytes()).unwrap();
            prop_assert_eq!(Decoder(&mut place).decode(json), Some(&bytes[..]));
        }

        #[test]
        fn nothing_that_is_sent_panics(bytes: Vec<u8>, name: String) {
            if let Some(json) = Json::read(&bytes) {
                let _ = (json.get(&name), json.items().count(), json.number());
            }
        }
    }
}
