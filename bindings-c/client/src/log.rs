//! Passes the library's log records to the program's logger, on a separate thread.

use std::{
    ffi::{c_char, c_void},
    mem,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicPtr, AtomicU32, AtomicUsize, Ordering::Relaxed},
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread::{JoinHandle, current},
};

use tenure_support::{
    events::{self, Record},
    locked,
};
use tracing::Level;

use self::tenure_client_log_level::{
    TENURE_CLIENT_LOG_DEBUG, TENURE_CLIENT_LOG_ERROR, TENURE_CLIENT_LOG_INFO,
    TENURE_CLIENT_LOG_WARNING,
};
use crate::{
    boundary::call,
    error::{Error, Result, c_string},
    handles::{self, Object},
    status::tenure_client_status,
    thread,
};

/// The most records that wait for the logger. Further ones are only counted.
const CAPACITY: usize = 10_000;

/// The most detailed level that is wanted, or 0.
static WANTED: AtomicU32 = AtomicU32::new(0);

/// The level of a log record. Higher is more detailed.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub enum tenure_client_log_level {
    /// An error.
    TENURE_CLIENT_LOG_ERROR = 1,
    /// Something that an operator should know of, such as a failed renewal.
    TENURE_CLIENT_LOG_WARNING = 2,
    /// A normal event.
    TENURE_CLIENT_LOG_INFO = 3,
    /// A detail.
    TENURE_CLIENT_LOG_DEBUG = 4,
}

/// A detail of a log record, such as the lock's name.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_log_field {
    /// The field's name.
    pub name: *const c_char,
    /// Its value.
    pub value: *const c_char,
}

/// A log record, which is valid during the call of the logger. It contains no secret.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_log_record {
    /// A tenure_client_log_level.
    pub level: u32,
    /// What happened.
    pub message: *const c_char,
    /// The details.
    pub fields: *const tenure_client_log_field,
    /// Their number.
    pub field_count: usize,
}

/// Receives the library's log records, one at a time, on a thread of its own whose signals are blocked.
/// It may block and call any function here, but must not throw or longjmp. If it falls 10,000 records
/// behind, further ones are dropped and a warning gives their number.
pub type tenure_client_logger =
    Option<unsafe extern "C" fn(data: *mut c_void, record: *const tenure_client_log_record)>;

/// Sets the process's logger for the records up to `level`, a tenure_client_log_level. NULL removes
/// it. By default there is none, as in a forked child.
///
/// This waits until the previous logger has received its records, so its `data` can then be freed. If
/// that logger is the caller, those records are dropped instead.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_set_logger(
    logger: tenure_client_logger,
    data: *mut c_void,
    level: u32,
) -> tenure_client_status {
    call(|| {
        if logger.is_some() {
            check_level(level)?;
        }
        let new = logger.map(|logger| {
            // An `AtomicPtr` can be sent to another thread.
            let data = AtomicPtr::new(data);
            // SAFETY: the header requires a logger that accepts `data` until it is replaced.
            Logger::start(move |record| unsafe { logger(data.load(Relaxed), record) })
        });
        let new = new.transpose()?;

        let slot = handles::of_process::<Slot>();
        let previous = {
            let mut slot = locked(&slot.0);
            WANTED.store(if new.is_some() { level } else { 0 }, Relaxed);
            mem::replace(&mut *slot, new)
        };
        events::forward(|level, _| number(level) <= WANTED.load(Relaxed), enqueue);
        if let Some(previous) = previous {
            previous.stop();
        }
        Ok(())
    })
}

/// Changes the level of the process's logger, if there is one, without waiting for it. Records that
/// are already queued are still delivered.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_set_log_level(level: u32) -> tenure_client_status {
    call(|| {
        check_level(level)?;
        let slot = handles::of_process::<Slot>();
        let logger = locked(&slot.0);
        if logger.is_some() {
            WANTED.store(level, Relaxed);
        }
        Ok(())
    })
}

fn check_level(level: u32) -> Result {
    if !(1..=TENURE_CLIENT_LOG_DEBUG as u32).contains(&level) {
        return Err(Error::argument("`level` must be a tenure_client_log_level"));
    }
    Ok(())
}

/// The process's current logger, if there is one.
#[derive(Default)]
struct Slot(Mutex<Option<Logger>>);

impl Object for Slot {
    const NAME: &'static str = "logger";
}

fn enqueue(record: Record) {
    if let Some(logger) = &*locked(&handles::of_process::<Slot>().0)
        && logger.queue.try_send(record).is_err()
    {
        logger.state.dropped.fetch_add(1, Relaxed);
    }
}

struct Logger {
    queue: SyncSender<Record>,
    state: Arc<State>,
    thread: JoinHandle<()>,
}

#[derive(Default)]
struct State {
    /// How many records did not fit into the queue.
    dropped: AtomicUsize,
    /// The logger has replaced itself.
    stopped: AtomicBool,
}

impl Logger {
    fn start(write: impl Fn(&tenure_client_log_record) + Send + 'static) -> Result<Self> {
        let (queue, records) = sync_channel(CAPACITY);
        let state = Arc::<State>::default();
        let shared = Arc::clone(&state);
        let thread = thread::spawn("tenure-log", move || shared.deliver(&records, write))?;
        Ok(Self { queue, state, thread })
    }

    fn stop(self) {
        drop(self.queue);
        if self.thread.thread().id() == current().id() {
            self.state.stopped.store(true, Relaxed);
        } else {
            drop(self.thread.join());
        }
    }
}

impl State {
    fn deliver(&self, records: &Receiver<Record>, write: impl Fn(&tenure_client_log_record)) {
        let write = |level, message: &str, fields: &[(&str, String)]| {
            let message = c_string(message);
            let texts: Vec<_> =
                fields.iter().map(|(name, value)| (c_string(name), c_string(value))).collect();
            let fields: Vec<_> = texts
                .iter()
                .map(|(name, value)| tenure_client_log_field {
                    name: name.as_ptr(),
                    value: value.as_ptr(),
                })
                .collect();
            if !self.stopped.load(Relaxed) {
                write(&tenure_client_log_record {
                    level: number(level),
                    message: message.as_ptr(),
                    fields: fields.as_ptr(),
                    field_count: fields.len(),
                });
            }
        };
        for record in records {
            write(record.level, &record.message, &record.fields);
            if let dropped @ 1.. = self.dropped.swap(0, Relaxed) {
                let message =
                    format!("{dropped} records were dropped, because logging was too slow");
                write(Level::WARN, &message, &[]);
            }
        }
    }
}

const fn number(level: Level) -> u32 {
    (match level {
        Level::ERROR => TENURE_CLIENT_LOG_ERROR,
        Level::WARN => TENURE_CLIENT_LOG_WARNING,
        Level::INFO => TENURE_CLIENT_LOG_INFO,
        _ => TENURE_CLIENT_LOG_DEBUG,
    }) as u32
}
