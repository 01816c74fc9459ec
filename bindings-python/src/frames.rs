//! What the call stack says about a `with` statement.
//!
//! This only reads attributes of frames and code objects, so it calls no Python code.

use std::sync::OnceLock;

use pyo3::{
    prelude::*,
    types::{PyBytes, PyString},
};

/// The instructions that begin a `with` statement, in any version of Python.
const WITH: [&str; 4] = ["SETUP_WITH", "BEFORE_WITH", "BEFORE_ASYNC_WITH", "LOAD_SPECIAL"];

/// How many more instructions `async with` takes to await its entry.
pub(crate) const AWAIT_OF_ENTRY: usize = 3;

/// An instruction has an opcode and an argument.
const INSTRUCTION_BYTES: usize = 2;

/// It is set at the import. A value that is made on first use could be half made at a fork.
static INTERPRETER: OnceLock<Interpreter> = OnceLock::new();

/// The IDs of a frame and its code, which identify the frame while it exists. A reference would keep
/// its generator alive before Python 3.11.
pub(crate) type Place = (usize, usize);

/// A frame of Python's call stack.
#[derive(FromPyObject)]
pub(crate) struct Frame<'py>(Bound<'py, PyAny>);

/// The opcodes of this interpreter, and the names of the attributes that are read.
struct Interpreter {
    with: Vec<u8>,
    extended_arg: u8,
    f_back: Py<PyString>,
    f_code: Py<PyString>,
    f_globals: Py<PyString>,
    f_lasti: Py<PyString>,
    co_code: Py<PyString>,
    co_flags: Py<PyString>,
    co_name: Py<PyString>,
    contextlib_globals: Py<PyAny>,
    /// The flags of the code of generators and coroutines.
    resumable: u32,
}

/// Prepares this module. Call it at the import.
pub(crate) fn init(py: Python<'_>) -> PyResult<()> {
    let opcodes = py.import("opcode")?.getattr("opmap")?;
    let opcode = |name: &str| opcodes.get_item(name)?.extract::<u8>();
    let inspect = py.import("inspect")?;
    let flag = |name: &str| inspect.getattr(name)?.extract::<u32>();
    let name = |text: &str| PyString::intern(py, text).unbind();

    let interpreter = Interpreter {
        with: WITH.into_iter().filter_map(|name| opcode(name).ok()).collect(),
        extended_arg: opcode("EXTENDED_ARG")?,
        f_back: name("f_back"),
        f_code: name("f_code"),
        f_globals: name("f_globals"),
        f_lasti: name("f_lasti"),
        co_code: name("co_code"),
        co_flags: name("co_flags"),
        co_name: name("co_name"),
        contextlib_globals: py.import("contextlib")?.dict().into_any().unbind(),
        resumable: flag("CO_GENERATOR")? | flag("CO_COROUTINE")? | flag("CO_ASYNC_GENERATOR")?,
    };
    INTERPRETER.get_or_init(|| interpreter);
    Ok(())
}

#[pyfunction]
pub(crate) fn place_of(frame: Frame<'_>) -> PyResult<Place> {
    frame.place()
}

#[pyfunction]
pub(crate) fn is_resumable(frame: Frame<'_>) -> PyResult<bool> {
    frame.is_resumable()
}

#[pyfunction]
pub(crate) fn begins_with_statement(frame: Frame<'_>) -> PyResult<bool> {
    frame.begins_with_statement(0)
}

/// Returns whether `frame` awaits the result of an instruction with this opcode.
#[pyfunction]
pub(crate) fn awaits_instruction(frame: Frame<'_>, opcode: u8) -> PyResult<bool> {
    frame.has_instruction(&[opcode], AWAIT_OF_ENTRY)
}

impl<'py> Frame<'py> {
    pub(crate) fn place(&self) -> PyResult<Place> {
        Ok((self.0.as_ptr().addr(), self.code()?.as_ptr().addr()))
    }

    pub(crate) fn is(&self, other: &Self) -> bool {
        self.0.is(&other.0)
    }

    pub(crate) fn caller(&self) -> PyResult<Option<Self>> {
        self.0.getattr(&interpreter().f_back)?.extract()
    }

    /// Returns the position of the current instruction in the code, in bytes.
    pub(crate) fn position(&self) -> PyResult<usize> {
        self.0.getattr(&interpreter().f_lasti)?.extract()
    }

    /// Returns whether the frame can go on in another thread or task.
    pub(crate) fn is_resumable(&self) -> PyResult<bool> {
        let flags: u32 = self.code()?.getattr(&interpreter().co_flags)?.extract()?;
        Ok(flags & interpreter().resumable != 0)
    }

    /// Returns whether the current instruction, or one of `back` before it, begins a `with`.
    pub(crate) fn begins_with_statement(&self, back: usize) -> PyResult<bool> {
        self.has_instruction(&interpreter().with, back)
    }

    /// If this frame is a `contextmanager` that a `with` statement is entering, returns the frame of
    /// that statement.
    pub(crate) fn entering_statement(&self) -> PyResult<Option<Self>> {
        let Some(entry) = self.caller()? else { return Ok(None) };
        if !entry.is_entry_of_contextlib()? {
            return Ok(None);
        }

        let Some(statement) = entry.caller()? else { return Ok(None) };
        Ok(statement.begins_with_statement(AWAIT_OF_ENTRY)?.then_some(statement))
    }

    fn is_entry_of_contextlib(&self) -> PyResult<bool> {
        let Interpreter { f_globals, co_name, contextlib_globals, .. } = interpreter();
        if !self.0.getattr(f_globals)?.is(contextlib_globals) {
            return Ok(false);
        }

        let name: String = self.code()?.getattr(co_name)?.extract()?;
        Ok(matches!(name.as_str(), "__enter__" | "__aenter__" | "enter_async_context"))
    }

    /// Returns whether the current instruction, or one of `back` before it, has one of `opcodes`.
    fn has_instruction(&self, opcodes: &[u8], back: usize) -> PyResult<bool> {
        let code = self.code()?.getattr(&interpreter().co_code)?;
        let code = code.cast::<PyBytes>()?.as_bytes();

        let mut current = self.position()?;
        while code.get(current) == Some(&interpreter().extended_arg) {
            current += INSTRUCTION_BYTES;
        }

        let first = current.saturating_sub(back * INSTRUCTION_BYTES);
        let instructions = code.get(first..=current).unwrap_or_default();
        Ok(instructions.iter().step_by(INSTRUCTION_BYTES).any(|opcode| opcodes.contains(opcode)))
    }

    fn code(&self) -> PyResult<Bound<'py, PyAny>> {
        self.0.getattr(&interpreter().f_code)
    }
}

#[expect(clippy::expect_used, reason = "no function can be called before the module's import")]
fn interpreter() -> &'static Interpreter {
    INTERPRETER.get().expect("the module has been imported")
}
