#![doc = include_str!("../README.md")]
#![no_std]
#![allow(non_camel_case_types, reason = "types have the same names as in C")]
#![allow(clippy::exhaustive_enums, clippy::exhaustive_structs, reason = "C types are exhaustive")]
#![allow(missing_docs, reason = "some names are self-explanatory")]
#![expect(clippy::missing_safety_doc, reason = "include/tenure.h states the rules for all of them")]
// `--cfg tenure_lock_only` builds the C kit's object. It is not a feature, because it removes functions.
#![cfg_attr(
    tenure_lock_only,
    allow(dead_code, unused_imports, reason = "for the omitted functions")
)]

#[cfg(feature = "std")]
extern crate std;

mod boundary;
mod opaque;
#[cfg(not(tenure_lock_only))]
mod text;

// The header declares the items in the order of these modules. Blank lines keep rustfmt from
// sorting them.
mod version;

mod result;

mod config;

mod redis_lock;

#[cfg(not(tenure_lock_only))]
mod lease;

mod output;

mod input;

#[cfg(not(tenure_lock_only))]
mod quorum;

#[cfg(not(tenure_lock_only))]
mod election;

mod fence;

#[cfg(not(tenure_lock_only))]
mod fence_map;

#[cfg(not(tenure_lock_only))]
mod shared_fence;

#[cfg(not(tenure_lock_only))]
mod time_limit;

#[cfg(not(tenure_lock_only))]
mod period;

#[cfg(not(tenure_lock_only))]
mod redis;

#[cfg(not(tenure_lock_only))]
mod redis_leader;

#[cfg(not(tenure_lock_only))]
mod sql;

#[cfg(not(tenure_lock_only))]
mod postgres;

#[cfg(not(tenure_lock_only))]
mod mysql;

#[cfg(not(tenure_lock_only))]
mod http;

#[cfg(not(tenure_lock_only))]
mod etcd;

#[cfg(not(tenure_lock_only))]
mod azure_blob;

#[cfg(not(tenure_lock_only))]
mod settings;

mod panic;

#[cfg(not(tenure_lock_only))]
pub use azure_blob::*;
pub use config::*;
#[cfg(not(tenure_lock_only))]
pub use election::*;
#[cfg(not(tenure_lock_only))]
pub use etcd::*;
pub use fence::*;
#[cfg(not(tenure_lock_only))]
pub use fence_map::*;
#[cfg(not(tenure_lock_only))]
pub use http::*;
pub use input::*;
#[cfg(not(tenure_lock_only))]
pub use lease::*;
#[cfg(not(tenure_lock_only))]
pub use mysql::*;
pub use output::*;
pub use panic::*;
#[cfg(not(tenure_lock_only))]
pub use period::*;
#[cfg(not(tenure_lock_only))]
pub use postgres::*;
#[cfg(not(tenure_lock_only))]
pub use quorum::*;
#[cfg(not(tenure_lock_only))]
pub use redis::*;
#[cfg(not(tenure_lock_only))]
pub use redis_leader::*;
pub use redis_lock::*;
pub use result::*;
#[cfg(not(tenure_lock_only))]
pub use settings::*;
#[cfg(not(tenure_lock_only))]
pub use shared_fence::*;
#[cfg(not(tenure_lock_only))]
pub use sql::*;
#[cfg(not(tenure_lock_only))]
pub use time_limit::*;
pub use version::*;
