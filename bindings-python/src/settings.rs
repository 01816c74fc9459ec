//! The options of a lock.

use std::time::Duration;

use pyo3::prelude::*;
use tenure::{Client, Drift, LockBuilder};

use crate::{
    convert::{duration, system_time},
    error::Result,
};

type Setter = fn(LockBuilder, Duration) -> LockBuilder;

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Settings {
    // Each builder method, and its argument in seconds if the user gave one.
    durations: [(Setter, Option<f64>); 4],
    drift_ppm: Option<u32>,
    // Whether the store records who holds the lock: at once, never, or by default after a renewal.
    identify: Option<bool>,
    label: Option<String>,
}

#[pymethods]
impl Settings {
    #[new]
    #[pyo3(signature = (
        *, ttl=None, grace=None, at_most=None, attempt_timeout=None, drift_ppm=None, identify=None,
        label=None,
    ))]
    fn new(
        ttl: Option<f64>,
        grace: Option<f64>,
        at_most: Option<f64>,
        attempt_timeout: Option<f64>,
        drift_ppm: Option<u32>,
        identify: Option<bool>,
        label: Option<String>,
    ) -> Self {
        let durations: [(Setter, _); 4] = [
            (LockBuilder::ttl, ttl),
            (LockBuilder::grace, grace),
            (LockBuilder::at_most, at_most),
            (LockBuilder::attempt_timeout, attempt_timeout),
        ];
        let identify = identify.or_else(|| label.is_some().then_some(true));
        Self { durations, drift_ppm, identify, label }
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
        if let Some(ppm) = self.drift_ppm {
            builder = builder.drift(Drift::from_ppm(ppm));
        }
        builder = match self.identify {
            Some(true) => builder.identify(self.label.as_deref()),
            Some(false) => builder.anonymous(),
            None => builder,
        };
        Ok(builder.build()?)
    }
}

/// Its times are Unix seconds, whose range Python has checked.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Period {
    pub(crate) period: tenure::Period,
    /// Whether only a successful run is recorded.
    pub(crate) retry: bool,
}

#[pymethods]
impl Period {
    #[staticmethod]
    fn every(length: f64, offset: f64, due: Option<f64>, retry: bool) -> Self {
        Self::new(tenure::Period::of(duration(length)).offset(duration(offset)), due, retry)
    }

    #[staticmethod]
    fn at_least(interval: f64, due: Option<f64>) -> Self {
        Self::new(tenure::Period::at_least(duration(interval)), due, false)
    }

    #[staticmethod]
    fn between(start: f64, end: f64, due: Option<f64>, retry: bool) -> Self {
        Self::new(tenure::Period::between(system_time(start), system_time(end)), due, retry)
    }
}

impl Period {
    fn new(period: tenure::Period, due: Option<f64>, retry: bool) -> Self {
        let period = due.map_or(period, |due| period.due(system_time(due)));
        Self { period: if retry { period } else { period.no_retry() }, retry }
    }
}
