//! A future that Python can wait for, poll and cancel.

use std::{
    future::poll_fn,
    mem,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    pin::Pin,
    process,
    sync::Mutex,
    task::{Context, Poll, ready},
    time::Duration,
};

use pyo3::{IntoPyObjectExt as _, exceptions::PyRuntimeError, prelude::*};
use tenure::{Clock as _, SystemClock, blocking::Pending};
use tenure_support::locked;

use crate::{convert::duration, error::Result, mailbox::Mailbox};

/// How often the main thread runs Python's signal handlers while it waits.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(50);

/// A future and, once it has completed, its result. Nothing happens before the first wait or poll.
///
/// Cancelling or dropping it drops either, which releases a lease that Python has not taken.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Operation {
    state: Mutex<State>,
    /// The process that created it. A forked child must not drop its parent's futures.
    process: u32,
}

enum State {
    Running(Pin<Box<dyn Future<Output = Output> + Send>>),
    Completed(Output),
    // The result was taken, or the operation was cancelled.
    Empty,
}

/// A result, which becomes a Python object only when Python asks for it.
type Output = Box<dyn FnOnce(Python<'_>) -> PyResult<Py<PyAny>> + Send>;

impl Operation {
    pub(crate) fn new<T>(future: impl Future<Output = Result<T>> + Send + 'static) -> Self
    where
        T: for<'py> IntoPyObject<'py> + Send + 'static,
    {
        let future = async move {
            let result = future.await;
            Box::new(move |py: Python<'_>| result?.into_py_any(py)) as Output
        };
        Self { state: Mutex::new(State::Running(Box::pin(future))), process: process::id() }
    }

    // Polls the future, and keeps its result once it completes.
    fn advance(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = locked(&self.state);
        if let State::Running(future) = &mut *state {
            // A panic is passed to the caller that takes the result, so that it cannot end the
            // dispatcher thread.
            let output = match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx))) {
                Ok(polled) => ready!(polled),
                Err(panic) => Box::new(move |_: Python<'_>| resume_unwind(panic)),
            };
            *state = State::Completed(output);
        }
        Poll::Ready(())
    }

    fn take(&self) -> State {
        mem::replace(&mut locked(&self.state), State::Empty)
    }
}

#[pymethods]
impl Operation {
    /// Blocks without the GIL, and returns whether the operation completed within `timeout`.
    fn wait(&self, py: Python<'_>, timeout: Option<f64>, interruptible: bool) -> PyResult<bool> {
        let timeout = timeout.map_or(Duration::MAX, duration);
        let started = SystemClock::default().now();
        let mut left = timeout;
        loop {
            // An interruptible wait returns to Python regularly, to run its signal handlers.
            let slice = if interruptible { left.min(SIGNAL_INTERVAL) } else { left };
            let wait = || Pending::new(poll_fn(|cx| self.advance(cx))).wait_timeout(slice);
            if py.detach(wait).is_some() {
                return Ok(true);
            }
            py.check_signals()?;
            left = timeout.saturating_sub(SystemClock::default().now().saturating_since(started));
            if left.is_zero() {
                return Ok(false);
            }
        }
    }

    /// Returns whether the operation has completed. If not, `key` is posted when to poll again.
    fn poll(&self, mailbox: &Mailbox, key: u64) -> bool {
        self.advance(&mut Context::from_waker(&mailbox.waker(key))).is_ready()
    }

    /// Takes the result, or raises the error.
    fn result(&self, py: Python<'_>) -> PyResult<Py<PyAny>> {
        match self.take() {
            State::Completed(output) => output(py),
            State::Running(_) | State::Empty => {
                Err(PyRuntimeError::new_err("the operation has no result"))
            }
        }
    }

    fn cancel(&self) {
        if self.process == process::id() {
            drop(self.take());
        }
    }
}

impl Drop for Operation {
    fn drop(&mut self) {
        if self.process != process::id() {
            mem::forget(mem::replace(&mut self.state, Mutex::new(State::Empty)));
        }
    }
}
