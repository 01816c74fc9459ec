//! The statements and responses that the SQL stores share.

use core::ffi::c_char;

use tenure_answer_kind::*;
use tenure_core::Reply;
use tenure_dialects::sql::{self, Answer, Cell, DialectError, ErrorCode, Step};
use tenure_value_kind::*;

use crate::{
    boundary::{OutParam, bytes},
    input::kinds,
    tenure_result::{self, *},
};

/// The maximum number of parameters of a statement.
pub const TENURE_VALUES: usize = 8;

/// A statement for a SQL store. Send it on its own, outside any transaction, and only once. Do not
/// move or copy the struct: its values point into it, or to your lock name.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_statement {
    /// The NUL-terminated SQL. It is one of a few static strings, so it can be prepared once. NULL
    /// means that there is nothing to send and no reply to wait for.
    pub text: *const c_char,
    /// The parameters, of which the first `count` are set.
    pub values: [tenure_value; TENURE_VALUES],
    pub count: usize,
    pub storage: [u8; 80],
}

/// A parameter of a statement, or a column of a result row.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_value {
    /// A tenure_value_kind.
    pub kind: u32,
    /// INTEGER.
    pub integer: i64,
    /// BYTES, TEXT.
    pub bytes: *const c_char,
    pub length: usize,
}

#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_value_kind {
    TENURE_VALUE_NULL = 1,
    /// bigint.
    TENURE_VALUE_INTEGER = 2,
    /// bytea or VARBINARY. Not NUL-terminated.
    TENURE_VALUE_BYTES = 3,
    /// text or VARCHAR. Not NUL-terminated. In a result, use it for every column that arrived as
    /// text, including numbers.
    TENURE_VALUE_TEXT = 4,
}

/// A SQL store's response to a statement.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_answer {
    /// A tenure_answer_kind.
    pub kind: u32,
    /// ROW: the columns of the first row.
    pub cells: *const tenure_value,
    pub count: usize,
    /// ERROR: the five characters of the SQLSTATE.
    pub state: [c_char; 5],
    /// ERROR: the MySQL error number.
    pub number: u32,
    /// NO_ROW: MySQL's last insert ID.
    pub last_id: u64,
}

#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_answer_kind {
    /// The statement returned at least one row.
    TENURE_ANSWER_ROW = 1,
    /// The statement returned no rows.
    TENURE_ANSWER_NO_ROW = 2,
    /// The statement failed.
    TENURE_ANSWER_ERROR = 3,
}

kinds!(tenure_value_kind {
    TENURE_VALUE_NULL,
    TENURE_VALUE_INTEGER,
    TENURE_VALUE_BYTES,
    TENURE_VALUE_TEXT,
});
kinds!(tenure_answer_kind { TENURE_ANSWER_ROW, TENURE_ANSWER_NO_ROW, TENURE_ANSWER_ERROR });

/// An empty value, for unused parameters and as the base of others.
const NULL: tenure_value =
    tenure_value { kind: 0, integer: 0, bytes: core::ptr::null(), length: 0 };

/// Writes the step's statement to `place`, or an empty one if there is nothing to send.
///
/// `c_text` returns the NUL-terminated copy of a statement's text. A parameter that is the name
/// `lock` points to the caller's memory. All other bytes are copied into the statement's storage.
pub(crate) fn write_statement(
    place: OutParam<tenure_statement>,
    step: Step<'_, Reply>,
    c_text: fn(&str) -> *const c_char,
    lock: &[u8],
) -> Result<(), tenure_result> {
    let statement = match step {
        Step::Send(statement) => Some(statement),
        Step::Done(outcome) => {
            outcome?;
            None
        }
    };
    let text = statement.as_ref().map_or(core::ptr::null(), |statement| c_text(statement.text()));

    let mut values = [NULL; TENURE_VALUES];
    let mut count = 0;
    let mut storage = [0; 80];
    let mut used = 0;
    let parameters = statement.iter().flat_map(|statement| statement.values());
    for (value, parameter) in values.iter_mut().zip(parameters) {
        count += 1;
        let (kind, bytes) = match parameter {
            sql::Value::Integer(integer) => {
                *value = tenure_value { kind: TENURE_VALUE_INTEGER as u32, integer, ..NULL };
                continue;
            }
            sql::Value::Text(text) => (TENURE_VALUE_TEXT, text.as_bytes()),
            sql::Value::Bytes(bytes) => (TENURE_VALUE_BYTES, bytes),
            _ => continue,
        };
        let kind = kind as u32;
        let length = bytes.len();
        let bytes = if !bytes.is_empty() && core::ptr::eq(bytes, lock) {
            lock.as_ptr().cast()
        } else {
            // This is a 32-byte key, a 16-byte nonce or an empty name. Even the empty name needs an
            // address, because a client library would send a NULL pointer as SQL's NULL.
            for (slot, byte) in storage.iter_mut().skip(used).zip(bytes) {
                *slot = *byte;
            }
            let bytes = place.storage(used);
            used += length;
            bytes
        };
        *value = tenure_value { kind, bytes, length, ..NULL };
    }

    debug_assert!(used <= storage.len(), "a value was cut off");
    place.put(tenure_statement { text, values, count, storage });
    Ok(())
}

impl OutParam<tenure_statement> {
    /// Returns the address that byte `offset` of the storage has in the caller's statement.
    fn storage(&self, offset: usize) -> *const c_char {
        let storage = core::mem::offset_of!(tenure_statement, storage);
        self.pointer().cast::<c_char>().wrapping_add(storage + offset)
    }
}

/// A buffer for the longest row that a dialect reads.
pub(crate) const NO_CELLS: [Cell<'static>; 4] = [Cell::Null; 4];

/// Converts the store's response from its C form. A row's columns are stored in `cells`.
///
/// # Safety
///
/// The pointers in `answer` follow the rules in tenure.h.
pub(crate) unsafe fn answer<'c>(
    answer: &tenure_answer,
    cells: &'c mut [Cell<'c>],
) -> Result<Answer<'c>, tenure_result> {
    Ok(match tenure_answer_kind::read(answer.kind)? {
        TENURE_ANSWER_NO_ROW => Answer::done(0, answer.last_id),
        TENURE_ANSWER_ERROR => {
            Answer::Error(ErrorCode::new(answer.number, &answer.state.map(|letter| letter as u8)))
        }
        TENURE_ANSWER_ROW => {
            let row = cells.get_mut(..answer.count).ok_or(TENURE_ERROR_LENGTH)?;
            for (index, cell) in row.iter_mut().enumerate() {
                // SAFETY: guaranteed by the caller.
                let value = unsafe { crate::boundary::read(answer.cells.wrapping_add(index)) }?;
                *cell = match tenure_value_kind::read(value.kind)? {
                    TENURE_VALUE_NULL => Cell::Null,
                    TENURE_VALUE_INTEGER => Cell::Integer(value.integer),
                    TENURE_VALUE_BYTES | TENURE_VALUE_TEXT => {
                        // SAFETY: guaranteed by the caller.
                        Cell::Text(unsafe { bytes(value.bytes.cast(), value.length) }?)
                    }
                };
            }
            Answer::Row(row)
        }
    })
}

/// Defines the function `$name`, which maps each of a dialect's statements to a static,
/// NUL-terminated copy. The macro must be given every index of `$texts`.
macro_rules! c_texts {
    ($name:ident = $texts:expr, $($index:literal),+) => {
        fn $name(text: &str) -> *const core::ffi::c_char {
            let copies: &[(&str, &'static [u8])] = &[$({
                const TEXT: &str = $texts[$index];
                static C_STRING: [u8; TEXT.len() + 1] = crate::sql::nul_terminated(TEXT);
                (TEXT, &C_STRING)
            }),+];
            let found = copies.iter().find(|(original, _)| *original == text);
            found.map_or(core::ptr::null(), |(_, copy)| copy.as_ptr().cast())
        }
    };
}
pub(crate) use c_texts;

/// Copies `text` into an array and appends a NUL. `N` must exceed the text's length.
pub(crate) const fn nul_terminated<const N: usize>(text: &str) -> [u8; N] {
    let mut copy = [0; N];
    copy.split_at_mut(text.len()).0.copy_from_slice(text.as_bytes());
    copy
}

impl From<DialectError> for tenure_result {
    fn from(error: DialectError) -> Self {
        match error {
            DialectError::NameTooLong => TENURE_ERROR_NAME,
            DialectError::TermOutOfRange => TENURE_ERROR_TERM,
            DialectError::Garbled => TENURE_ERROR_MALFORMED,
            DialectError::Unsupported
            | DialectError::Answered(_)
            | DialectError::Halfway(_)
            | _ => TENURE_ERROR_UNSUPPORTED,
        }
    }
}
