//! The leases that the `with` statements of each frame hold.

use std::{
    collections::BTreeMap,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use pyo3::prelude::*;
use tenure_support::locked;

use crate::{
    frames::{Frame, Place},
    lease::Lease,
};

/// By the frame and the number of the [`Note`]. It is locked only with the GIL, and while no Python
/// code can run, so a fork never leaves it locked.
static HELD: Mutex<BTreeMap<(Place, u64), Held>> = Mutex::new(BTreeMap::new());

static NEXT_NUMBER: AtomicU64 = AtomicU64::new(0);

/// What a lock has asked for, and the lease that it was granted.
type Held = (Py<PyAny>, Py<Lease>);

/// The record that a `with` statement holds a lease. Dropping it removes the record.
pub(crate) struct Note {
    number: u64,
    places: Vec<Place>,
}

/// Returns the leases of the `with` statements in `frame` and its callers, as far as `last`.
#[pyfunction]
pub(crate) fn enclosing_leases<'py>(
    py: Python<'py>,
    frame: Option<Frame<'py>>,
    last: Option<Frame<'py>>,
) -> PyResult<Vec<Held>> {
    let mut found = Vec::new();
    if locked(&HELD).is_empty() {
        return Ok(found);
    }

    let mut next = frame;
    while let Some(frame) = next {
        let place = frame.place()?;
        for (_, (wanted, lease)) in locked(&HELD).range((place, 0)..=(place, u64::MAX)) {
            found.push((wanted.clone_ref(py), lease.clone_ref(py)));
        }

        let is_last = last.as_ref().is_some_and(|last| frame.is(last));
        next = if is_last { None } else { frame.caller()? };
    }
    Ok(found)
}

impl Note {
    /// Records `lease` for the frames that cannot go on without ending the `with` that `frame` is
    /// entering: `frame` and, if it is a `contextmanager`, that of the statement that uses it.
    pub(crate) fn new(
        frame: Frame<'_>,
        wanted: &Bound<'_, PyAny>,
        lease: &Py<Lease>,
    ) -> PyResult<Self> {
        let mut places = Vec::new();
        let mut next = Some(frame);
        while let Some(frame) = next {
            places.push(frame.place()?);
            next = frame.entering_statement()?;
        }

        let number = NEXT_NUMBER.fetch_add(1, Ordering::Relaxed);
        for &place in &places {
            let held = (wanted.clone().unbind(), lease.clone_ref(wanted.py()));
            locked(&HELD).insert((place, number), held);
        }
        Ok(Self { number, places })
    }
}

impl Drop for Note {
    fn drop(&mut self) {
        for &place in &self.places {
            // Freeing an object can run Python code, so the mutex is unlocked first.
            let held = locked(&HELD).remove(&(place, self.number));
            drop(held);
        }
    }
}
