//! Messages of TDS, as far as `mssql-mock-tds` does not read them. See
//! <https://learn.microsoft.com/openspecs/windows_protocols/ms-tds>.

use std::io;

use mssql_mock_tds::protocol::PACKET_HEADER_SIZE;
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// One message of a client: what kind it is, and all its packets without their headers.
pub(crate) async fn message(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<(u8, Vec<u8>)> {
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

/// Who wants to log in, and the password.
pub(crate) fn login(body: &[u8]) -> Option<(String, String)> {
    let text = |place: usize, plain: fn(u8) -> u8| {
        let number = |place| Some(usize::from(u16::from_le_bytes(bytes(body, place)?)));
        let (start, units) = (number(place)?, number(place + 2)?);
        let text: Vec<u8> =
            body.get(start..start + 2 * units)?.iter().copied().map(plain).collect();
        utf16(&text)
    };
    // Each byte of the password has its halves changed, and then some bits.
    Some((text(40, |byte| byte)?, text(44, |byte| (byte ^ 0xa5).rotate_left(4))?))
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

/// What a call of `sp_executesql` is to execute, and with which values.
pub(crate) fn executed(body: &[u8]) -> Option<(String, Vec<Value>)> {
    let mut reader = Reader(body);
    let headers = u32::from_le_bytes(reader.array()?);
    reader.take(usize::try_from(headers).ok()?.checked_sub(4)?)?;
    // By its number, which is 10; and no options.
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

    fn parameter(&mut self) -> Option<Value> {
        let [name_length] = self.array()?;
        self.take(2 * usize::from(name_length))?;
        let [_status, kind] = self.array()?;
        match kind {
            // INTN
            0x26 => {
                let [_longest, length] = self.array()?;
                let digits = self.take(length.into())?;
                if digits.is_empty() {
                    return Some(Value::Null);
                }
                Some(Value::Integer(i64::from_le_bytes(digits.try_into().ok()?)))
            }
            // NVARCHAR, which also says its collation
            0xe7 => {
                let longest = self.array()?;
                self.take(5)?;
                self.long(longest)?.map_or(Some(Value::Null), |text| utf16(&text).map(Value::Text))
            }
            // VARBINARY
            0xa5 => {
                let longest = self.array()?;
                Some(self.long(longest)?.map_or(Value::Null, Value::Bytes))
            }
            _ => None,
        }
    }

    fn long(&mut self, longest: [u8; 2]) -> Option<Option<Vec<u8>>> {
        if longest != [0xff, 0xff] {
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

fn bytes<const N: usize>(body: &[u8], place: usize) -> Option<[u8; N]> {
    body.get(place..place + N)?.try_into().ok()
}

fn utf16(text: &[u8]) -> Option<String> {
    let (units, []) = text.as_chunks::<2>() else { return None };
    let units: Vec<u16> = units.iter().map(|unit| u16::from_le_bytes(*unit)).collect();
    String::from_utf16(&units).ok()
}
