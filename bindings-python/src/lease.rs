//! A granted lease of any kind.

use std::{
    convert::Infallible,
    mem,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use pyo3::{prelude::*, types::PyString};
use tenure::{
    Due, ErrorKind, Leadership, Lost, MultiGuard, ReadToken, Released, Token, Watch,
    admin::JobState,
};
use tenure_support::locked;

use crate::{
    convert::{unix_seconds, variant_name},
    error::{Error, Result},
    operation::Operation,
};

/// The reason for a loss, and its message.
type Loss = (String, String);

pub(crate) enum Grant {
    /// One or more locks, and the period that a success completes.
    Locks(MultiGuard, Option<Box<Due>>),
    Leader(Leadership),
}

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Lease {
    /// `None` after the release. Only a fence check in progress has another reference.
    grant: Mutex<Option<Arc<Grant>>>,
    watch: Watch,
    /// Whether the application has received the lease. Until then, dropping it releases it.
    kept: AtomicBool,
    /// The name and the token of each lock, sorted by name.
    #[pyo3(get)]
    tokens: Vec<(Vec<u8>, u64)>,
    #[pyo3(get)]
    slot: u32,
    #[pyo3(get)]
    read_token: Option<u64>,
    #[pyo3(get)]
    ttl: f64,
    #[pyo3(get)]
    attempt_timeout: f64,
    /// The start and the end of the period, in Unix seconds.
    #[pyo3(get)]
    period: Option<(f64, f64)>,
}

impl Lease {
    pub(crate) fn new(grant: Grant, ttl: f64, attempt_timeout: f64) -> Self {
        // `first` is the first member's holding, which has the slot and the read token, if any.
        let (watch, mut tokens, first) = match &grant {
            Grant::Locks(guard, _) => {
                let tokens = guard.holdings().iter().filter_map(|holding| {
                    let token = holding.token().or_else(|| Some(holding.read_token()?.to_grant()));
                    Some((holding.name().as_bytes().to_vec(), token.map(Token::get)?))
                });
                (guard.watch(), tokens.collect(), guard.holdings().first())
            }
            Grant::Leader(leader) => {
                let token = (leader.name().as_bytes().to_vec(), leader.token().get());
                (leader.watch(), vec![token], None)
            }
        };
        tokens.sort();
        let due = if let Grant::Locks(_, due) = &grant { due.as_deref() } else { None };
        Self {
            period: due.map(|due| (unix_seconds(due.start()), unix_seconds(due.end()))),
            slot: first.and_then(|holding| holding.slot()).unwrap_or_default(),
            read_token: first.and_then(|holding| holding.read_token()).map(ReadToken::get),
            grant: Mutex::new(Some(Arc::new(grant))),
            kept: AtomicBool::new(false),
            watch,
            tokens,
            ttl,
            attempt_timeout,
        }
    }

    fn grant(&self) -> Result<Arc<Grant>> {
        let released = || Error::new(ErrorKind::LeaseLost, "the lease has been released");
        locked(&self.grant).clone().ok_or_else(released)
    }
}

#[pymethods]
impl Lease {
    /// Returns the loss of a lease that has reached its `at_most`.
    #[staticmethod]
    fn time_limit_loss() -> Loss {
        describe(tenure::LossReason::TimeLimit.into())
    }

    fn loss(&self) -> Option<Loss> {
        self.watch.check().err().map(describe)
    }

    /// Asks the stores, and completes with the index and the loss of one of `leases`, or `None`.
    #[staticmethod]
    fn find_loss(leases: Vec<PyRef<'_, Self>>) -> Operation {
        let found = tenure::find_loss(leases.iter().map(|lease| lease.watch.clone()).collect());
        Operation::new(async { Ok(found.await.map(|(index, lost)| (index, describe(lost)))) })
    }

    /// Whether the lease was released or detached.
    #[getter]
    fn released(&self) -> bool {
        locked(&self.grant).is_none() || (!self.watch.is_held() && self.watch.check().is_ok())
    }

    fn should_stop(&self) -> bool {
        self.watch.should_stop()
    }

    /// Reports that the job has returned, and returns whether it was told to stop.
    fn end_job(&self) -> bool {
        self.watch.end_job()
    }

    /// Reports that the job has returned, or else was interrupted, for the record of its attempt.
    fn note_job_ending(&self, has_returned: bool) {
        let ending = if has_returned { JobState::Succeeded } else { JobState::Stopped };
        self.watch.note_job_ending(ending);
    }

    fn remaining(&self) -> Option<f64> {
        self.watch.remaining().map(|remaining| remaining.as_secs_f64())
    }

    /// Completes at the loss, or with `None` at the release.
    fn lost(&self) -> Operation {
        let watch = self.watch.clone();
        Operation::new(async move { Ok(watch.lost().await.map(|reason| describe(reason.into()))) })
    }

    /// Completes with the seconds left when the work should stop, or with `None` at the release.
    fn stopping(&self) -> Operation {
        let watch = self.watch.clone();
        Operation::new(async move {
            Ok(watch.stopping().await.map(|stopping| stopping.remaining.as_secs_f64()))
        })
    }

    // Installs the lease's token at its fence, or without `install` only checks it there.
    fn fence(&self, install: bool) -> Result<Operation> {
        let grant = self.grant()?;
        Ok(Operation::new(async move {
            match (&*grant, install) {
                (Grant::Locks(guard, _), true) => guard.install_fence().await?,
                (Grant::Locks(guard, _), false) => guard.check_fence().await?,
                (Grant::Leader(leader), true) => leader.install_fence().await?,
                (Grant::Leader(leader), false) => leader.check_fence().await?,
            }
            Ok(None::<()>)
        }))
    }

    /// Like `release`, after recording the success of the period. The result is `None` only if the
    /// lease has no period or has been released.
    fn finish(&self) -> Option<Operation> {
        let mut held = locked(&self.grant);
        let Grant::Locks(_, Some(due)) = &**held.as_ref()? else { return None };
        let due = Due::clone(due);
        Some(match Arc::try_unwrap(held.take()?) {
            Ok(Grant::Locks(guard, _)) => {
                let both = due.finish_and_release(guard);
                Operation::new(async move { Ok(confirmation(both.await?)) })
            }
            // A fence check still has the grant. Whichever ends last releases it.
            shared => Operation::new(async move {
                let recorded = due.finish().await;
                drop(shared);
                Ok(recorded.map(|()| (false, None::<Loss>))?)
            }),
        })
    }

    /// Completes with the ticket's text.
    fn detach(&self) -> Result<Operation> {
        let Grant::Locks(guard, _) = &*self.grant()? else {
            let text = "a leadership cannot be detached: tickets are for plain exclusive locks";
            return Err(Error::new(ErrorKind::Unsupported, text));
        };
        let detaching = guard.detach_provisionally();
        Ok(Operation::new(async move { Ok(Unclaimed(detaching.await?)) }))
    }

    fn proclaim(&self, value: &[u8]) -> Result<()> {
        if let Grant::Leader(leader) = &*self.grant()? {
            leader.proclaim(value);
        }
        Ok(())
    }

    fn keep(&self) {
        self.kept.store(true, Ordering::Relaxed);
    }

    /// Begins the release, which goes on whether or not the result is awaited.
    pub(crate) fn release(&self) -> Option<Operation> {
        let grant = locked(&self.grant).take()?;
        // If a fence check still has the grant, the end of that check releases it.
        Some(match Arc::into_inner(grant)? {
            Grant::Locks(guard, _) => releasing(guard.release()),
            Grant::Leader(leader) => releasing(leader.resign()),
        })
    }
}

impl Drop for Lease {
    /// The protected work may still run: in a daemon thread while the interpreter clears its
    /// objects, or after an `acquire()` whose result was discarded.
    fn drop(&mut self) {
        if *self.kept.get_mut() && self.watch.is_held() {
            mem::forget(locked(&self.grant).take());
        }
    }
}

/// The result of a detach. It releases the lease unless it becomes the ticket's text in Python.
struct Unclaimed(Box<dyn FnOnce() -> tenure::Ticket + Send>);

impl<'py> IntoPyObject<'py> for Unclaimed {
    type Target = PyString;
    type Output = Bound<'py, PyString>;
    type Error = Infallible;

    fn into_pyobject(self, py: Python<'py>) -> std::result::Result<Self::Output, Infallible> {
        Ok(PyString::new(py, self.0().expose()))
    }
}

fn releasing(release: impl Future<Output = Released> + Send + 'static) -> Operation {
    Operation::new(async move { Ok(confirmation(release.await)) })
}

/// Returns whether the store confirmed the release, and the loss that it revealed.
fn confirmation(released: Released) -> (bool, Option<Loss>) {
    (released.confirmed, released.found_gone.then(|| describe(tenure::LossReason::Gone.into())))
}

fn describe(lost: Lost) -> Loss {
    (variant_name(lost.reason), lost.to_string())
}
