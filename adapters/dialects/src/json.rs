//! A minimal JSON reader and writer for the HTTP stores. It parses in place and does not allocate.

use core::fmt::{self, Write as _};

/// The longest document, in bytes. It is also the default limit of a gRPC message.
const MAX_LEN: usize = 4 << 20;

/// One value. Its contents are parsed on demand, without recursion.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Json<'v>(&'v [u8]);

impl<'v> Json<'v> {
    /// Returns the first value of `text`, or `None` if there is none or `text` exceeds 4 MiB.
    pub(crate) fn read(text: &'v [u8]) -> Option<Self> {
        if text.len() > MAX_LEN {
            return None;
        }
        take(text).map(|(value, _)| value)
    }

    /// Returns the member `name` of an object.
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

    /// Returns the items of an array. Any other value has none.
    pub(crate) fn items(self) -> impl Iterator<Item = Self> + use<'v> {
        let mut rest = self.0.strip_prefix(b"[").unwrap_or_default();
        core::iter::from_fn(move || {
            let (item, after) = take(rest)?;
            let after = after.trim_ascii_start();
            rest = after.strip_prefix(b",").unwrap_or_default();
            Some(item)
        })
    }

    /// Returns the contents of a string, without decoding its escapes.
    pub(crate) fn text(self) -> Option<&'v [u8]> {
        self.0.strip_prefix(b"\"")?.strip_suffix(b"\"")
    }

    /// Parses an integer. It may be quoted, as 64-bit numbers usually are.
    pub(crate) fn number(self) -> Option<i64> {
        str::from_utf8(self.text().unwrap_or(self.0)).ok()?.parse().ok()
    }

    pub(crate) fn is_true(self) -> bool {
        self.0 == b"true"
    }
}

/// Splits `text` into its first value and the rest.
fn take(text: &[u8]) -> Option<(Json<'_>, &[u8])> {
    let text = text.trim_ascii_start();
    let (value, rest) = text.split_at_checked(length(text)?)?;
    (!value.is_empty()).then_some((Json(value), rest))
}

/// Returns the length of the value at the start of `text`, or `None` if it is unterminated.
fn length(text: &[u8]) -> Option<usize> {
    let mut depth = 0_usize;
    let mut quoted = false;
    let mut escaped = false;
    for (at, byte) in text.iter().enumerate() {
        // Whether this byte ends a string, an array or an object.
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

/// Writes a quoted string. Fails on invalid UTF-8, which JSON cannot represent.
pub(crate) fn write_text(out: &mut impl fmt::Write, bytes: &[u8]) -> fmt::Result {
    let text = str::from_utf8(bytes).map_err(|_| fmt::Error)?;
    out.write_char('"')?;
    for character in text.chars() {
        match character {
            '"' | '\\' => write!(out, "\\{character}")?,
            '\0'..='\x1f' => write!(out, "\\u{:04x}", u32::from(character))?,
            _ => out.write_char(character)?,
        }
    }
    out.write_char('"')
}

const BASE64: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Formats bytes as a quoted Base64 string.
pub(crate) struct Encoded<I>(pub(crate) I);

impl<'a, I: Iterator<Item = &'a u8> + Clone> fmt::Display for Encoded<I> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_char('"')?;
        let mut bytes = self.0.clone().copied();
        while let Some(first) = bytes.next() {
            let second = bytes.next();
            let third = bytes.next();
            let bits = u32::from_be_bytes([0, first, second.unwrap_or(0), third.unwrap_or(0)]);

            // Three bytes make four digits of six bits. Each missing byte pads one digit.
            let has_data = [true, true, second.is_some(), third.is_some()];
            for (shift, has_data) in [18, 12, 6, 0].into_iter().zip(has_data) {
                let digit = if has_data { BASE64.get((bits >> shift & 63) as usize) } else { None };
                f.write_char(char::from(*digit.unwrap_or(&b'=')))?;
            }
        }
        f.write_char('"')
    }
}

/// Decodes Base64 strings into consecutive parts of one buffer.
pub(crate) struct Decoder<'s>(pub(crate) &'s mut [u8]);

impl<'s> Decoder<'s> {
    /// Decodes a Base64 string. Returns `None` if it is invalid or the buffer is full.
    pub(crate) fn decode(&mut self, text: Json<'_>) -> Option<&'s [u8]> {
        let mut text = text.text()?;
        let mut bits = 0_u32;
        let mut bit_count = 0_u8;
        let mut length = 0_usize;
        while let Some(character) = next_character(&mut text).filter(|character| *character != b'=')
        {
            let digit = BASE64.iter().position(|known| *known == character)?;
            bits = bits << 6 | u32::try_from(digit).ok()?;
            bit_count = bit_count.saturating_add(6);
            if bit_count >= 8 {
                bit_count = bit_count.saturating_sub(8);
                let [byte, ..] = (bits >> bit_count).to_le_bytes();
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
fn next_character(text: &mut &[u8]) -> Option<u8> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16).and_then(|it| u8::try_from(it).ok());
    let (character, rest) = match *text {
        [b'\\', b'/', rest @ ..] => (b'/', rest),
        [b'\\', b'u', b'0', b'0', high, low, rest @ ..] => {
            (digit(high).zip(digit(low)).map_or(b'\\', |(high, low)| high << 4 | low), rest)
        }
        [character, rest @ ..] => (*character, rest),
        [] => return None,
    };
    *text = rest;
    Some(character)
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
    fn truncated_value_is_rejected() {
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
        fn base64_round_trips(bytes: Vec<u8>) {
            let text = format!("{}", Encoded(bytes.iter()));
            let mut buffer = [0; 512];
            let json = Json::read(text.as_bytes()).unwrap();
            prop_assert_eq!(Decoder(&mut buffer).decode(json), Some(&bytes[..]));
        }

        #[test]
        fn arbitrary_input_does_not_panic(bytes: Vec<u8>, name: String) {
            if let Some(json) = Json::read(&bytes) {
                let _ = (json.get(&name), json.items().count(), json.number());
            }
        }
    }
}
