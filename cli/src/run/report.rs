//! Reports what happens to a run on standard error, as text or as JSON events.

use std::{
    ffi::{OsStr, OsString},
    io::{IsTerminal as _, stderr},
    path::Path,
    process,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, SystemTime},
};

use serde_json::{Value, json};
use tenure::{
    Clock as _, Due, ErrorKind, Instant, LossReason, ReadToken, Skip, Store, SystemClock, Token,
    TokenWentBack,
};

use super::{ancestors::Obstacle, grant::Tokens, wire::Leftovers};
use crate::{
    duration::{humanize, millis, typed},
    exit::Failure,
    holders::Holders,
    output::{json_line, say, write_error},
    quoted::quoted,
    store::{self, Address, warnings},
    timestamp, verbose,
};

/// What to do about a period's record that may be wrong.
pub(super) const REPAIR: &str = "check the clocks first; then `tenure period show NAME` prints the \
    record, and `tenure period reset NAME --until TIME` changes it";

#[derive(Clone, Debug)]
pub(crate) struct Report {
    /// The main lock's name.
    name: OsString,
    /// The quoted names of all locks, for messages that may apply to any of them.
    any_lock: String,
    json: bool,
    quiet: bool,
    progress: Arc<Mutex<Progress>>,
}

#[derive(Debug)]
struct Progress {
    store: Option<String>,
    waiting_since: Instant,
    granted_at: Option<Instant>,
    /// The user has been told that the lease has ended, or is about to.
    lost: bool,
}

impl Report {
    pub(super) fn new(name: OsString, also: &[&OsStr], json: bool, quiet: bool) -> Self {
        let any_lock =
            also.iter().fold(quoted(&name), |all, it| format!("{all} or {}", quoted(it)));
        let progress =
            Progress { store: None, waiting_since: now(), granted_at: None, lost: false };
        let report = Self { name, any_lock, json, quiet, progress: Arc::new(Mutex::new(progress)) };
        if json {
            let report = report.clone();
            verbose::use_json(move |fields| report.object("log", fields.into()));
        }
        report
    }

    /// Returns whether messages are for a person who may be watching.
    pub(super) const fn is_interactive(&self) -> bool {
        !self.json && !self.quiet
    }

    pub(super) fn set_store(&self, store: String) {
        self.progress().store = Some(store);
    }

    /// Restarts the timers, if there has been a grant.
    pub(super) fn start_waiting(&self) {
        let mut progress = self.progress();
        if progress.granted_at.take().is_some() {
            progress.waiting_since = now();
            progress.lost = false;
        }
    }

    pub(super) fn waiting(&self, lock: &OsStr, holders: &Holders) {
        self.notice("waiting", holder_fields(lock, holders), || waiting_line(lock, holders));
    }

    /// Reports a refused lock. `behind_writer` means that the lock's holders would have let the
    /// caller in, so a waiting writer must be the cause.
    pub(super) fn busy(&self, lock: &OsStr, holders: &Holders, behind_writer: bool) {
        let mut fields = holder_fields(lock, holders);
        fields["kind"] = ErrorKind::Busy.as_str().into();
        self.notice("busy", fields, || {
            let lock = quoted(lock);
            if let Some(writer) = holders.writer() {
                format!("{lock} has a writer waiting for it{writer}, and is {}", holders.summary())
            } else if holders.is_empty() {
                // It has become free since it was refused, or the store did not say.
                format!("{lock} is held by another client")
            } else if behind_writer && holders.warnings.is_empty() {
                format!("{lock} has a writer waiting for it, and is {}", holders.summary())
            } else {
                format!("{lock} is {}", holders.summary())
            }
        });
    }

    /// Reports that the caller's own process tree holds the lock, or may hold it.
    pub(super) fn obstacle(&self, lock: &OsStr, holders: &Holders, obstacle: Obstacle) {
        let name = quoted(lock);
        let text = match obstacle {
            Obstacle::EnclosingRun(pid) => format!(
                "{name} is held by the tenure that started this one (pid {pid}), which keeps it \
                 until this process ends, so the wait would never end: locks are not re-entrant; \
                 remove the inner lock, or give it another name"
            ),
            Obstacle::WaitingWriter(pid) => format!(
                "{name} has a writer waiting for the tenure that started this one (pid {pid}), which \
                 keeps the lock until this process ends, so the wait might never end: the lock is \
                 already held for reading, so remove the inner lock"
            ),
            Obstacle::Descriptor(descriptor) => format!(
                "{name} is held through descriptor {descriptor}, which this process inherited from \
                 its parent, so the wait would never end: remove either flock or tenure"
            ),
            Obstacle::Possible(pid) => {
                return self.advice(&format!(
                    "warning: the tenure that started this one (pid {pid}) holds {name} too: if its \
                     command waits for this process, the wait may never end"
                ));
            }
        };
        let mut fields = holder_fields(lock, holders);
        fields["kind"] = ErrorKind::Busy.as_str().into();
        fields["text"] = text.as_str().into();
        self.warning("busy", fields, || text);
    }

    /// Reports a failure of the store that will be retried.
    pub(super) fn no_answer(&self, error: &Failure) {
        self.warning("no_answer", cause(Some(error)), || {
            format!("{}; still waiting for {:?}", error.text, self.name)
        });
    }

    /// Reports the warnings of the store's self-check.
    pub(super) fn self_check(&self, store: &dyn Store, address: &Address) {
        for text in warnings::ignored_options(store) {
            if self.json || !self.quiet || verbose::is_enabled() {
                self.warning("ignored_option", json!({ "text": text }), || text.to_owned());
            }
        }
        let is_watching = self.json || (!self.quiet && stderr().is_terminal());
        if warnings::are_wanted(address, is_watching) {
            for text in warnings::about_server(store) {
                self.hazard(&text);
            }
        }
    }

    /// Warns about a command line that probably does not do what its author expects.
    pub(super) fn advice(&self, text: &str) {
        self.notice("warning", json!({ "text": text }), || text.to_owned());
    }

    /// Like [`advice`](Self::advice), but also with `--quiet`, because it can cost a run.
    pub(super) fn hazard(&self, text: &str) {
        self.warning("warning", json!({ "text": text }), || text.to_owned());
    }

    /// Warns if the store allows a shorter grace period than `--grace` has `asked` for.
    pub(crate) fn grace(&self, asked: Option<Duration>, allowed: Duration) {
        if asked.is_some_and(|asked| asked > allowed) {
            self.hazard(&format!(
                "warning: --grace is shortened to {}, because this server keeps the session lock of \
                 an unreachable holder no longer: use the lease table for a longer grace period",
                humanize(allowed)
            ));
        }
    }

    /// Starts the timer for the time held. The main lock comes first in `locks`.
    pub(super) fn acquired(&self, locks: &[(&OsStr, Tokens)], remaining: Option<Duration>) {
        self.progress().granted_at = Some(now());
        let describe = |(name, tokens): &(&OsStr, Tokens)| {
            json!({
                "name": name.to_string_lossy(),
                "token": tokens.shown().map(Token::get),
                "read_token": tokens.read_token.map(ReadToken::get),
                "slot": tokens.slot,
            })
        };
        let mut fields = locks.first().map_or_else(|| json!({}), describe);
        fields["also"] = locks.iter().skip(1).map(describe).collect();
        fields["remaining_ms"] = remaining.map(millis).into();
        let (waited, _) = self.times();
        tracing::debug!("getting the lock took {}", humanize(waited));
        self.event("acquired", fields);
    }

    /// Reports a won election as text. In JSON, the event `acquired` covers it.
    pub(crate) fn leading(&self, token: Token) {
        if self.is_interactive() {
            say(&format!("leading {:?} (token {token})", self.name));
        }
    }

    /// Reports a skipped run. `mismatch` explains why the scheduler may have meant a new run.
    pub(super) fn skipped(&self, skip: &Skip, due: &Due, mismatch: Option<String>) {
        let [until, start, end] = [skip.until, due.start(), due.end()].map(timestamp::in_seconds);
        let name = quoted(&self.name);
        let unexpected = skip.unexpected || mismatch.is_some();
        let mut fields = json!({ "until": until, "unexpected": unexpected });
        if !unexpected {
            return self.notice("skipped", fields, || {
                format!("{name} has already run, and is not due again before {until}: skipped")
            });
        }
        let text = match mismatch {
            Some(mismatch) if !skip.unexpected => format!(
                "warning: {name} is skipped, because it has run in the period from {start} to \
                 {end}, but this start may be for a new firing: {mismatch}"
            ),
            _ => format!(
                "warning: {name} is skipped, but may not have run for the period from {start} to \
                 {end}: it is recorded as done until {until}, so a later period has begun, the \
                 schedule or the record was changed, or a clock is wrong; {REPAIR}"
            ),
        };
        fields["text"] = text.as_str().into();
        self.warning("skipped", fields, || text);
    }

    pub(super) fn not_checked_yet(&self, error: &Failure) {
        self.warning("no_answer", cause(Some(error)), || {
            format!("{}; it is not yet known whether {:?} is due", error.text, self.name)
        });
    }

    pub(super) fn not_recorded_yet(&self, error: &Failure) {
        self.warning("no_answer", cause(Some(error)), || {
            format!("{}; the run of {:?} is not recorded yet", error.text, self.name)
        });
    }

    /// Reports a command that exited 0 after a termination signal.
    pub(super) fn cut_short(&self) {
        let text = format!(
            "the command exited 0, but it or a process that it started was told to stop, so the run \
             is not recorded, and {:?} is still due",
            self.name
        );
        let fields =
            json!({ "text": text, "kind": ErrorKind::Other.as_str(), "server_code": null });
        self.warning("not_recorded", fields, || text.clone());
    }

    pub(super) fn recorded(&self, until: SystemTime) {
        self.event("recorded", json!({ "until": timestamp::in_seconds(until) }));
    }

    pub(super) fn not_recorded(&self, error: &Failure) {
        self.warning("not_recorded", cause(Some(error)), || {
            format!("{}; the command succeeded, but may run again in this period", error.text)
        });
    }

    pub(super) fn at_risk(&self, remaining: Option<Duration>, error: &Failure) {
        let mut fields = cause(Some(error));
        fields["remaining_ms"] = remaining.map(millis).into();
        self.notice("at_risk", fields, || {
            let left = remaining.map_or_else(String::new, |left| {
                format!("; the lease lasts another {}", humanize(left))
            });
            format!("a renewal failed: {}{left}", error.text)
        });
    }

    pub(super) fn recovered(&self, remaining: Option<Duration>) {
        self.notice("recovered", json!({ "remaining_ms": remaining.map(millis) }), || {
            "the lease is being renewed again".to_owned()
        });
    }

    /// Reports that the lease is ending. `error` is that of the last renewal, if it failed.
    pub(super) fn stopping(&self, remaining: Duration, error: Option<&Failure>) {
        self.progress().lost = true;
        let mut fields = cause(error);
        fields["remaining_ms"] = millis(remaining).into();
        self.warning("stopping", fields, || {
            let why = error.map_or_else(String::new, |error| format!(" ({})", error.text));
            format!(
                "the lease of {} was not renewed{why} and ends in {}: stopping the command",
                self.any_lock,
                humanize(remaining)
            )
        });
    }

    pub(super) fn timed_out(&self, limit: Duration) {
        self.warning("timed_out", json!({ "at_most_ms": millis(limit) }), || {
            format!("the command has not finished within --at-most {}: stopping it", typed(limit))
        });
    }

    pub(super) fn lost(&self, reason: LossReason) {
        self.progress().lost = true;
        let (word, text) = describe(reason);
        let fields = json!({ "reason": word, "kind": ErrorKind::LeaseLost.as_str() });
        self.warning("lost", fields, || format!("the lease of {} was lost: {text}", self.any_lock));
    }

    /// Reports a failed release that will be retried for the time `left`.
    pub(super) fn releasing(&self, left: Duration, error: &Failure) {
        let mut fields = cause(Some(error));
        fields["remaining_ms"] = millis(left).into();
        self.warning("releasing", fields, || {
            format!(
                "the release of {} failed: {}; retrying for up to {}",
                self.any_lock,
                error.text,
                humanize(left)
            )
        });
    }

    /// Reports a confirmed release. `late` means that a failure of it has been reported.
    pub(super) fn released(&self, late: bool) {
        let fields = json!({ "confirmed": true });
        if late {
            self.warning("released", fields, || "the store has confirmed the release".to_owned());
        } else {
            self.event("released", fields);
        }
    }

    /// `ttl` is `None` for a lock that lasts as long as its session.
    pub(super) fn not_released(&self, ttl: Option<Duration>) {
        if self.progress().lost {
            return self.event("released", json!({ "confirmed": false }));
        }
        let until = ttl.map_or_else(
            || "until the store notices that the connection has closed".to_owned(),
            |ttl| format!("for up to {}, until it expires", humanize(ttl)),
        );
        let text = format!(
            "the store did not confirm the release of {}: either it stays locked {until}, or it had \
             been taken away while the command ran",
            self.any_lock
        );
        self.warning("released", json!({ "confirmed": false, "text": text }), || text.clone());
    }

    /// Reports a failed wait whose last request could not be undone.
    pub(super) fn may_stay_taken(&self, ttl: Duration) {
        self.hazard(&format!(
            "warning: {} may stay taken for up to {}, because a request for it could not be undone: \
             check with `tenure status`",
            self.any_lock,
            humanize(ttl)
        ));
    }

    /// Reports a release that found the lease gone, unless a loss has been reported already.
    pub(super) fn released_gone(&self) {
        if self.progress().lost {
            return self.not_released(None);
        }
        let text = format!(
            "the lease of {} was lost while the command ran: the store no longer had it at the \
             release, so another holder may have run at the same time",
            self.any_lock
        );
        let fields = json!({ "confirmed": false, "found_gone": true, "text": text });
        self.warning("released", fields, || text.clone());
    }

    /// Reports a token that is not above an earlier one. `file` keeps the highest token from run to
    /// run.
    pub(super) fn token_went_back(&self, lock: &OsStr, tokens: TokenWentBack, file: Option<&Path>) {
        let fields = json!({
            "lock": lock.to_string_lossy(),
            "seen": tokens.seen.get(),
            "got": tokens.got.get(),
            "file": file.map(Path::to_string_lossy),
        });
        self.warning("token_went_back", fields, || {
            let remedy = file.map_or_else(String::new, |file| {
                format!("; if it was replaced on purpose, remove {}", file.display())
            });
            format!("warning: {}: {tokens}{remedy}", quoted(lock))
        });
    }

    /// Reports that the command has exited and left processes behind.
    pub(super) fn leftovers(&self, leftovers: Leftovers) {
        let stopping = leftovers == Leftovers::Stop;
        self.warning("still_running", json!({ "stopping": stopping }), || {
            let next = if stopping {
                "is being stopped"
            } else {
                "keeps the lock (--close would release it now)"
            };
            format!("the command has ended; something that it started still runs, and {next}")
        });
    }

    /// Reports the failure as an event and returns its exit code, or else passes it on.
    pub(super) fn failed(&self, failure: Failure) -> Result<u8, Failure> {
        if !self.json {
            return Err(failure);
        }
        self.event("failed", cause(Some(&failure)));
        Ok(failure.code)
    }

    /// Reports something even with `--quiet`.
    fn warning(&self, event: &str, fields: Value, text: impl FnOnce() -> String) {
        if self.json { self.event(event, fields) } else { say(&text()) }
    }

    fn notice(&self, event: &str, fields: Value, text: impl FnOnce() -> String) {
        if self.json || !self.quiet {
            self.warning(event, fields, text);
        }
    }

    fn event(&self, event: &str, fields: Value) {
        if self.json {
            write_error(&json_line(&self.object(event, fields)));
        }
    }

    /// Adds the fields that every event has.
    fn object(&self, event: &str, mut fields: Value) -> Value {
        let (waited, held) = self.times();
        fields["event"] = event.into();
        fields["name"] = self.name.to_string_lossy().into();
        fields["time"] = timestamp::in_millis(timestamp::now()).into();
        fields["store"] = self.progress().store.as_deref().into();
        fields["host"] = store::host_name().into();
        fields["pid"] = process::id().into();
        fields["waited_ms"] = millis(waited).into();
        fields["held_ms"] = held.map(millis).into();
        fields
    }

    /// Returns the time waited, and the time held if there has been a grant.
    fn times(&self) -> (Duration, Option<Duration>) {
        let Progress { waiting_since, granted_at, .. } = *self.progress();
        let waited = granted_at.unwrap_or_else(now).saturating_since(waiting_since);
        (waited, granted_at.map(|granted_at| now().saturating_since(granted_at)))
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns `waiting for NAME: held by …`.
pub(super) fn waiting_line(lock: &OsStr, holders: &Holders) -> String {
    let lock = quoted(lock);
    if let Some(writer) = holders.writer() {
        format!("waiting for {lock}: {}; a writer is waiting{writer}", holders.summary())
    } else if holders.is_empty() {
        format!("waiting for {lock}")
    } else {
        format!("waiting for {lock}: {}", holders.summary())
    }
}

fn holder_fields(lock: &OsStr, holders: &Holders) -> Value {
    let mut fields = holders.event_fields();
    fields["lock"] = lock.to_string_lossy().into();
    fields
}

fn cause(error: Option<&Failure>) -> Value {
    json!({
        "text": error.map(|error| &error.text),
        "kind": error.map(|error| error.kind.as_str()),
        "server_code": error.and_then(|error| error.server_code.as_ref()),
    })
}

/// Returns the word for JSON, and the text for people.
const fn describe(reason: LossReason) -> (&'static str, &'static str) {
    match reason {
        LossReason::Expired => ("expired", "its TTL passed without a renewal"),
        LossReason::Gone => ("gone", "the store no longer has it"),
        LossReason::SessionLost => ("session_lost", "the session with the store ended"),
        LossReason::SessionUnknown => {
            ("session_unknown", "the session with the store may have ended")
        }
        LossReason::ClockWentBack => ("clock_went_back", "this machine's clock went backwards"),
        LossReason::TimeLimit | LossReason::Forked | LossReason::Closed | _ => {
            ("other", "the reason is unknown")
        }
    }
}

fn now() -> Instant {
    SystemClock::default().now()
}
