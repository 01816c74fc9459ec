//! Passes Tenure's `tracing` events to the logging of another language.

use std::fmt::Debug;

use tracing::{
    Event, Level, Metadata, Subscriber,
    field::{Field, Visit},
    span,
    subscriber::Interest,
};

/// The target of the event that ends a request.
#[doc(hidden)]
pub const REQUEST: &str = "tenure::request";

/// An event, as text.
#[derive(Debug)]
#[non_exhaustive]
pub struct Record {
    /// The event's level.
    pub level: Level,
    /// Its target, such as [`REQUEST`].
    pub target: &'static str,
    /// Its message.
    pub message: String,
    /// The names and values of its other fields.
    pub fields: Vec<(&'static str, String)>,
}

/// Passes the events whose level and target are `wanted` to `sink`, which must not block. This sets
/// the global subscriber, and does nothing if there is one.
pub fn forward(wanted: fn(Level, &str) -> bool, sink: fn(Record)) {
    drop(tracing::subscriber::set_global_default(Forward { wanted, sink }));
}

struct Forward {
    wanted: fn(Level, &str) -> bool,
    sink: fn(Record),
}

impl Subscriber for Forward {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if is_ours(metadata) { Interest::sometimes() } else { Interest::never() }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        is_ours(metadata) && (self.wanted)(*metadata.level(), metadata.target())
    }

    fn event(&self, event: &Event<'_>) {
        let level = *event.metadata().level();
        let target = event.metadata().target();
        let mut record = Record { level, target, message: String::new(), fields: Vec::new() };
        event.record(&mut Fields(&mut record));
        (self.sink)(record);
    }

    // No span is enabled.
    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }
    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}

/// The events of the stores' client libraries are left out, because they may contain credentials.
fn is_ours(metadata: &Metadata<'_>) -> bool {
    metadata.is_event() && metadata.target().starts_with("tenure")
}

struct Fields<'a>(&'a mut Record);

impl Visit for Fields<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        match field.name() {
            "message" => self.0.message = format!("{value:?}"),
            name => self.0.fields.push((name, format!("{value:?}"))),
        }
    }
}
