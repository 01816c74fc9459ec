//! Writes a statement's values into its text, which saves the round trip that prepares it.

use tenure_dialects::sql::Value;

/// Replaces each `?` in `text`, where it must only stand for a parameter, with its value.
pub(crate) fn with_literals<'a>(text: &str, values: impl Iterator<Item = Value<'a>>) -> String {
    let mut literals = values.map(literal);
    text.split('?').map(|part| part.to_owned() + &literals.next().unwrap_or_default()).collect()
}

/// Strings are hexadecimal, so they need no escaping in any SQL mode or character set.
fn literal(value: Value<'_>) -> String {
    let (charset, bytes) = match value {
        Value::Integer(number) => return number.to_string(),
        Value::Bytes(bytes) => ("binary", bytes),
        Value::Text(text) => ("utf8mb4", text.as_bytes()),
        _ => return "NULL".to_owned(),
    };
    let digits: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("_{charset} X'{digits}'")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_change_the_statement() {
        let values =
            [Value::Bytes(b"'?\\\0"), Value::Text(";"), Value::Bytes(b""), Value::Integer(-1)];
        assert_eq!(
            with_literals("DO ?, ?, ?, (?)", values.into_iter()),
            "DO _binary X'273f5c00', _utf8mb4 X'3b', _binary X'', (-1)"
        );
    }
}
