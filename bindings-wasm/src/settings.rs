//! The self-check: asks a store for its settings, and lists the dialect's concerns, one per line.

use alloc::string::String;

use tenure_dialects::{
    azure_blob::{self, settings as azure},
    etcd::settings as etcd,
};

use crate::{
    conversation::{Message, Stop, dialect, text},
    js::convert::Bytes,
};

/// The first character of a concern's line: a warning, a refusal, or a refusal that a failover
/// can end.
const WARNING: char = 'w';
const UNSAFE: char = 'u';
pub(crate) const REPLICA: char = 'r';

dialect! {
    /// The JSON gateway of etcd.
    #[cfg(feature = "etcd")]
    fn etcd_settings((): (), exchange: Exchange<Message, Bytes>) -> Result<String, Stop> {
        let mut settings = etcd::Settings::default();
        for query in etcd::Query::ALL {
            if settings.needs(query) {
                settings.read(query, &exchange.send(|| Message::new(&query.path(), &query.body()))?.0);
            }
        }
        Ok(lines(settings.concerns().map(|concern| {
            let is_learner = concern == etcd::SettingsIssue::OnlyLearners;
            (if is_learner { REPLICA } else { level(concern.is_unsafe()) }, concern.text())
        })))
    }

    /// Azure Blob Storage. Only a container can be probed.
    #[cfg(feature = "azure")]
    fn azure_settings(is_container: bool, exchange: Exchange<Message, Bytes>) -> Result<String, Stop> {
        let mut settings = azure::Settings::default();
        for operation in azure::PROBE_REQUESTS.into_iter().filter(|_| is_container) {
            let head = exchange.send(|| Message::new(&azure::PROBE_BLOB, &operation))?;
            // The last response replaces the earlier one.
            settings.read_probe(azure_blob::Answer::read(text(&head)));
        }
        match exchange.send(|| Message::new(&"", &azure::ACCOUNT_REQUEST)) {
            Ok(head) => settings.read_account(azure_blob::Answer::read(text(&head))),
            // A browser may block this request, which can only reveal warnings.
            Err(Stop::NoResponse) => {}
            Err(stop) => return Err(stop),
        }
        Ok(lines(settings.concerns().map(|concern| (level(concern.is_unsafe()), concern.text()))))
    }
}

pub(crate) const fn level(is_unsafe: bool) -> char {
    if is_unsafe { UNSAFE } else { WARNING }
}

pub(crate) fn lines(concerns: impl Iterator<Item = (char, impl AsRef<str>)>) -> String {
    let mut lines = String::new();
    for (level, text) in concerns {
        lines.push(level);
        lines.push_str(text.as_ref());
        lines.push('\n');
    }
    lines
}
