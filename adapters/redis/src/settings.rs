//! Passes the client library's replies to the dialect, which judges a server's settings.

use redis::{Pipeline, Value};
use tenure_dialects::redis::{
    Trouble,
    settings::{QUERIES, Query, Settings},
};

use crate::failure::line_of;

pub(crate) fn queries() -> Pipeline {
    let mut pipeline = Pipeline::new();
    for query in QUERIES {
        pipeline.add_command(redis::Cmd::new()).arg(query.args());
    }
    pipeline
}

/// Reads the replies to [`queries`]. Also returns the text of `INFO`, which may be empty.
pub(crate) fn read(replies: &[Value]) -> Result<(Settings, &str), Trouble> {
    let (mut settings, mut info) = (Settings::default(), "");
    for (&query, reply) in QUERIES.iter().zip(replies) {
        let value = if let Value::ServerError(error) = reply {
            settings.read_error(line_of(error).as_bytes())?;
            None
        } else if query == Query::Info {
            info = text(reply).unwrap_or_default();
            Some(reply)
        } else if let Value::Map(pairs) = reply {
            pairs.first().map(|(_, value)| value)
        } else {
            reply.as_sequence().and_then(|items| items.get(1))
        };
        if let Some(Value::Int(number)) = value {
            settings.read_text(query, number.to_string().as_bytes());
        } else if let Some(text) = value.and_then(text) {
            settings.read_text(query, text.as_bytes());
        }
    }
    Ok((settings, info))
}

fn text(value: &Value) -> Option<&str> {
    if let Value::BulkString(text) = value {
        str::from_utf8(text).ok()
    } else if let Value::VerbatimString { text, .. } | Value::SimpleString(text) = value {
        Some(text)
    } else {
        None
    }
}
