use std::{ffi::OsString, path::Path, time::Duration};

use serde_json::{Value, json};
use tenure::{ErrorKind, Inspection, LossReason, Token, TokenWentBack};

use super::wire::Leftovers;
use crate::{
    duration::spoken,
    exit::Failure,
    output::{say, write_line},
};

/// Tells on standard error what happens to the lease.
#[derive(Debug)]
pub(crate) struct Report {
    pub(super) name: OsString,
    pub(super) json: bool,
    pub(super) quiet: bool,
}

impl Report {
    pub(super) fn waiting(&self, seen: &Inspection) {
        self.notice("waiting", holder_fields(seen), || self.waiting_line(seen));
    }

    pub(super) fn busy(&self, seen: &Inspection) {
        self.notice("busy", holder_fields(seen), || {
            // It may have become free since it was refused.
            let held = matches!(seen, Inspection::Held { .. });
            let holder = if held { held_by(seen) } else { "held by somebody else".to_owned() };
            format!("{:?} is {holder}", self.name)
        });
    }

    /// "waiting for NAME: held by …"
    pub(super) fn waiting_line(&self, seen: &Inspection) -> String {
        let name = &self.name;
        match seen {
            Inspection::Held { .. } => format!("waiting for {name:?}: {}", held_by(seen)),
            Inspection::Free | _ => format!("waiting for {name:?}"),
        }
    }

    /// Of a store that is asked again. What keeps a job from ever starting is to be known.
    pub(super) fn no_answer(&self, error: &str) {
        self.warning("no_answer", json!({ "text": error }), || {
            format!("waiting for {:?}: {error}", self.name)
        });
    }

    pub(super) fn ignored_option(&self, text: &str) {
        self.notice("ignored_option", json!({ "text": text }), || text.to_owned());
    }

    pub(super) fn acquired(&self, token: Token, remaining: Option<Duration>) {
        let fields = json!({ "token": token.get(), "remaining_ms": remaining.map(millis) });
        self.event("acquired", fields);
    }

    /// For people: in JSON, whoever has `acquired` leads.
    pub(crate) fn leading(&self, token: Token) {
        if !self.json && !self.quiet {
            say(&format!("leading {:?} (token {token})", self.name));
        }
    }

    pub(super) fn at_risk(&self, remaining: Option<Duration>, error: &str) {
        let fields = json!({ "remaining_ms": remaining.map(millis), "text": error });
        self.notice("at_risk", fields, || {
            let left = remaining.map_or_else(String::new, |left| {
                format!("; the lease lasts another {}", spoken(left))
            });
            format!("a renewal failed: {error}{left}")
        });
    }

    pub(super) fn recovered(&self, remaining: Option<Duration>) {
        self.notice("recovered", json!({ "remaining_ms": remaining.map(millis) }), || {
            "the lease is being renewed again".to_owned()
        });
    }

    /// With what the last renewal failed with, if it did.
    pub(super) fn stopping(&self, remaining: Duration, error: Option<&str>) {
        let fields = json!({ "remaining_ms": millis(remaining), "text": error });
        self.warning("stopping", fields, || {
            let (name, left) = (&self.name, spoken(remaining));
            let why = error.map_or_else(String::new, |error| format!("; no renewal: {error}"));
            format!("the lease of {name:?} ends in {left}: stopping the command{why}")
        });
    }

    pub(super) fn lost(&self, reason: LossReason) {
        let fields = json!({ "reason": reason_word(reason) });
        self.warning("lost", fields, || {
            format!("the lease of {:?} was lost: {}", self.name, reason_text(reason))
        });
    }

    pub(super) fn released(&self, confirmed: bool) {
        self.event("released", json!({ "confirmed": confirmed }));
    }

    /// `file` remembers what was seen, from run to run.
    pub(super) fn token_went_back(&self, went_back: TokenWentBack, file: Option<&Path>) {
        let fields = json!({
            "seen": went_back.seen.get(),
            "got": went_back.got.get(),
            "file": file.map(Path::to_string_lossy),
        });
        self.warning("token_went_back", fields, || {
            let remedy = file.map_or_else(String::new, |file| {
                format!("; if it was replaced on purpose, remove {}", file.display())
            });
            format!("warning: {:?}: {went_back}{remedy}", self.name)
        });
    }

    /// Reports that the command has exited and left processes behind.
    pub(super) fn leftovers(&self, leftovers: Leftovers) {
        let stopping = leftovers == Leftovers::Stop;
        self.warning("still_running", json!({ "stopping": stopping }), || {
            let next = if stopping { "is being stopped" } else { "keeps the lock" };
            format!("the command has ended; something that it started still runs, and {next}")
        });
    }

    /// The failure's exit code, if it could be told here.
    pub(super) fn failed(&self, failure: Failure) -> Result<u8, Failure> {
        if !self.json {
            return Err(failure);
        }
        let Failure { code, text, kind, server_code } = failure;
        let kind = kind.map(ErrorKind::as_str);
        self.event("failed", json!({ "text": text, "kind": kind, "server_code": server_code }));
        Ok(code)
    }

    /// What a person should know even under `--quiet`.
    fn warning(&self, event: &str, fields: Value, text: impl FnOnce() -> String) {
        if self.json { self.event(event, fields) } else { say(&text()) }
    }

    fn notice(&self, event: &str, fields: Value, text: impl FnOnce() -> String) {
        if self.json || !self.quiet {
            self.warning(event, fields, text);
        }
    }

    fn event(&self, event: &str, mut fields: Value) {
        if self.json {
            fields["event"] = event.into();
            fields["name"] = self.name.to_string_lossy().into();
            write_line(&fields.to_string());
        }
    }
}

/// What is known of a holder, as `status --json` tells it, too.
pub(crate) fn holder_fields(seen: &Inspection) -> Value {
    match seen {
        Inspection::Held { token, remaining, holder } => json!({
            "held": true,
            "token": token.map(Token::get),
            "holder": holder,
            "remaining_ms": remaining.map(millis),
        }),
        Inspection::Free | _ => json!({ "held": false }),
    }
}

/// "held by pid 123 on host (token 41) for at most 12 s more", or "free".
pub(crate) fn held_by(seen: &Inspection) -> String {
    let Inspection::Held { token, remaining, holder } = seen else { return "free".to_owned() };
    let mut text = match holder {
        // It comes from the store, and goes to a terminal.
        Some(holder) => format!("held by {}", holder.escape_debug()),
        None if token.is_none() => "held by a client that shows no token".to_owned(),
        None => "held".to_owned(),
    };
    if let Some(token) = token {
        text += &format!(" (token {token})");
    }
    if let Some(remaining) = remaining {
        text += &format!(" for at most {} more", spoken(*remaining));
    }
    text
}

fn reason_word(reason: LossReason) -> &'static str {
    match reason {
        LossReason::Expired => "expired",
        LossReason::Gone => "gone",
        LossReason::SessionLost => "session_lost",
        LossReason::SessionUnknown => "session_unknown",
        LossReason::ClockWentBack => "clock_went_back",
        LossReason::TimeLimit | LossReason::Forked | _ => "other",
    }
}

fn reason_text(reason: LossReason) -> &'static str {
    match reason {
        LossReason::Expired => "its term has passed without a renewal",
        LossReason::Gone => "the store does not know it any more",
        LossReason::SessionLost => "the session with the store has ended",
        LossReason::SessionUnknown => "the session with the store may have ended",
        LossReason::ClockWentBack => "this machine's clock went back",
        LossReason::TimeLimit | LossReason::Forked | _ => "for an unknown reason",
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
