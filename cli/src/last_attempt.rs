//! Describes the last attempt of a scheduled job, in text and JSON.

use serde_json::{Value, json};
use tenure::{
    ErrorKind, LockName, Store,
    admin::{self, JobAttempt, JobState},
};

use crate::{duration::humanize, output::say, timestamp};

/// Reads the attempt. It is only an addition to the job's record, so a failure is only a warning.
pub(crate) async fn read(store: &dyn Store, name: &LockName) -> Option<JobAttempt> {
    admin::last_attempt(store, name).await.unwrap_or_else(|error| {
        if error.kind() != ErrorKind::Unsupported {
            say(&format!("warning: cannot read the job's last attempt: {error}"));
        }
        None
    })
}

/// Returns `last attempt: failed, pid 7 on web-1 (token 41), started …, ended …`. It has text from the
/// store, which is not escaped.
pub(crate) fn line(attempt: &JobAttempt) -> String {
    let JobAttempt { token, holder, ended, state, .. } = attempt;
    let label = holder.label.as_ref().map(|label| format!(", label {label:?}")).unwrap_or_default();
    let who = format!("pid {} on {}{label} (token {token})", holder.pid, holder.host);

    let age = humanize(timestamp::now().duration_since(holder.since).unwrap_or_default());
    let start = format!("started {} ({age} ago)", timestamp::in_seconds(holder.since));
    let end = match ended {
        Some(ended) => {
            let length = humanize(ended.duration_since(holder.since).unwrap_or_default());
            format!(", ended {} (after {length})", timestamp::in_seconds(*ended))
        }
        None if *state == JobState::Interrupted => ", and its end was not recorded".to_owned(),
        None => String::new(),
    };
    format!("last attempt: {state}, {who}, {start}{end}")
}

pub(crate) fn object(attempt: &JobAttempt) -> Value {
    json!({
        "state": attempt.state.as_str(),
        "token": attempt.token.get(),
        "host": attempt.holder.host,
        "pid": attempt.holder.pid,
        "label": attempt.holder.label,
        "started": timestamp::in_millis(attempt.holder.since),
        "ended": attempt.ended.map(timestamp::in_millis),
    })
}
