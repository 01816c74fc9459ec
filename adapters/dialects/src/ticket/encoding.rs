//! Encodes and decodes a ticket's fields, with a CRC-32 checksum, as URL-safe Base64.

use crc::{CRC_32_ISO_HDLC, Crc, Digest, NoTable};

const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// The CRC-32 of zlib. A table would add 1 KiB to the WebAssembly download.
const CRC: Crc<u32, NoTable> = Crc::<u32, NoTable>::new(&CRC_32_ISO_HDLC);

/// Writes fields as text.
pub(super) struct Encoder<'w> {
    write: &'w mut dyn FnMut(char),
    crc: Digest<'static, u32, NoTable>,
    /// Pending output: its lowest `count` bits have not been written yet.
    bits: u32,
    count: u32,
}

impl<'w> Encoder<'w> {
    pub(super) fn new(write: &'w mut dyn FnMut(char)) -> Self {
        Self { write, crc: CRC.digest(), bits: 0, count: 0 }
    }

    pub(super) fn bytes(&mut self, bytes: &[u8]) {
        self.crc.update(bytes);
        for &byte in bytes {
            self.push(byte, 8);
        }
    }

    /// Writes `number` as unsigned LEB128.
    pub(super) fn number(&mut self, mut number: u64) {
        while number > 0x7f {
            self.bytes(&[number.to_le_bytes()[0] | 0x80]);
            number >>= 7;
        }
        self.bytes(&[number.to_le_bytes()[0]]);
    }

    pub(super) fn text(&mut self, text: &[u8]) {
        self.number(text.len() as u64);
        self.bytes(text);
    }

    /// Appends the checksum, and fills the last digit with zeros.
    pub(super) fn finish(mut self) {
        let checksum = self.crc.clone().finalize();
        self.bytes(&checksum.to_le_bytes());
        // Five zero bits complete a partial digit, and are too few to start a new one.
        self.push(0, 5);
    }

    /// Appends `width` bits, and writes each digit of six bits that is complete.
    fn push(&mut self, value: u8, width: u32) {
        self.bits = self.bits << width | u32::from(value);
        self.count = self.count.saturating_add(width);
        while let Some(rest) = self.count.checked_sub(6) {
            self.count = rest;
            let digit = DIGITS.get((self.bits >> rest & 63) as usize);
            (self.write)(digit.map_or('A', |&digit| digit.into()));
        }
    }
}

/// Decodes `text` in place, and returns the fields if their checksum is right.
///
/// `base64ct` would exceed the size budget of `tenure/ticket`, and accepts a wrong last digit.
pub(super) fn decode(text: &mut [u8]) -> Option<&[u8]> {
    // The lowest `count` of `bits` are not yet part of a byte.
    let mut bits = 0_usize;
    let mut count = 0_u32;
    let mut len = 0_usize;
    for index in 0..text.len() {
        let digit = *text.get(index)?;
        bits = bits << 6 | DIGITS.iter().position(|&known| known == digit)?;
        count = count.saturating_add(6);
        if let Some(rest) = count.checked_sub(8) {
            *text.get_mut(len)? = (bits >> rest).to_le_bytes()[0];
            bits &= !(usize::MAX << rest);
            count = rest;
            len = len.saturating_add(1);
        }
    }

    let (fields, crc) = text.get(..len)?.split_last_chunk()?;
    let is_padding_valid = bits == 0 && count < 6;
    (is_padding_valid && CRC.checksum(fields).to_le_bytes() == *crc).then_some(fields)
}

/// The fields that have not been read yet.
pub(super) struct Fields<'a>(pub(super) &'a [u8]);

impl<'a> Fields<'a> {
    /// Reads an unsigned LEB128 number.
    pub(super) fn number(&mut self) -> Option<u64> {
        let last = self.0.iter().position(|&byte| byte < 0x80)?;
        let mut groups = self.0.split_off(..=last)?.iter().rev();
        groups.try_fold(0_u64, |high, byte| Some(high.checked_mul(0x80)? | u64::from(byte & 0x7f)))
    }

    pub(super) fn text(&mut self) -> Option<&'a [u8]> {
        let len = usize::try_from(self.number()?).ok()?;
        self.0.split_off(..len)
    }
}
