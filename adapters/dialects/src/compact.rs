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
    let text = text.as_bytes();
    // The padding is the byte 0x80, zeros, and the length in bits as 8 bytes.
    let padded = (text.len() + 9).next_multiple_of(64);
    let mut state: [u32; 5] = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476, 0xc3d2_e1f0];
    let mut at = 0;
    while at < padded {
        // Read the next block of 64 bytes into the first 16 words.
        let mut words = [0_u32; 80];
        let end = at + 64;
        while at < end {
            let byte = match (at.checked_sub(text.len()), padded - at) {
                (None, _) => text[at],
                (Some(0), _) => 0x80,
                (_, left @ ..=8) => (text.len() as u64 * 8).to_le_bytes()[left - 1],
                _ => 0,
            };
            words[at % 64 / 4] = words[at % 64 / 4] << 8 | byte as u32;
            at += 1;
        }

        // Run the 80 rounds, and extend the words as they are needed.
        let [mut a, mut b, mut c, mut d, mut e] = state;
        let mut t = 0;
        while t < 80 {
            if t >= 16 {
                words[t] =
                    (words[t - 3] ^ words[t - 8] ^ words[t - 14] ^ words[t - 16]).rotate_left(1);
            }
            let mixed = match t / 20 {
                0 => (b & c | !b & d).wrapping_add(0x5a82_7999),
                1 => (b ^ c ^ d).wrapping_add(0x6ed9_eba1),
                2 => (b & c | b & d | c & d).wrapping_add(0x8f1b_bcdc),
                _ => (b ^ c ^ d).wrapping_add(0xca62_c1d6),
            };
            let next = a.rotate_left(5).wrapping_add(mixed).wrapping_add(e).wrapping_add(words[t]);
            (a, b, c, d, e) = (next, a, b.rotate_left(30), c, d);
            t += 1;
        }

        let mut index = 0;
        while index < 5 {
            state[index] = state[index].wrapping_add([a, b, c, d, e][index]);
            index += 1;
        }
    }

    // Write the five words of the state as eight hexadecimal digits each.
    let mut hex = [0; 40];
    let mut digit = 0;
    while digit < 40 {
        hex[digit] = b"0123456789abcdef"[(state[digit / 8] >> (28 - digit % 8 * 4)) as usize % 16];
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
