//! Parses the TDS messages that `mssql-mock-tds` does not. See
//! <https://learn.microsoft.com/openspecs/windows_protocols/ms-tds>.

use std::io;

use mssql_mock_tds::protocol::PACKET_HEADER_SIZE;
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// Reads one client message, and returns its type and the joined payloads of its packets.
pub(crate) async fn read_message(
    stream: &mut (impl AsyncRead + Unpin),
) -> io::Result<(u8, Vec<u8>)> {
    let mut body = Vec::new();
    loop {
        let mut header = [0; PACKET_HEADER_SIZE];
        stream.read_exact(&mut header).await?;
        let [kind, status, high, low, ..] = header;
        let length = usize::from(u16::from_be_bytes([high, low]));
        let start = body.len();
        body.resize(start + length.saturating_sub(PACKET_HEADER_SIZE), 0);
        stream.read_exact(&mut body[start..]).await?;
        let last = status & 1 == 1;
        if last {
            return Ok((kind, body));
        }
    }
}

/// Returns the user name and password of a LOGIN7 message.
pub(crate) fn parse_login(body: &[u8]) -> Option<(String, String)> {
    // The positions of the fields that give each text's offset and its length in UTF-16 units.
    const USER_FIELD: usize = 40;
    const PASSWORD_FIELD: usize = 44;

    let number = |offset| Some(usize::from(u16::from_le_bytes(bytes(body, offset)?)));
    let text = |field: usize, decode: fn(u8) -> u8| {
        let start = number(field)?;
        let units = number(field + 2)?;
        let text: Vec<u8> =
            body.get(start..start + 2 * units)?.iter().copied().map(decode).collect();
        utf16(&text)
    };

    let user = text(USER_FIELD, |byte| byte)?;
    // The client swaps the nibbles of each byte of the password, then XORs it with 0xa5.
    let password = text(PASSWORD_FIELD, |byte| (byte ^ 0xa5).rotate_left(4))?;
    Some((user, password))
}

/// A value of a parameter or of a row.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Value {
    Integer(i64),
    Bytes(Vec<u8>),
    Text(String),
    Null,
}

impl From<Option<i64>> for Value {
    fn from(number: Option<i64>) -> Self {
        number.map_or(Self::Null, Self::Integer)
    }
}

/// Returns the statement and parameter values of a call to `sp_executesql`.
pub(crate) fn parse_execute_sql(body: &[u8]) -> Option<(String, Vec<Value>)> {
    let mut reader = Reader(body);

    // Skip the headers. Their length includes its own 4 bytes.
    let headers = u32::from_le_bytes(reader.array()?);
    reader.take(usize::try_from(headers).ok()?.checked_sub(4)?)?;
    // The procedure is named by its ID, 10, and has no option flags.
    if reader.array()? != [0xff, 0xff, 10, 0, 0, 0] {
        return None;
    }
    let Value::Text(text) = reader.parameter()? else { return None };
    let _types = reader.parameter()?;
    let mut values = Vec::new();
    while !reader.0.is_empty() {
        values.push(reader.parameter()?);
    }
    Some((text, values))
}

/// The bytes of a message that have not been read yet.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    /// Reads one parameter: its name in UTF-16, which is skipped, its status, its type and its
    /// value.
    fn parameter(&mut self) -> Option<Value> {
        let [name_length] = self.array()?;
        self.take(2 * usize::from(name_length))?;
        let [_status, kind] = self.array()?;
        match kind {
            // INTN
            0x26 => {
                let [_max_length, length] = self.array()?;
                let digits = self.take(length.into())?;
                if digits.is_empty() {
                    return Some(Value::Null);
                }
                Some(Value::Integer(i64::from_le_bytes(digits.try_into().ok()?)))
            }
            // NVARCHAR, whose type includes a collation of five bytes
            0xe7 => {
                let max_length = self.array()?;
                self.take(5)?;
                self.variable_length(max_length)?
                    .map_or(Some(Value::Null), |text| utf16(&text).map(Value::Text))
            }
            // VARBINARY
            0xa5 => {
                let max_length = self.array()?;
                Some(self.variable_length(max_length)?.map_or(Value::Null, Value::Bytes))
            }
            _ => None,
        }
    }

    /// Reads a value of variable length, which comes in chunks if its type is `(max)`. The inner
    /// `None` is SQL's null.
    fn variable_length(&mut self, max_length: [u8; 2]) -> Option<Option<Vec<u8>>> {
        if max_length != [0xff, 0xff] {
            let length = u16::from_le_bytes(self.array()?);
            return if length == u16::MAX {
                Some(None)
            } else {
                self.take(length.into()).map(|bytes| Some(bytes.to_vec()))
            };
        }
        if u64::from_le_bytes(self.array()?) == u64::MAX {
            return Some(None);
        }
        let mut whole = Vec::new();
        loop {
            match usize::try_from(u32::from_le_bytes(self.array()?)).ok()? {
                0 => return Some(Some(whole)),
                length => whole.extend_from_slice(self.take(length)?),
            }
        }
    }
}

fn bytes<const N: usize>(body: &[u8], offset: usize) -> Option<[u8; N]> {
    body.get(offset..offset + N)?.try_into().ok()
}

fn utf16(text: &[u8]) -> Option<String> {
    let (units, []) = text.as_chunks::<2>() else { return None };
    let units: Vec<u16> = units.iter().map(|unit| u16::from_le_bytes(*unit)).collect();
    String::from_utf16(&units).ok()
}
