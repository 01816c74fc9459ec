//! The options of `tenure run`, and what `status` and `list` show of them, on the file store.

#![expect(clippy::unwrap_used, reason = "these are tests")]

mod default_store;
mod holders;
mod nesting;
mod period_record;
mod periods;
mod schedulers;
mod sharing;
mod stopping;
mod typed;
