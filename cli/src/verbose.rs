//! `--verbose`: prints the library's log events on standard error.

use std::{
    fmt::{self, Write as _},
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use serde_json::{Map, Value};
use tenure::{Clock as _, Instant, SystemClock};
use tracing::{
    Event, Metadata, Subscriber,
    field::Field,
    span::{Attributes, Id, Record},
};

use crate::output::{json_line, say, write_error};

/// Formats the log entries of a run with `--json`.
type Format = Box<dyn Fn(Map<String, Value>) -> Value + Send + Sync>;

/// The target of the self-check's warnings, which each command prints in its own form.
const SELF_CHECK: &str = "tenure::self_check";

/// The target of the warning of a long wait. A command that waits names the holder by itself.
const LONG_WAIT: &str = "tenure::long_wait";

static ENABLED: AtomicBool = AtomicBool::new(false);
static AS_EVENT: OnceLock<Format> = OnceLock::new();

/// Prints every event of Tenure's crates from now on.
pub(crate) fn enable() {
    ENABLED.store(true, Ordering::Relaxed);
    let _only_called_once =
        tracing::subscriber::set_global_default(Printer { started: SystemClock::default().now() });
}

pub(crate) fn is_enabled() -> bool {
    ENABLED.load(Ordering::Relaxed)
}

/// Prints the entries as JSON from now on, so that standard error has only one format.
pub(crate) fn use_json(format: impl Fn(Map<String, Value>) -> Value + Send + Sync + 'static) {
    let _only_called_once = AS_EVENT.set(Box::new(format));
}

struct Printer {
    started: Instant,
}

impl Subscriber for Printer {
    /// The stores' client libraries are left out, because they may log credentials.
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let target = metadata.target();
        metadata.is_event()
            && target.starts_with("tenure")
            && ![SELF_CHECK, LONG_WAIT].contains(&target)
    }

    fn event(&self, event: &Event<'_>) {
        let mut message = String::new();
        let mut details = String::new();
        let mut fields = Map::new();
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            let value = format!("{value:?}");
            if field.name() == "message" {
                message = value;
            } else {
                let value = value.trim_matches('"');
                let _infallible = write!(details, " {field}={value}");
                fields.insert(field.name().to_owned(), value.into());
            }
        });
        if let Some(format) = AS_EVENT.get() {
            let entry = [("text".to_owned(), message.into()), ("fields".to_owned(), fields.into())];
            write_error(&json_line(&format(entry.into_iter().collect())));
        } else {
            let elapsed = SystemClock::default().now().saturating_since(self.started).as_secs_f64();
            let colon = if details.is_empty() { "" } else { ":" };
            say(&format!("[{elapsed:.3} s] {message}{colon}{details}"));
        }
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
