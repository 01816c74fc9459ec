//! The Python class for anything that can be acquired: locks, permits and an election's leadership.

use std::{sync::Arc, time::Duration};

use pyo3::prelude::*;
use tenure::{Election, LockName, Outcome, Request};

use crate::{
    convert::duration,
    error::Error,
    lease::{Grant, Lease},
    operation::Operation,
};

pub(crate) enum Target {
    Locks(Request),
    /// An election, and the value that the leader publishes.
    Candidate(Election, Vec<u8>),
}

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Lock {
    target: Target,
    /// The names, escaped for messages.
    name: Arc<str>,
    members: Arc<[LockName]>,
    #[pyo3(get)]
    ttl: f64,
    attempt_timeout: f64,
    /// Whether it has a period that is recorded after the job, and not before.
    #[pyo3(get)]
    pub(crate) records_success: bool,
}

impl Lock {
    pub(crate) fn new(target: Target) -> Self {
        let locks = match &target {
            Target::Locks(request) => request.members().iter().map(|it| it.lock()).collect(),
            Target::Candidate(election, _) => vec![election.lock()],
        };
        let names: Vec<_> = locks.iter().map(|lock| lock.name().excerpt().to_string()).collect();
        let config = locks.first().map(|lock| lock.config());
        Self {
            // `Error::about` adds the outer quotes.
            name: names.join("', '").into(),
            members: locks.iter().map(|lock| lock.name().clone()).collect(),
            ttl: config.map_or(0.0, |config| config.ttl().as_secs_f64()),
            attempt_timeout: config.map_or(0.0, |config| config.attempt_timeout().as_secs_f64()),
            records_success: false,
            target,
        }
    }
}

#[pymethods]
impl Lock {
    fn acquire(&self, timeout: Option<f64>) -> Operation {
        let timeout = timeout.map(duration);
        let name = Arc::clone(&self.name);
        let members = Arc::clone(&self.members);
        let Self { ttl, attempt_timeout, .. } = *self;
        match &self.target {
            Target::Locks(request) => {
                let acquire = request.acquire(timeout);
                Operation::new(async move {
                    match acquire
                        .await
                        .map_err(|error| Error::of_request(error, &members).about(&name))?
                    {
                        Outcome::Granted(guard, due) => {
                            let grant = Grant::Locks(guard, due.map(Box::new));
                            Ok(Lease::new(grant, ttl, attempt_timeout))
                        }
                        Outcome::Skipped(skip) => Err(skip.into()),
                    }
                })
            }
            Target::Candidate(election, value) => {
                let election = election.clone();
                let value = value.clone();
                Operation::new(async move {
                    let won = election.campaign_timeout(&value, timeout.unwrap_or(Duration::MAX));
                    let leader = won
                        .await
                        .map_err(|error| Error::of_acquire(error, &members).about(&name))?;
                    Ok(Lease::new(Grant::Leader(leader), ttl, attempt_timeout))
                })
            }
        }
    }
}
