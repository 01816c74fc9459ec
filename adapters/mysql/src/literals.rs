//! Writes a statement's values into its text, which saves the round trip that prepares it.

use std::{borrow::Cow, fmt};

use tenure_store::StoreError;
use tenure_support::sql::{Channel, Datum, Response};

const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";

/// A channel that sends each statement [with literals](with_literals).
pub(crate) struct Unprepared<C>(pub(crate) C);

impl<C: Channel> Channel for Unprepared<C> {
    async fn query(
        &mut self,
        text: Cow<'static, str>,
        values: Vec<Datum>,
    ) -> Result<Response, StoreError> {
        self.0.query(with_literals(&text, values).into(), Vec::new()).await
    }
}

impl<C: fmt::Display> fmt::Display for Unprepared<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Replaces each `?` in `text`, where it must only stand for a parameter, with its value.
pub(crate) fn with_literals(text: &str, values: impl IntoIterator<Item = Datum>) -> String {
    let mut literals = values.into_iter().map(literal);
    text.split('?').map(|part| part.to_owned() + &literals.next().unwrap_or_default()).collect()
}

/// Strings are hexadecimal, so they need no escaping in any SQL mode or character set.
fn literal(value: Datum) -> String {
    let (charset, bytes) = match value {
        Datum::Integer(number) => return number.to_string(),
        Datum::Bytes(bytes) => ("binary", bytes),
        Datum::Text(text) => ("utf8mb4", text.into_bytes()),
        Datum::Null => return "NULL".to_owned(),
    };
    let mut literal = format!("_{charset} X'");
    for byte in bytes {
        literal.push(HEX_DIGITS[usize::from(byte >> 4)].into());
        literal.push(HEX_DIGITS[usize::from(byte & 15)].into());
    }
    literal + "'"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_change_the_statement() {
        let values = [
            Datum::Bytes(b"'?\\\0".into()),
            Datum::Text(";".into()),
            Datum::Bytes(Vec::new()),
            Datum::Integer(-1),
        ];
        assert_eq!(
            with_literals("DO ?, ?, ?, (?)", values),
            "DO _binary X'273f5c00', _utf8mb4 X'3b', _binary X'', (-1)"
        );
    }
}
