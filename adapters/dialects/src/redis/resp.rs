//! The Redis wire protocol, RESP: encodes commands, and decodes RESP2 and RESP3 replies.
//!
//! See <https://redis.io/docs/latest/develop/reference/protocol-spec/>. RESP3's streamed values
//! (`$?`) are not supported. Servers do not send them unless asked to.

use core::{error, fmt};

/// The maximum nesting depth of a reply. A deeper reply is [`Malformed`].
pub const MAX_DEPTH: usize = 8;

/// The limit on a string's length and on an aggregate's number of elements. It is the default of
/// Redis's `proto-max-bulk-len`. In practice the receive buffer sets a lower limit.
const MAX_LENGTH: i64 = 512 * 1024 * 1024;

/// Encodes a command at the start of `buffer`, and returns the bytes written.
///
/// # Errors
///
/// [`BufferTooSmall`], with the required size. The buffer's contents are then unspecified.
pub fn encode(
    args: impl ExactSizeIterator<Item: AsRef<[u8]>> + Clone,
    buffer: &mut [u8],
) -> Result<&[u8], BufferTooSmall> {
    let needed = encoded_len(args.clone());
    let Some(target) = buffer.get_mut(..needed) else { return Err(BufferTooSmall { needed }) };
    Ok(encode_part(args, 0, target))
}

/// Encodes as much of a command as fits in `buffer`, starting at byte offset `from`, so that it can
/// be sent through a short buffer. Returns the bytes written, which are empty at the end.
pub fn encode_part(
    args: impl ExactSizeIterator<Item: AsRef<[u8]>>,
    from: usize,
    buffer: &mut [u8],
) -> &[u8] {
    let size = buffer.len();
    let mut writer = Writer { skip: from, rest: &mut *buffer };
    writer.header(b'*', args.len());
    for arg in args {
        let arg = arg.as_ref();
        writer.header(b'$', arg.len());
        writer.put(arg);
        writer.put(b"\r\n");
    }
    let written = size.saturating_sub(writer.rest.len());
    buffer.get(..written).unwrap_or_default()
}

/// Returns the number of bytes that [`encode`] writes.
pub fn encoded_len(args: impl ExactSizeIterator<Item: AsRef<[u8]>>) -> usize {
    let mut len = header_len(args.len());
    for arg in args {
        let arg_len = arg.as_ref().len();
        let framing = header_len(arg_len).saturating_add(b"\r\n".len());
        len = len.saturating_add(arg_len).saturating_add(framing);
    }
    len
}

/// Returns the length of a header: a type byte, `number` in decimal, and CRLF.
fn header_len(number: usize) -> usize {
    let extra_digits = number.checked_ilog10().map_or(0, |tens| tens as usize);
    extra_digits.saturating_add(b"$0\r\n".len())
}

/// Decodes the first value in `bytes`, and returns it with its encoded length. Returns `None` if
/// the value is incomplete: call again from the start of the value when more bytes have arrived.
///
/// # Errors
///
/// [`Malformed`] if the bytes are not valid RESP. Close the connection in that case.
pub fn decode(bytes: &[u8]) -> Result<Option<(Value<'_>, usize)>, Malformed> {
    let mut reader = Reader { rest: bytes };
    match reader.value(MAX_DEPTH) {
        Ok(value) => Ok(Some((value, bytes.len().saturating_sub(reader.rest.len())))),
        Err(Stop::Incomplete) => Ok(None),
        Err(Stop::Malformed) => Err(Malformed),
    }
}

/// One value, borrowed from the bytes received.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub enum Value<'v> {
    /// A simple string, a bulk string, or a verbatim string including its prefix, such as `txt:`.
    Text(&'v [u8]),
    /// An error, without the leading `-`.
    Error(&'v [u8]),
    /// An integer.
    Integer(i64),
    /// A null, in any of its three encodings.
    Null,
    /// A boolean.
    Boolean(bool),
    /// A double or a big number, as text.
    Number(&'v [u8]),
    /// An array, or a set.
    Array(Items<'v>),
    /// A map, as alternating keys and values.
    Map(Items<'v>),
    /// A message that the server pushed without a request.
    Push(Items<'v>),
}

impl<'v> Value<'v> {
    /// Returns the bytes of a [`Text`](Self::Text), and `None` for any other value.
    #[must_use]
    pub const fn as_text(&self) -> Option<&'v [u8]> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }
}

/// The elements of an array, a map or a push message.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Items<'v> {
    /// The encoded elements, which have already been validated.
    bytes: &'v [u8],
    count: usize,
}

impl<'v> Items<'v> {
    /// Returns the number of elements. A map's keys and values are counted separately.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.count
    }

    /// Returns whether there are no elements.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns an iterator over the elements.
    pub fn iter(&self) -> impl Iterator<Item = Value<'v>> + use<'v> {
        let mut reader = Reader { rest: self.bytes };
        (0..self.count).map_while(move |_| reader.value(MAX_DEPTH).ok())
    }
}

/// The error returned when a command does not fit in the buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BufferTooSmall {
    /// The encoded length of the command, in bytes.
    pub needed: usize,
}

impl fmt::Display for BufferTooSmall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the command takes {} bytes: give it a larger buffer", self.needed)
    }
}

impl error::Error for BufferTooSmall {}

/// The error returned for invalid RESP, or for nesting deeper than [`MAX_DEPTH`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Malformed;

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the reply is not RESP: close the connection, and check the server's address")
    }
}

impl error::Error for Malformed {}

/// Writes into a buffer until it is full.
struct Writer<'b> {
    /// How many bytes remain to be skipped before any is written.
    skip: usize,
    rest: &'b mut [u8],
}

impl Writer<'_> {
    fn put(&mut self, bytes: &[u8]) {
        let wanted = bytes.get(self.skip..).unwrap_or_default();
        self.skip = self.skip.saturating_sub(bytes.len());
        let fitting = wanted.len().min(self.rest.len());
        if let Some((head, rest)) = core::mem::take(&mut self.rest).split_at_mut_checked(fitting) {
            head.copy_from_slice(wanted.get(..fitting).unwrap_or_default());
            self.rest = rest;
        }
    }

    fn header(&mut self, kind: u8, number: usize) {
        self.put(&[kind]);
        let power = number.checked_ilog10().unwrap_or(0);
        for exponent in (0..=power).rev() {
            let place_value = 10_usize.pow(exponent);
            let digit = number.checked_div(place_value).unwrap_or(0) % 10;
            self.put(&[b'0' | u8::try_from(digit).unwrap_or(0)]);
        }
        self.put(b"\r\n");
    }
}

enum Stop {
    Incomplete,
    Malformed,
}

struct Reader<'v> {
    rest: &'v [u8],
}

impl<'v> Reader<'v> {
    fn value(&mut self, depth: usize) -> Result<Value<'v>, Stop> {
        let Some(depth) = depth.checked_sub(1) else { return Err(Stop::Malformed) };
        let (&kind, rest) = self.rest.split_first().ok_or(Stop::Incomplete)?;
        self.rest = rest;
        match kind {
            b'+' => Ok(Value::Text(self.line()?)),
            b'-' => Ok(Value::Error(self.line()?)),
            b':' => Ok(Value::Integer(integer(self.line()?)?)),
            b',' | b'(' => Ok(Value::Number(self.line()?)),
            b'$' | b'=' => Ok(self.bulk()?.map_or(Value::Null, Value::Text)),
            b'!' => self.bulk()?.map(Value::Error).ok_or(Stop::Malformed),
            b'*' => Ok(self.items(1, depth)?.map_or(Value::Null, Value::Array)),
            b'~' => self.items(1, depth)?.map(Value::Array).ok_or(Stop::Malformed),
            b'>' => self.items(1, depth)?.map(Value::Push).ok_or(Stop::Malformed),
            b'%' => self.items(2, depth)?.map(Value::Map).ok_or(Stop::Malformed),
            // Skip an attribute, which is metadata for the value that follows it.
            b'|' => {
                self.items(2, depth)?.ok_or(Stop::Malformed)?;
                self.value(depth)
            }
            b'_' if self.line()?.is_empty() => Ok(Value::Null),
            b'#' => match self.line()? {
                b"t" => Ok(Value::Boolean(true)),
                b"f" => Ok(Value::Boolean(false)),
                _ => Err(Stop::Malformed),
            },
            _ => Err(Stop::Malformed),
        }
    }

    fn line(&mut self) -> Result<&'v [u8], Stop> {
        let end = self.rest.iter().position(|&byte| byte == b'\r').ok_or(Stop::Incomplete)?;
        let (line, rest) = self.rest.split_at_checked(end).ok_or(Stop::Incomplete)?;
        self.rest = rest;
        self.line_end()?;
        Ok(line)
    }

    fn line_end(&mut self) -> Result<(), Stop> {
        match self.rest {
            [b'\r', b'\n', rest @ ..] => {
                self.rest = rest;
                Ok(())
            }
            [] | [b'\r'] => Err(Stop::Incomplete),
            _ => Err(Stop::Malformed),
        }
    }

    /// Reads a length. Returns `None` for -1, which is RESP2's null.
    fn length(&mut self) -> Result<Option<usize>, Stop> {
        match integer(self.line()?)? {
            -1 => Ok(None),
            length @ 0..=MAX_LENGTH => {
                usize::try_from(length).map(Some).map_err(|_| Stop::Malformed)
            }
            _ => Err(Stop::Malformed),
        }
    }

    fn bulk(&mut self) -> Result<Option<&'v [u8]>, Stop> {
        let Some(length) = self.length()? else { return Ok(None) };
        let (bytes, rest) = self.rest.split_at_checked(length).ok_or(Stop::Incomplete)?;
        self.rest = rest;
        self.line_end()?;
        Ok(Some(bytes))
    }

    fn items(&mut self, values_each: usize, depth: usize) -> Result<Option<Items<'v>>, Stop> {
        let Some(length) = self.length()? else { return Ok(None) };
        let count = length.checked_mul(values_each).ok_or(Stop::Malformed)?;
        let bytes = self.rest;
        for _ in 0..count {
            self.value(depth)?;
        }
        let used = bytes.len().saturating_sub(self.rest.len());
        Ok(Some(Items { bytes: bytes.get(..used).unwrap_or_default(), count }))
    }
}

fn integer(text: &[u8]) -> Result<i64, Stop> {
    let value = match text {
        [b'-', digits @ ..] => number(digits).and_then(|value| 0_i64.checked_sub_unsigned(value)),
        [b'+', digits @ ..] | digits => number(digits).and_then(|value| value.try_into().ok()),
    };
    value.ok_or(Stop::Malformed)
}

/// Parses decimal digits without a sign. `str::parse` takes more flash, and a copy for each type.
pub(super) fn number(digits: &[u8]) -> Option<u64> {
    if digits.is_empty() {
        return None;
    }
    digits.iter().try_fold(0_u64, |value, &digit| {
        value.checked_mul(10)?.checked_add(char::from(digit).to_digit(10)?.into())
    })
}
