//! Finds the boundaries of RESP values in a byte stream, without keeping their contents.

/// How many bytes are kept of the start of a value or a line. They are enough for the header of an
/// array and its first word, or for any line that holds a length.
const KEPT: usize = 48;

/// Splits one direction of a connection into top-level values.
#[derive(Default)]
pub(crate) struct Framer {
    /// The start of the current top-level value.
    head: Vec<u8>,
    /// The start of the current line.
    line: Vec<u8>,
    /// The bytes that remain of a bulk string and its line end.
    payload_left: usize,
    /// The nested values that have been announced and have not begun.
    values_left: usize,
}

/// A complete top-level value.
#[derive(Clone, Copy)]
pub(crate) struct Frame<'a> {
    head: &'a [u8],
}

/// The stream is not RESP, or a frame was rejected.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Garbled;

impl Framer {
    /// Takes the next bytes of the stream, and calls `check` for each value that they complete.
    pub(crate) fn feed(
        &mut self,
        mut bytes: &[u8],
        mut check: impl FnMut(Frame<'_>) -> Result<(), Garbled>,
    ) -> Result<(), Garbled> {
        while !bytes.is_empty() {
            let length = if self.payload_left > 0 {
                self.skip_payload(bytes)
            } else {
                self.read_line(bytes)?
            };
            let (part, rest) = bytes.split_at(length);
            keep_start(&mut self.head, part);
            bytes = rest;

            if self.line.is_empty() && self.payload_left == 0 && self.values_left == 0 {
                check(Frame { head: &self.head })?;
                self.head.clear();
            }
        }
        Ok(())
    }

    /// Returns how many of `bytes` belong to the bulk string.
    fn skip_payload(&mut self, bytes: &[u8]) -> usize {
        let length = self.payload_left.min(bytes.len());
        self.payload_left -= length;
        length
    }

    /// Returns how many of `bytes` belong to the line.
    fn read_line(&mut self, bytes: &[u8]) -> Result<usize, Garbled> {
        let line_feed = bytes.iter().position(|byte| *byte == b'\n');
        let length = line_feed.map_or(bytes.len(), |at| at + 1);
        keep_start(&mut self.line, &bytes[..length]);

        if line_feed.is_some() {
            self.end_line()?;
        }
        Ok(length)
    }

    /// Parses the completed line, and records what it announces: a payload, or nested values.
    fn end_line(&mut self) -> Result<(), Garbled> {
        const LINE_END: usize = 2;

        let (kind, text) = self.line.trim_ascii_end().split_first().ok_or(Garbled)?;
        let count = || -> Result<usize, Garbled> {
            str::from_utf8(text).ok().and_then(|digits| digits.parse().ok()).ok_or(Garbled)
        };
        let nested = match kind {
            b'+' | b'-' | b':' | b',' | b'(' | b'#' | b'_' => 0,
            b'$' | b'*' if text == b"-1" => 0,
            b'$' | b'=' | b'!' => {
                self.payload_left = count()?.saturating_add(LINE_END);
                0
            }
            b'*' | b'~' | b'>' => count()?,
            b'%' => count()?.saturating_mul(2),
            // An attribute is a map that precedes the value which it describes.
            b'|' => count()?.saturating_mul(2).saturating_add(1),
            _ => return Err(Garbled),
        };

        self.values_left = self.values_left.saturating_sub(1).saturating_add(nested);
        self.line.clear();
        Ok(())
    }
}

impl<'a> Frame<'a> {
    pub(crate) fn is_bulk_string(self) -> bool {
        self.head.starts_with(b"$") && !self.head.starts_with(b"$-")
    }

    pub(crate) const fn is_error(self) -> bool {
        matches!(self.head, [b'-' | b'!', ..])
    }

    pub(crate) fn is_push(self) -> bool {
        self.head.starts_with(b">")
    }

    /// Returns the bulk string that an array or a push starts with, such as a command's name. It is
    /// empty for any other value.
    pub(crate) fn first_word(self) -> &'a [u8] {
        let mut lines = self.head.split(|byte| *byte == b'\n');
        match [lines.next(), lines.next(), lines.next()] {
            [Some([b'*' | b'>', ..]), Some([b'$', ..]), Some(word)] => word.trim_ascii_end(),
            _ => b"",
        }
    }
}

fn keep_start(kept: &mut Vec<u8>, bytes: &[u8]) {
    let room = KEPT - kept.len();
    kept.extend_from_slice(&bytes[..bytes.len().min(room)]);
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALUES: [&str; 14] = [
        "+OK\r\n",
        "-ERR a line that is much longer than the start which the framer keeps\r\n",
        ":-3\r\n",
        "$-1\r\n",
        "*-1\r\n",
        "_\r\n",
        "*0\r\n",
        "$0\r\n\r\n",
        "$9\r\n*2\r\n:1\r\n\n\r\n",
        "=7\r\ntxt:a\r\n\r\n",
        "*2\r\n*2\r\n:1\r\n$1\r\na\r\n~1\r\n#t\r\n",
        "%1\r\n+key\r\n*1\r\n,1.5\r\n",
        "|1\r\n+ttl\r\n:3\r\n$1\r\na\r\n",
        ">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$0\r\n\r\n",
    ];

    #[test]
    fn the_boundaries_do_not_depend_on_how_the_stream_is_split() {
        let stream = VALUES.concat();
        let expected = VALUES.map(|value| value.as_bytes()[..value.len().min(KEPT)].to_vec());
        for size in 1..=stream.len() {
            let mut framer = Framer::default();
            let mut heads = Vec::new();
            for chunk in stream.as_bytes().chunks(size) {
                let record = |frame: Frame<'_>| {
                    heads.push(frame.head.to_vec());
                    Ok(())
                };
                framer.feed(chunk, record).unwrap();
            }
            assert_eq!(heads, expected, "chunks of {size}");
        }
    }

    #[test]
    fn other_protocols_are_rejected() {
        for text in ["HTTP/1.1 400 Bad Request\r\n", "\r\n", "$x\r\n", "*-2\r\n", "%-1\r\n"] {
            let fed = Framer::default().feed(text.as_bytes(), |_| Ok(()));
            assert_eq!(fed, Err(Garbled), "{text:?}");
        }
    }
}
