//! The self-check: queries a store's settings, and lists the issues with them, one per line.

use alloc::string::String;

use tenure_dialects::{
    azure_blob::{self, settings as azure},
    etcd::settings as etcd,
};

use crate::{
    conversation::{Message, Stop, dialect, text},
    js::convert::Bytes,
};

// The first character of each line gives the issue's severity.
/// The store can be used, with a weaker guarantee.
const WARNING: char = 'w';
/// The store is refused.
const UNSAFE: char = 'u';
/// The server is refused for now, but a failover can change that.
pub(crate) const REPLICA: char = 'r';

dialect! {
    /// Checks etcd's settings through its JSON gateway.
    #[cfg(feature = "etcd")]
    fn etcd_settings((): (), exchange: Exchange<Message, Bytes>) -> Result<String, Stop> {
        let mut settings = etcd::Settings::default();
        for query in etcd::Query::ALL {
            if settings.needs(query) {
                let response = exchange.send(|| Message::new(&query.path(), &query.body()))?;
                settings.read(query, &response.0);
            }
        }

        Ok(lines(settings.concerns().map(|issue| {
            let is_learner = issue == etcd::SettingsIssue::OnlyLearners;
            let severity = if is_learner { REPLICA } else { level(issue.is_unsafe()) };
            (severity, issue.text())
        })))
    }

    /// Checks the settings of Azure Blob Storage. Only a container can be probed.
    #[cfg(feature = "azure")]
    fn azure_settings(
        is_container: bool,
        exchange: Exchange<Message, Bytes>,
    ) -> Result<String, Stop> {
        let mut settings = azure::Settings::default();
        if is_container {
            for operation in azure::PROBE_REQUESTS {
                let head = exchange.send(|| Message::new(&azure::PROBE_BLOB, &operation))?;
                // The last response replaces the earlier one.
                settings.read_probe(azure_blob::Answer::read(text(&head)));
            }
        }

        match exchange.send(|| Message::new(&"", &azure::ACCOUNT_REQUEST)) {
            Ok(head) => settings.read_account(azure_blob::Answer::read(text(&head))),
            // A browser may block this request, which can only reveal warnings.
            Err(Stop::NoResponse) => {}
            Err(stop) => return Err(stop),
        }
        Ok(lines(settings.concerns().map(|issue| (level(issue.is_unsafe()), issue.text()))))
    }
}

pub(crate) const fn level(is_unsafe: bool) -> char {
    if is_unsafe { UNSAFE } else { WARNING }
}

/// Formats each issue as a line with its severity and its text.
pub(crate) fn lines(issues: impl Iterator<Item = (char, impl AsRef<str>)>) -> String {
    let mut lines = String::new();
    for (level, text) in issues {
        lines.push(level);
        lines.push_str(text.as_ref());
        lines.push('\n');
    }
    lines
}
