//! Converts redis-rs's replies and errors for the dialect.

use alloc::{
    format,
    string::{String, ToString as _},
};

use redis::{Cmd, ErrorKind, Value, aio::ConnectionLike};
use tenure_dialects::redis::{Answer, DialectError};
use tenure_support::server_text;

use crate::backend::BackendError;

/// A reply of the server. An error reply is given as its line of text.
pub(super) type Received = Result<Value, String>;

/// Sends `command`. The outer error means that the server gave no reply to it.
pub(super) async fn send(
    connection: &mut impl ConnectionLike,
    command: &Cmd,
) -> Result<Received, BackendError> {
    let error = match connection.req_packed_command(command).await.and_then(Value::extract_error) {
        Ok(value) => return Ok(Ok(value)),
        Err(error) => error,
    };
    if let Some(code) = error.code() {
        return Ok(Err(format!("{code} {}", error.detail().unwrap_or_default())));
    }

    let text = server_text(&error.to_string(), []);
    let message = format!("the request to Redis failed: {text}");
    if error.kind() == ErrorKind::AuthenticationFailed {
        Err(BackendError::refused(message))
    } else {
        Err(BackendError::unknown(message))
    }
}

pub(super) fn answer(received: &Received) -> Answer<'_> {
    match received {
        Ok(Value::BulkString(text)) => Answer::Text(text),
        Ok(_) => Answer::Other,
        Err(line) => Answer::Error(line.as_bytes()),
    }
}

pub(super) fn convert(error: DialectError) -> BackendError {
    BackendError::new(error.failure(), format_args!("Redis: {error}"))
}
