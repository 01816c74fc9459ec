//! Something that can be acquired.

use std::{sync::Arc, time::Duration};

use pyo3::prelude::*;
use tenure::MultiLock;

use crate::{
    convert::duration,
    error::{Error, Result},
    lease::{Grant, Lease},
    operation::Operation,
};

pub(crate) enum Target {
    /// A plain lock. As a `MultiLock` it would cost a task for each acquire.
    Exclusive(tenure::Lock),
    /// A reader, a writer, a semaphore, or several locks.
    Locks(MultiLock),
    /// A lock that is acquired only if its period is not done.
    Job(tenure::Lock, tenure::Period),
    /// An election, and the value that the leader publishes.
    Candidate(tenure::Election, Vec<u8>),
}

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Lock {
    target: Arc<Target>,
    /// The names, escaped for messages.
    #[pyo3(get)]
    name: String,
    #[pyo3(get)]
    ttl: f64,
    attempt_timeout: f64,
}

impl Lock {
    pub(crate) fn new(target: Target) -> Self {
        let locks = match &target {
            Target::Locks(locks) => locks.members().iter().map(|member| member.lock()).collect(),
            Target::Exclusive(lock) | Target::Job(lock, _) => vec![lock],
            Target::Candidate(election, _) => vec![election.lock()],
        };
        let names: Vec<_> = locks.iter().map(|lock| lock.name().to_string()).collect();
        let config = locks.first().map(|lock| lock.config());
        Self {
            name: names.join("', '"),
            ttl: config.map_or(0.0, |config| config.term().as_secs_f64()),
            attempt_timeout: config.map_or(0.0, |config| config.attempt_timeout().as_secs_f64()),
            target: Arc::new(target),
        }
    }
}

#[pymethods]
impl Lock {
    fn acquire(&self, timeout: Option<f64>) -> Operation {
        let timeout = timeout.map_or(Duration::MAX, duration);
        let (target, name) = (Arc::clone(&self.target), self.name.clone());
        let attempt_timeout = self.attempt_timeout;
        Operation::new(async move {
            let grant = target.acquire(timeout).await.map_err(|error| error.about(&name))?;
            Ok(Lease::new(grant, attempt_timeout))
        })
    }
}

impl Target {
    async fn acquire(&self, timeout: Duration) -> Result<Grant> {
        Ok(match self {
            Self::Exclusive(lock) if timeout.is_zero() => {
                Grant::Locks(lock.try_acquire().await?.into(), None)
            }
            Self::Exclusive(lock) => {
                Grant::Locks(lock.acquire_timeout(timeout).await?.into(), None)
            }
            Self::Locks(locks) => Grant::Locks(locks.acquire_timeout(timeout).await?, None),
            Self::Job(lock, period) => {
                let turn = lock.once_per_timeout(*period, timeout).await?;
                let (guard, due) = turn.ok_or_else(Error::already_done)?.into_parts();
                Grant::Locks(guard.into(), Some(due))
            }
            Self::Candidate(election, value) => {
                Grant::Leader(election.campaign_timeout(value, timeout).await?)
            }
        })
    }
}
