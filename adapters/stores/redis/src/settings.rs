//! Asks a server for its settings, and passes the replies to the dialect, which judges them.

use redis::{Cmd, Pipeline, Value};
use tenure_core::Failure;
use tenure_dialects::redis::{
    ErrorReply,
    settings::{QUERIES, Query, Settings, SettingsIssue},
};

use crate::failure::{error_in, error_line};

/// What a server revealed when the connection was opened.
pub(crate) struct Report {
    pub(crate) settings: Settings,
    /// The text of `INFO`, which may be empty.
    pub(crate) info: String,
    /// Whether `TIME` is forbidden or missing.
    pub(crate) denies_time: bool,
}

impl Report {
    /// Adds the queries to `pipeline`.
    pub(crate) fn ask(pipeline: &mut Pipeline, resp3: bool) {
        for query in QUERIES {
            pipeline.add_command(Cmd::new()).arg(query.args());
        }
        pipeline.cmd("TIME");
        if resp3 {
            pipeline.cmd("HELLO").arg(3);
        }
    }

    /// Reads `replies`, which start with those to the queries. Fails with an error reply that makes
    /// the check incomplete.
    pub(crate) fn read(replies: &[Value], allows_eviction: bool) -> Result<Self, String> {
        let mut settings = Settings::default().allowing_eviction(allows_eviction);
        let mut info = "";
        for (&query, reply) in QUERIES.iter().zip(replies) {
            let value = if let Value::ServerError(error) = reply {
                let line = error_line(error);
                settings.read_error(line.as_bytes()).map_err(|_| line)?;
                None
            } else if query == Query::Info {
                info = text(reply).unwrap_or_default();
                Some(reply)
            } else {
                pairs(reply).next().map(|(_, value)| value)
            };
            if let Some(Value::Int(number)) = value {
                settings.read_text(query, number.to_string().as_bytes());
            } else if let Some(text) = value.and_then(text) {
                settings.read_text(query, text.as_bytes());
            }
        }

        // The replies to `TIME` and `HELLO` follow those to the queries.
        let mut rest = replies.iter().skip(QUERIES.len());
        let time_error = rest.next().and_then(error_in);
        let denies_time = time_error.is_some_and(|line| {
            let failure = ErrorReply::read(line.as_bytes()).failure();
            matches!(failure, Failure::Refused { permanent: true, .. })
        });
        for (name, value) in rest.next().into_iter().flat_map(pairs) {
            settings.read_hello(name.as_bytes(), text(value).unwrap_or_default().as_bytes());
        }
        Ok(Self { settings, info: info.to_owned(), denies_time })
    }

    /// Returns a field of `INFO`.
    pub(crate) fn field(&self, name: &str) -> Option<&str> {
        self.info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).map(str::trim)
    }

    /// Returns the text of an issue, with the server's own values.
    pub(crate) fn describe(&self, issue: SettingsIssue) -> String {
        let text = issue.text();
        let value = |name| self.field(name).unwrap_or("?").escape_debug();
        #[expect(clippy::wildcard_enum_match_arm, reason = "most issues need no value")]
        let name = match issue {
            SettingsIssue::Replica if !self.info.is_empty() => {
                return format!("{text}, {}:{}", value("master_host"), value("master_port"));
            }
            SettingsIssue::Sentinel => {
                return format!("{text}, or follow it with redis+sentinel://HOST:PORT/NAME");
            }
            SettingsIssue::HasReplicas | SettingsIssue::ReplicasHidden => "connected_slaves",
            SettingsIssue::UnknownEviction | SettingsIssue::EvictsAtLimit(_) => "maxmemory_policy",
            SettingsIssue::OldVersion => "redis_version",
            _ => return text.to_owned(),
        };
        format!("{text} ({name} is {})", value(name))
    }
}

/// Returns the entries of a RESP3 map, or of the flat array that stands for one in RESP2.
pub(crate) fn pairs(value: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let pairs = value.as_map_iter().into_iter().flatten();
    pairs.filter_map(|(name, value)| Some((text(name)?, value)))
}

pub(crate) fn text(value: &Value) -> Option<&str> {
    if let Value::BulkString(text) = value {
        str::from_utf8(text).ok()
    } else if let Value::VerbatimString { text, .. } | Value::SimpleString(text) = value {
        Some(text)
    } else {
        None
    }
}
