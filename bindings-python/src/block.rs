//! One entry into a context manager, from the lookup of its `__exit__` to the end of its lease.
//!
//! A signal handler can raise between any two steps of Python code, so this calls no Python code.

use std::{
    collections::BTreeMap,
    mem, process,
    sync::{
        Mutex, OnceLock,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use pyo3::{prelude::*, types::PyList};
use tenure_support::locked;

use crate::{
    frames::{AWAIT_OF_ENTRY, Frame, Place},
    lease::Lease,
    nesting::Note,
};

/// The block of the `__exit__` that each frame has just looked up. It is locked only with the GIL,
/// and while no Python code can run, so a fork never leaves it locked.
static LOOKUPS: Mutex<BTreeMap<Place, Lookup>> = Mutex::new(BTreeMap::new());

#[pyclass(frozen, module = "tenure._native")]
#[derive(Default)]
pub(crate) struct Block {
    /// Who uses `__enter__` or `__exit__` by hand.
    #[pyo3(get)]
    caller: Option<Py<PyAny>>,
    /// The frame of a `with` statement, and whether it can go on in another thread or task.
    #[pyo3(get)]
    statement: Option<(Place, bool)>,
    lease: OnceLock<Py<Lease>>,
    nesting: Mutex<Option<Note>>,
    /// How many [`Guard`]s have not ended.
    guards: AtomicUsize,
    closed: AtomicBool,
}

/// Stands for something that will end a block, such as its `__exit__`. When the last guard of a
/// `with` statement ends or is dropped, the statement's lease is released.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Guard {
    #[pyo3(get)]
    block: Py<Block>,
    /// The frame that looked `__exit__` up.
    looked_up_in: Option<Place>,
    has_ended: AtomicBool,
    process: u32,
}

struct Lookup {
    block: Py<Block>,
    /// That of the instruction that looked `__exit__` up.
    position: usize,
}

#[pymethods]
impl Block {
    #[new]
    fn new(caller: Py<PyAny>) -> Self {
        Self { caller: Some(caller), ..Self::default() }
    }

    /// Returns the block whose `__exit__` was looked up for the `__enter__` that `frame` is calling.
    #[staticmethod]
    fn entered_by(frame: Frame<'_>) -> PyResult<Option<Py<Self>>> {
        let place = frame.place()?;
        let lookup = locked(&LOOKUPS).remove(&place);
        let Some(Lookup { block, position }) = lookup else { return Ok(None) };

        // A statement never calls an `__exit__` that was looked up by hand.
        let belongs = block.get().is_statement() || !frame.begins_with_statement(AWAIT_OF_ENTRY)?;
        Ok((belongs && position <= frame.position()?).then_some(block))
    }

    #[getter]
    const fn is_statement(&self) -> bool {
        self.statement.is_some()
    }

    /// Whether only a call by hand can end it.
    #[getter]
    fn is_loose(&self) -> bool {
        !self.is_statement() && self.guards.load(Ordering::Relaxed) == 0
    }

    #[getter]
    fn closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }

    /// Keeps `lease`, and returns it.
    fn fill<'py>(&self, lease: Bound<'py, Lease>) -> Bound<'py, Lease> {
        self.lease.get_or_init(|| lease.clone().unbind());
        lease
    }

    /// Makes `enclosing_leases` return the lease of a statement, which `frame` is entering.
    fn enclose(&self, frame: Frame<'_>, wanted: &Bound<'_, PyAny>) -> PyResult<()> {
        if let Some(lease) = self.lease.get()
            && self.is_statement()
        {
            self.set_nesting(Some(Note::new(frame, wanted, lease)?));
        }
        Ok(())
    }

    /// Leaves the lease to a transaction. The statement does not release it while `guards` exists.
    fn hand_over(this: &Bound<'_, Self>, guards: &Bound<'_, PyList>) -> PyResult<()> {
        this.get().set_nesting(None);
        if this.get().is_statement() {
            guards.append(Guard::of(this, None))?;
        }
        Ok(())
    }

    /// Begins the release, unless that has been done.
    fn close(&self) {
        self.closed.store(true, Ordering::Relaxed);
        drop(self.lease.get().and_then(|lease| lease.get().release()));
        self.set_nesting(None);
    }
}

impl Block {
    fn set_nesting(&self, note: Option<Note>) {
        let old = mem::replace(&mut *locked(&self.nesting), note);
        drop(old);
    }
}

#[pymethods]
impl Guard {
    /// Returns the guard of the `__exit__` that `frame` is looking up for `block`. While it exists,
    /// the next `__enter__` of that frame gets the block.
    #[new]
    fn new(block: &Bound<'_, Block>, frame: Frame<'_>) -> PyResult<Self> {
        let place = frame.place()?;
        let lookup = Lookup { block: block.clone().unbind(), position: frame.position()? };
        let earlier = locked(&LOOKUPS).insert(place, lookup);
        drop(earlier);
        Ok(Self::of(block, Some(place)))
    }

    /// Does the same with a new block, if `frame` is beginning a `with` statement.
    #[staticmethod]
    fn of_statement(py: Python<'_>, frame: Frame<'_>) -> PyResult<Option<Self>> {
        if !frame.begins_with_statement(0)? {
            return Ok(None);
        }

        let statement = Some((frame.place()?, frame.is_resumable()?));
        let block = Bound::new(py, Block { statement, ..Block::default() })?;
        Self::new(&block, frame).map(Some)
    }

    /// Does what dropping the guard does.
    fn end(&self) {
        if self.has_ended.swap(true, Ordering::Relaxed) {
            return;
        }
        self.forget_lookup();

        let block = self.block.get();
        let was_last = block.guards.fetch_sub(1, Ordering::Relaxed) == 1;
        if was_last && block.is_statement() {
            // A forked child must not release its parent's lease.
            if self.process == process::id() {
                block.close();
            } else {
                block.set_nesting(None);
            }
        }
    }
}

impl Guard {
    fn of(block: &Bound<'_, Block>, looked_up_in: Option<Place>) -> Self {
        block.get().guards.fetch_add(1, Ordering::Relaxed);
        let block = block.clone().unbind();
        Self { block, looked_up_in, has_ended: AtomicBool::new(false), process: process::id() }
    }

    fn forget_lookup(&self) {
        let Some(place) = self.looked_up_in else { return };
        let mut lookups = locked(&LOOKUPS);
        // The guard still refers to the block, so this frees nothing under the mutex.
        if lookups.get(&place).is_some_and(|lookup| lookup.block.is(&self.block)) {
            lookups.remove(&place);
        }
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.end();
    }
}
