//! Fuzzes the dialects' JSON reader and encoders.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::Value;

use crate::dialect_json::{Decoder, Encoded, Json, write_text};

/// Checks that our reader matches `serde_json` on a valid document, and never panics.
pub(crate) fn target(bytes: &[u8]) {
    round_trips(bytes);
    crate::endpoint::check(bytes);

    // The reader must not panic, whatever the bytes are.
    if let Some(json) = Json::read(bytes) {
        let _ = (json.get("a"), json.items().count(), json.number(), json.is_true());
        let _ = Decoder(&mut vec![0; bytes.len()]).decode(json);
    }

    // A valid document must read the same, both compact and pretty-printed.
    let Ok(value) = serde_json::from_slice::<Value>(bytes) else { return };
    let compact = value.to_string();
    assert_agrees(Json::read(compact.as_bytes()), &value);
    assert_agrees(Json::read(format!("{value:#}").as_bytes()), &value);

    // Compare the original bytes too, unless they have escaped or duplicate names. Our reader does
    // not unescape names, and takes the first duplicate. A duplicate shows as an extra colon.
    let colons = |text: &[u8]| text.iter().filter(|&&byte| byte == b':').count();
    let is_plain = !bytes.contains(&b'\\') || value.is_string();
    if is_plain && colons(bytes) == colons(compact.as_bytes()) {
        assert_agrees(Json::read(bytes), &value);
    }

    // An object or array without its last byte must be rejected.
    if value.is_object() || value.is_array() {
        let cut = compact.as_bytes().split_last().expect("not empty").1;
        assert!(Json::read(cut).is_none(), "a truncated document was accepted");
    }
}

/// Checks recursively that `json` reads as `value`.
fn assert_agrees(json: Option<Json<'_>>, value: &Value) {
    let json = json.unwrap_or_else(|| panic!("{value} was not found"));
    assert_eq!(json.is_true(), *value == Value::Bool(true));
    assert_eq!(json.text().is_some(), value.is_string());
    assert_eq!(json.items().count(), value.as_array().map_or(0, Vec::len));
    match value {
        Value::Number(number) => match number.as_i64() {
            Some(integer) => assert_eq!(json.number(), Some(integer)),
            // `-0` is a float to serde_json.
            None => assert!(json.number().is_none_or(|integer| integer == 0)),
        },
        Value::String(text) => {
            let quoted = [b"\"", json.text().expect("a string"), b"\""].concat();
            assert_eq!(serde_json::from_slice::<String>(&quoted).ok().as_ref(), Some(text));
            if let Ok(bytes) = BASE64_STANDARD.decode(text) {
                assert_eq!(Decoder(&mut vec![0; bytes.len()]).decode(json), Some(&*bytes));
            }
        }
        Value::Array(items) => {
            for (read, item) in json.items().zip(items) {
                assert_agrees(Some(read), item);
            }
        }
        Value::Object(members) => {
            for (name, member) in members {
                let written = Value::from(name.as_str()).to_string();
                assert_agrees(json.get(&written[1..written.len() - 1]), member);
            }
            assert_eq!(json.get("absent").is_some(), members.contains_key("absent"));
        }
        Value::Null | Value::Bool(_) => assert_eq!(json.number(), None),
    }
}

/// Checks our Base64 and string encoders against `base64` and `serde_json`.
fn round_trips(bytes: &[u8]) {
    assert_eq!(Encoded(bytes.iter()).to_string(), format!("\"{}\"", BASE64_STANDARD.encode(bytes)));
    let mut written = String::new();
    let read = write_text(&mut written, bytes)
        .ok()
        .map(|()| serde_json::from_str::<String>(&written).expect("a valid string"));
    assert_eq!(read.as_deref(), str::from_utf8(bytes).ok());
}
