//! Removes comments and indentation from Lua and SQL at compile time, to make the WebAssembly
//! download and firmware smaller. Other targets send the text as it is written.
#![allow(
    clippy::indexing_slicing,
    clippy::arithmetic_side_effects,
    reason = "evaluated at compile time"
)]

/// Expands to the constant `$text`, compacted on WebAssembly and in firmware. A comment must be a line
/// of its own, and no string in the text may span lines.
macro_rules! compact {
    ($text:expr) => {{
        #[cfg(any(target_family = "wasm", target_os = "none"))]
        const TEXT: &str = {
            const BYTES: [u8; $crate::compact::strip::<0>($text).1] =
                $crate::compact::strip($text).0;
            $crate::compact::as_text(&BYTES)
        };
        #[cfg(not(any(target_family = "wasm", target_os = "none")))]
        const TEXT: &str = $text;
        TEXT
    }};
}
pub(crate) use compact;

/// Returns the first `N` bytes of the compacted text, and its whole length.
#[cfg(any(test, target_family = "wasm", target_os = "none"))]
pub(crate) const fn strip<const N: usize>(text: &str) -> ([u8; N], usize) {
    let mut kept = [0; N];
    let mut len = 0;
    let mut rest = text.as_bytes();
    let mut line_start = true;
    let mut comment = false;
    while let [byte, after @ ..] = rest {
        if line_start && matches!(rest, [b'-', b'-', ..]) {
            comment = true;
        }
        if *byte != b' ' && *byte != b'\n' {
            line_start = false;
        }

        if !comment && !line_start {
            if len < N {
                kept[len] = *byte;
            }
            len += 1;
        }

        if *byte == b'\n' {
            line_start = true;
            comment = false;
        }
        rest = after;
    }
    (kept, len)
}

#[cfg(any(test, target_family = "wasm", target_os = "none"))]
#[expect(clippy::panic, reason = "evaluated at compile time")]
pub(crate) const fn as_text(bytes: &[u8]) -> &str {
    match core::str::from_utf8(bytes) {
        Ok(text) => text,
        Err(_) => panic!("only whole characters are removed"),
    }
}

/// Returns the hexadecimal SHA-1 (RFC 3174) by which Redis knows a script.
#[cfg(any(test, target_family = "wasm", target_os = "none"))]
pub(crate) const fn sha1(text: &str) -> [u8; 40] {
    let digest = const_sha1::sha1(text.as_bytes()).as_bytes();
    let mut hex = [0; 40];
    let mut digit = 0;
    while digit < 40 {
        let byte = digest[digit / 2];
        let nibble = if digit % 2 == 0 { byte >> 4 } else { byte & 15 };
        hex[digit] = b"0123456789abcdef"[nibble as usize];
        digit += 1;
    }
    hex
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    #[test]
    fn comment_lines_and_indentation_are_removed() {
        let (bytes, len) =
            strip::<64>("-- größe\nif a then\n\n    -- why\n    b = a - -1 -- so\nend");
        assert_eq!(as_text(&bytes[..len]), "if a then\nb = a - -1 -- so\nend");
    }

    #[test]
    fn the_hash_is_right_around_every_block_boundary() {
        for len in 0..200 {
            let text = "x".repeat(len);
            assert_eq!(as_text(&sha1(&text)), sha1_smol::Sha1::from(&text).digest().to_string());
        }
    }
}
