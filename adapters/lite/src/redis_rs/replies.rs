//! Converts the dialect's commands for redis-rs, and its replies and errors for the dialect.

use alloc::{
    format,
    string::{String, ToString as _},
    vec,
};

use redis::{Cmd, ErrorKind, Value, aio::ConnectionLike};
use tenure_dialects::redis::{Answer, Command, DialectError, Namespace};
use tenure_support::server_text;

use crate::backend::BackendError;

/// A reply of the server. An error reply is given as its line of text.
pub(super) type Received = Result<Value, String>;

pub(super) fn pack(namespace: Namespace<'_>, command: &Command<'_>) -> Result<Cmd, BackendError> {
    let mut buffer = vec![0; namespace.buffer_len(command)];
    let command =
        namespace.apply(command, &mut buffer).ok_or(DialectError::Unsupported).map_err(convert)?;

    let size = command.args().map(<[u8]>::len).sum();
    let mut packed = Cmd::with_capacity(command.args().len(), size);
    for arg in command.args() {
        packed.arg(arg);
    }
    Ok(packed)
}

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
