//! Types shared by the SQL dialects: statements, answers and error classes.
//!
//! A driver sends [`Statement`]s to a server and returns its [`Answer`]s.
//!
//! Statement texts are constants, so a driver can prepare each once per connection and look it up
//! by its text. Names and numbers are passed as [`Value`]s and never interpolated into SQL.
//!
//! Send each statement once, and outside a transaction unless its dialect says otherwise. Its
//! answer is the first row, the number of changed rows, or an error. Every cell is an integer, text
//! or null; a driver that receives all cells as text, as `libpq` does by default, can pass them on
//! unchanged.
//!
//! If no answer arrives, drop the conversation and report `Failure::Unknown` to the state machine.

mod admin;
mod answer;
mod conversation;
mod error;
mod error_reply;
mod key;
pub(crate) mod leader;
pub(crate) mod lease;
#[cfg(test)]
pub(crate) mod lease_checks;
pub(crate) mod prune;
pub(crate) mod read_fence;
mod short_text;
mod statement;
mod term;

pub use admin::AdminStatements;
pub(crate) use admin::HolderTexts;
pub use answer::{Answer, Cell, ErrorCode};
pub use conversation::{Conversation, Step};
pub use error::{DialectError, NAME_MAX};
pub use error_reply::ErrorReply;
pub(crate) use error_reply::{Meaning, Rule, rule};
pub use key::Key;
pub(crate) use short_text::ShortText;
pub(crate) use statement::Param;
pub use statement::{Statement, Value};
pub(crate) use term::{micros, whole_micros};

/// Generates arbitrary cells, with a bias towards edge cases.
#[cfg(test)]
pub(crate) fn any_cell() -> impl proptest::strategy::Strategy<Value = Cell<'static>> {
    use proptest::prelude::*;
    const TEXTS: [&[u8]; 6] = [b"", b"0", b"1", b"-1", b"9223372036854775808", b"\xff"];
    prop_oneof![
        Just(Cell::Null),
        (0..3_i64).prop_map(Cell::Integer),
        any::<i64>().prop_map(Cell::Integer),
        (0..TEXTS.len()).prop_map(|index| Cell::Text(TEXTS[index])),
    ]
}
