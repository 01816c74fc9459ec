#![doc = include_str!("../README.md")]
#![cfg(any(unix, windows))]
#![allow(non_camel_case_types, reason = "types have the same names as in C")]
#![allow(clippy::exhaustive_enums, clippy::exhaustive_structs, reason = "C types are exhaustive")]
#![expect(clippy::missing_safety_doc, reason = "the header states the rules for all pointers")]

mod attempt;
mod boundary;
mod callbacks;
mod causes;
mod dispatcher;
mod ending;
mod error;
mod handles;
mod lease_state;
mod thread;
mod trigger;

// The header declares the items in the order of these modules. Blank lines keep rustfmt from
// sorting them.
mod version;

mod status;

mod store;

mod guarantees;

mod canceller;

mod options;

mod acquire;

mod lease;

mod loss;

mod fence;

mod stepper;

mod transaction_lock;

mod election;

mod period;

mod ticket;

mod completion;

mod admin;

mod report;

mod log;

pub use acquire::*;
pub use admin::*;
pub use attempt::*;
pub use boundary::TENURE_CLIENT_FOREVER;
pub use canceller::*;
pub use completion::*;
pub use election::*;
pub use error::{tenure_client_error_code, tenure_client_error_message};
pub use fence::*;
pub use guarantees::*;
pub use lease::*;
pub use log::*;
pub use loss::*;
pub use options::*;
pub use period::*;
pub use report::*;
pub use status::*;
pub use stepper::*;
pub use store::*;
pub use ticket::*;
pub use transaction_lock::*;
pub use version::*;
