//! Queues Tenure's `tracing` events until Python passes them to `logging`.

use std::{
    mem, ptr,
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicPtr, Ordering},
    },
};

use pyo3::prelude::*;
use tenure_support::{events, locked};
use tokio::sync::Notify;
use tracing::Level;

use crate::operation::Operation;

/// The most events that wait for Python. Further ones are only counted.
const CAPACITY: usize = 10_000;

/// The queue of this process. A forked child replaces it without taking its mutex.
static CURRENT: AtomicPtr<Queue> = AtomicPtr::new(ptr::null_mut());
static DEBUG: AtomicBool = AtomicBool::new(false);
static REQUESTS: AtomicBool = AtomicBool::new(false);

/// A level of `logging`, the message, the other fields, and whether the event ends a request.
type Record = (u8, String, Vec<(&'static str, String)>, bool);

#[pyfunction]
pub(crate) fn log_debug_events(details: bool, requests: bool) {
    DEBUG.store(details, Ordering::Relaxed);
    REQUESTS.store(requests, Ordering::Relaxed);
}

#[pyfunction]
pub(crate) fn has_unlogged_events() -> bool {
    current().is_some_and(|queue| queue.has_unlogged.load(Ordering::Acquire))
}

/// The events of one process. Its memory is never freed.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct EventQueue(&'static Queue);

#[derive(Default)]
struct Queue {
    /// The records, and the number of those that did not fit.
    records: Mutex<(Vec<Record>, usize)>,
    added: Notify,
    /// Whether there are records here, or in Python's hands. It changes under their mutex.
    has_unlogged: AtomicBool,
}

#[pymethods]
impl EventQueue {
    #[new]
    fn new() -> Self {
        Self(Box::leak(Box::default()))
    }

    /// Makes this the queue that receives events.
    fn subscribe(&self) {
        if CURRENT.swap(ptr::from_ref(self.0).cast_mut(), Ordering::AcqRel).is_null() {
            // Nothing else in this library sets a subscriber.
            events::forward(is_wanted, enqueue);
        }
    }

    /// Waits for an event that was added since the last wait.
    fn ready(&self) -> Operation {
        let queue = self.0;
        Operation::new(async move {
            queue.added.notified().await;
            Ok(None::<()>)
        })
    }

    fn take(&self) -> Vec<Record> {
        let (mut records, dropped) = mem::take(&mut *locked(&self.0.records));
        if dropped > 0 {
            let message = format!("{dropped} events were dropped, because logging was too slow");
            records.push((python_level(Level::WARN), message, Vec::new(), false));
        }
        records
    }

    /// Reports that all records that were taken have been logged.
    fn mark_logged(&self) {
        let (records, _) = &*locked(&self.0.records);
        self.0.has_unlogged.store(!records.is_empty(), Ordering::Release);
    }
}

fn current() -> Option<&'static Queue> {
    // SAFETY: the pointer is null, or comes from a `&'static Queue`.
    unsafe { CURRENT.load(Ordering::Acquire).as_ref() }
}

fn is_wanted(level: Level, target: &str) -> bool {
    if target == events::REQUEST {
        return REQUESTS.load(Ordering::Relaxed);
    }
    level <= Level::INFO || DEBUG.load(Ordering::Relaxed)
}

fn enqueue(event: events::Record) {
    let Some(queue) = current() else { return };
    let (records, dropped) = &mut *locked(&queue.records);
    if records.len() < CAPACITY {
        let ends_request = event.target == events::REQUEST;
        records.push((python_level(event.level), event.message, event.fields, ends_request));
    } else {
        *dropped += 1;
    }
    queue.has_unlogged.store(true, Ordering::Release);
    queue.added.notify_one();
}

// Returns the number of the same level in Python's `logging`.
fn python_level(level: Level) -> u8 {
    match level {
        Level::ERROR => 40,
        Level::WARN => 30,
        Level::INFO => 20,
        _ => 10,
    }
}
