//! Conversions between Rust values and plain JavaScript values.
//!
//! `serde-wasm-bindgen` and `js-sys` would not fit the size budget, so this uses a few imported
//! functions (`host`) and two macros (`declare`).

pub(crate) mod convert;
pub(crate) mod declare;
pub(crate) mod host;
