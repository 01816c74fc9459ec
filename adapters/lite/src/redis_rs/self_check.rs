//! Asks a server for its settings, which the dialect judges.

use alloc::string::String;

use redis::{Cmd, Value, aio::ConnectionLike, from_redis_value_ref};
use tenure_dialects::redis::{
    client,
    settings::{QUERIES, Query, Settings},
};

use super::replies::{convert, send};
use crate::{backend::BackendError, preflight};

/// Adds the server's settings to `settings`. Refuses an unsafe server, and logs the other issues.
///
/// A server that is unsafe only for acquires is refused too: no lease exists until a check has passed.
pub(super) async fn run(
    connection: &mut impl ConnectionLike,
    mut settings: Settings,
) -> Result<Settings, BackendError> {
    for &query in QUERIES {
        let reply = ask(connection, &settings, query.args()).await?;
        if query == Query::Info && !matches!(reply, Value::Map(_)) {
            settings.read_text(query, text(&reply).as_bytes());
            continue;
        }

        // The map has a setting's name and its value, or a cluster's nodes and their `INFO`.
        for (_, value) in pairs(&reply) {
            settings.read_text(query, text(value).as_bytes());
        }
    }

    // `HELLO` shows the server's role even if `INFO` is forbidden. Without a protocol version, it
    // changes nothing about the connection.
    let hello = ask(connection, &settings, &["HELLO"]).await?;
    for (name, value) in pairs(&hello) {
        settings.read_hello(text(name).as_bytes(), text(value).as_bytes());
    }

    for issue in settings.concerns() {
        // The client's text names the option as `RedisOptions` has it.
        preflight::report(issue.is_unsafe(), client::Error::Unsafe(issue))?;
    }
    Ok(settings)
}

/// Sends the command `args`, and returns its reply, or `Nil` if the server lacks or forbids it.
async fn ask(
    connection: &mut impl ConnectionLike,
    settings: &Settings,
    args: &[&str],
) -> Result<Value, BackendError> {
    match send(connection, Cmd::new().arg(args)).await? {
        Ok(value) => Ok(value),
        Err(line) => {
            settings.read_error(line.as_bytes()).map_err(convert)?;
            Ok(Value::Nil)
        }
    }
}

fn pairs(reply: &Value) -> impl Iterator<Item = (&Value, &Value)> {
    reply.as_map_iter().into_iter().flatten()
}

/// Returns a string or a number as text, and anything else as the empty string.
fn text(value: &Value) -> String {
    from_redis_value_ref(value).unwrap_or_default()
}
