//! A record as a JSON object.

use core::{fmt, time::Duration};

use tenure_core::{Nonce, Token};

use super::{Holder, Record, leader::Value};
use crate::json::{Decoder, Encoded, Json};

/// A whole record as JSON, for stores that keep any bytes. It displays as, for example,
/// `{"tenure":1,"writes":"9","token":"3","nonce":"0707…","term":"30000000"}`.
///
/// Numbers are strings, so that JavaScript keeps all 64 bits. `term` is in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a driver builds it")]
pub struct Document<'a> {
    /// The token and the holder.
    pub record: Record,
    /// The write counter, from [`Operation::writes`](super::Operation::writes).
    pub writes: u64,
    /// The lock's name, if its id [is a hash](super::Id::is_hashed). It is stored in Base64.
    pub name: Option<&'a [u8]>,
    /// A leader's value, or a holder's description.
    pub value: Option<Value<'a>>,
}

impl Document<'_> {
    /// Parses the record and its write counter. Returns `None` for anything that Tenure did not
    /// write, which must then not be replaced.
    #[must_use]
    pub fn read(body: &[u8]) -> Option<(Record, u64)> {
        if Json::read(body)?.get("tenure")?.number()? != 1 {
            return None;
        }
        parse(body)
    }

    /// Decodes the lock's name into `buffer`, for which the body's length is always enough.
    #[must_use]
    pub fn read_name<'p>(body: &[u8], buffer: &'p mut [u8]) -> Option<&'p [u8]> {
        Decoder(buffer).decode(Json::read(body)?.get("name")?)
    }
}

impl fmt::Display for Document<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let token = self.record.token.map_or(0, Token::get);
        write!(f, "{{\"tenure\":1,\"writes\":\"{}\",\"token\":\"{token}\"", self.writes)?;
        if let Some(Holder { nonce, term }) = self.record.holder {
            let term = u64::try_from(term.as_micros()).unwrap_or(u64::MAX);
            write!(f, ",\"nonce\":\"{nonce}\",\"term\":\"{term}\"")?;
        }
        if let Some(name) = self.name {
            write!(f, ",\"name\":{}", Encoded(name.iter()))?;
        }
        if let Some(value) = &self.value {
            value.fmt(f)?;
        }
        f.write_str("}")
    }
}

/// Parses the fields that every service's JSON has. Older clients write no counter.
pub(super) fn parse(body: &[u8]) -> Option<(Record, u64)> {
    let body = Json::read(body)?;
    let number = |name| u64::try_from(body.get(name)?.number()?).ok();
    let token = match number("token")? {
        0 => None,
        number => Some(Token::new(number)?),
    };
    let holder = match body.get("nonce").and_then(Json::text) {
        None | Some(b"") => None,
        Some(nonce) => Some(Holder {
            nonce: Nonce::from_hex(nonce)?,
            term: Duration::from_micros(number("term")?),
        }),
    };
    Some((Record { token, holder }, number("writes").unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    #[test]
    fn the_stored_form_is_fixed_and_reads_back() {
        let holder = Holder { nonce: Nonce::from_bytes([7; 16]), term: Duration::from_secs(30) };
        let record = Record { token: Some(Token::MAX), holder: Some(holder) };
        let body = Document { record, writes: 9, name: Some(b"a b"), value: None }.to_string();
        assert_eq!(
            body,
            r#"{"tenure":1,"writes":"9","token":"9223372036854775807","nonce":"07070707070707070707070707070707","term":"30000000","name":"YSBi"}"#
        );
        assert_eq!(Document::read(body.as_bytes()), Some((record, 9)));
        assert_eq!(Document::read_name(body.as_bytes(), &mut [0; 8]), Some(&b"a b"[..]));
    }

    #[test]
    fn other_data_is_no_record() {
        for body in ["", "a,b", r#"{"token":"3"}"#, r#"{"tenure":2,"token":"3"}"#] {
            assert_eq!(Document::read(body.as_bytes()), None, "{body}");
        }
    }
}
