//! Turns the client library's replies into the dialect's.

use redis::Value;
use tenure_dialects::redis::Answer;

use crate::failure::error_line;

/// Converts a reply for the dialect. `line` receives the text of an error.
pub(crate) fn answer<'v>(value: &'v Value, line: &'v mut String) -> Answer<'v> {
    if let Value::BulkString(text) = value {
        Answer::Text(text)
    } else if let Value::ServerError(error) = value {
        *line = error_line(error);
        Answer::Error(line.as_bytes())
    } else {
        Answer::Other
    }
}
