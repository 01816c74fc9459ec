//! Reads one RESP2 or RESP3 reply of any length through a short buffer.
//!
//! The reply is delivered in *pieces*: one for each value, or for each line of a long string. Only
//! the current piece is kept in the buffer.

use core::mem;

use crate::redis::resp::{Malformed, number};

/// Splits a reply into [`Piece`]s.
#[derive(Clone, Copy)]
pub struct Reader {
    state: State,
    /// The length of the current piece so far, including what did not fit.
    length: usize,
    /// The number of the reply's values that are still to be read.
    missing: u64,
    /// The number of complete values, counting the header of an array as one.
    complete: u32,
    /// Whether each line of a bulk string is a piece.
    by_line: bool,
}

#[derive(Clone, Copy)]
enum State {
    Start,
    /// In the line that began with this type byte.
    Line(u8),
    /// Before the line feed that ends it.
    LineEnd(u8),
    /// In a bulk string, with this many bytes left.
    Bulk(u64),
    /// Reading plain lines, because the position in the replies is unknown. It holds the kind of
    /// the current line, once that has begun.
    Raw(Option<Kind>),
}

/// A value, or a line of one. Its text is at the start of the buffer.
#[derive(Clone, Copy)]
pub struct Piece {
    pub(super) kind: Kind,
    pub(super) length: usize,
    /// 0 for the reply itself, and from 1 for the values inside an array.
    pub(super) index: u32,
    pub(super) is_last: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A string or an integer.
    Text,
    /// An error, or as much of it as fits.
    Error,
    /// The start of a text that does not fit.
    Truncated,
    /// A null, or the header of an array or a map.
    Other,
}

impl Reader {
    pub(super) const fn new(by_line: bool) -> Self {
        Self { state: State::Start, length: 0, missing: 1, complete: 0, by_line }
    }

    /// Returns a reader that accepts any bytes. Each line is a piece, without a leading `+` or `-`.
    pub(super) const fn raw_lines() -> Self {
        Self { state: State::Raw(None), ..Self::new(false) }
    }

    /// Returns a reader for the rest of a push, after its `>`. No other reader accepts a push.
    pub(super) const fn in_push() -> Self {
        Self { state: State::Line(b'*'), ..Self::new(false) }
    }

    pub(super) const fn has_begun(&self) -> bool {
        !matches!(self.state, State::Start) || self.complete > 0
    }

    pub(super) const fn is_raw(&self) -> bool {
        matches!(self.state, State::Raw(_))
    }

    /// Takes the next byte, and returns the piece that it completes, if any.
    pub(super) fn push(&mut self, byte: u8, buffer: &mut [u8]) -> Result<Option<Piece>, Malformed> {
        match (self.state, byte) {
            (State::Raw(kind), b'\n') => {
                self.state = State::Raw(None);
                return Ok(kind.map(|kind| self.take_piece(kind, buffer)));
            }
            (State::Raw(_), b'\r') | (State::Raw(None), b'+') => {}
            (State::Raw(None), b'-') => self.state = State::Raw(Some(Kind::Error)),
            (State::Raw(kind), _) => {
                self.state = State::Raw(kind.or(Some(Kind::Text)));
                self.keep(byte, buffer);
            }
            (
                State::Start,
                b'+' | b'-' | b':' | b'$' | b'*' | b'=' | b'%' | b'~' | b'_' | b'#' | b',',
            ) => self.state = State::Line(byte),
            (State::Line(kind), b'\r') => self.state = State::LineEnd(kind),
            (State::LineEnd(kind), b'\n') => return self.end_line(kind, buffer),
            (State::Bulk(0), b'\r') => self.state = State::LineEnd(b'+'),
            (State::Start | State::LineEnd(_) | State::Bulk(0), _) => return Err(Malformed),
            (State::Line(_), _) => self.keep(byte, buffer),
            (State::Bulk(left), _) => {
                self.state = State::Bulk(left.saturating_sub(1));
                if self.by_line && byte == b'\n' {
                    return Ok(Some(self.take_piece(Kind::Text, buffer)));
                }
                self.keep(byte, buffer);
            }
        }
        Ok(None)
    }

    fn keep(&mut self, byte: u8, buffer: &mut [u8]) {
        if let Some(slot) = buffer.get_mut(self.length) {
            *slot = byte;
        }
        self.length = self.length.saturating_add(1);
    }

    /// Handles a complete line. `kind` is its RESP type byte.
    fn end_line(&mut self, kind: u8, buffer: &[u8]) -> Result<Option<Piece>, Malformed> {
        let line = buffer.get(..self.length).unwrap_or_default();
        let kind = match kind {
            b'$' | b'*' if line == b"-1" => Kind::Other,
            b'_' | b'#' | b',' => Kind::Other,
            b'$' | b'=' => {
                self.state = State::Bulk(number(line).ok_or(Malformed)?);
                self.length = 0;
                return Ok(None);
            }
            b'*' | b'~' | b'%' => {
                let count = number(line).ok_or(Malformed)?;
                let keys = if kind == b'%' { count } else { 0 };
                self.missing = self.missing.saturating_add(count).saturating_add(keys);
                Kind::Other
            }
            b'-' => Kind::Error,
            _ => Kind::Text,
        };

        self.state = State::Start;
        self.missing = self.missing.saturating_sub(1);
        let piece = self.take_piece(kind, buffer);
        self.complete = self.complete.saturating_add(1);
        Ok(Some(piece))
    }

    fn take_piece(&mut self, kind: Kind, buffer: &[u8]) -> Piece {
        let length = mem::take(&mut self.length);
        Piece {
            kind: if kind == Kind::Text && length > buffer.len() { Kind::Truncated } else { kind },
            length: length.min(buffer.len()),
            index: self.complete,
            is_last: self.missing == 0,
        }
    }
}
