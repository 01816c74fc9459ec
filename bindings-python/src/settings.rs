//! The options of a lock.

use std::time::{Duration, UNIX_EPOCH};

use pyo3::prelude::*;
use tenure::{Client, ErrorKind, LockBuilder};

use crate::{
    convert::duration,
    error::{Error, Result},
};

type Setter = fn(LockBuilder, Duration) -> LockBuilder;

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Settings {
    durations: [(Setter, Option<f64>); 4],
    identify: bool,
    label: Option<String>,
}

#[pymethods]
impl Settings {
    #[new]
    fn new(
        ttl: Option<f64>,
        grace: Option<f64>,
        at_most: Option<f64>,
        attempt_timeout: Option<f64>,
        identify: bool,
        label: Option<String>,
    ) -> Self {
        let durations: [(Setter, _); 4] = [
            (LockBuilder::term, ttl),
            (LockBuilder::grace, grace),
            (LockBuilder::at_most, at_most),
            (LockBuilder::attempt_timeout, attempt_timeout),
        ];
        Self { durations, identify, label }
    }
}

impl Settings {
    pub(crate) fn build(&self, store: &Client, name: &[u8]) -> Result<tenure::Lock> {
        let mut builder = tenure::Lock::builder(store.clone(), name);
        for (set, seconds) in self.durations {
            if let Some(seconds) = seconds {
                builder = set(builder, duration(seconds));
            }
        }
        if self.identify {
            builder = builder.identify(self.label.as_deref());
        }
        Ok(builder.build()?)
    }
}

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Period(pub(crate) tenure::Period);

#[pymethods]
impl Period {
    #[new]
    fn new(
        length: f64,
        at_least: bool,
        offset: f64,
        due: Option<f64>,
        retry: bool,
    ) -> Result<Self> {
        let new = if at_least { tenure::Period::at_least } else { tenure::Period::of };
        let mut period = new(duration(length)).offset(duration(offset));
        if let Some(due) = due {
            let time = UNIX_EPOCH.checked_add(duration(due));
            let invalid = || Error::new(ErrorKind::InvalidArgument, "due must not be before 1970");
            period = period.due(time.ok_or_else(invalid)?);
        }
        Ok(Self(if retry { period } else { period.no_retry() }))
    }
}
