//! The one thread on which a process opens a database file.
//!
//! SQLite shares descriptors between the connections to one file, so those must all use one
//! descriptor table. Each file has its own thread, so that a busy one delays no other.

use std::{
    collections::HashMap,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::{Arc, Mutex, Weak, mpsc},
    thread,
};

use tenure_support::{BlockedSignals, locked, per_process::PerProcess};

use super::{
    descriptors::{self, Table},
    file_id::FileId,
};
use crate::error::RequestError;

type Job = Box<dyn FnOnce(Table) + Send>;
type Threads = HashMap<Option<FileId>, Weak<FileThread>>;

static THREADS: PerProcess<Mutex<Threads>> = PerProcess::new();

/// A thread that ends when this is dropped.
///
/// Its channels are those of the standard library. Tokio's would wake a runtime by writing to a
/// descriptor number, which here may be the database.
#[derive(Debug)]
pub(super) struct FileThread {
    jobs: mpsc::Sender<Job>,
}

impl FileThread {
    /// Returns the thread of `file`, or with `None` the one that creates files. It starts the thread
    /// if this process has none.
    pub(super) fn of(file: Option<FileId>) -> Result<Arc<Self>, RequestError> {
        let mut threads = locked(THREADS.get());
        if let Some(thread) = threads.get(&file).and_then(Weak::upgrade) {
            return Ok(thread);
        }

        let thread = Arc::new(Self::start()?);
        threads.retain(|_, thread| thread.strong_count() > 0);
        threads.insert(file, Arc::downgrade(&thread));
        Ok(thread)
    }

    /// Runs `work` after the earlier jobs, and waits for its result.
    pub(super) fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(Table) -> T + Send + 'static,
    ) -> T {
        let (sender, receiver) = mpsc::channel();
        let job = move |table| drop(sender.send(catch_unwind(AssertUnwindSafe(|| work(table)))));
        drop(self.jobs.send(Box::new(job)));

        let outcome = receiver.recv().expect("the thread runs every job until it is dropped");
        outcome.unwrap_or_else(|panic| resume_unwind(panic))
    }

    fn start() -> Result<Self, RequestError> {
        let (jobs, queue) = mpsc::channel::<Job>();
        let serve = move || {
            let table = descriptors::leave_shared_table();
            for job in queue {
                job(table);
            }
        };

        // A signal handler of the application would find none of its descriptors on this thread.
        let _inherited = BlockedSignals::block();
        let builder = thread::Builder::new().name("tenure-sqlite".into());
        builder.spawn(serve).map_err(RequestError::NoThread)?;
        Ok(Self { jobs })
    }
}
