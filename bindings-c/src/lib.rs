#![doc = include_str!("../README.md")]
#![no_std]
#![allow(non_camel_case_types, reason = "a type has one name, in C and here")]
#![allow(clippy::exhaustive_enums, clippy::exhaustive_structs, reason = "C knows no other")]
#![allow(missing_docs, reason = "some names say it all")]
#![expect(clippy::missing_safety_doc, reason = "include/tenure.h says for all what they rest on")]

#[cfg(feature = "std")]
extern crate std;

mod boundary;
mod opaque;
mod text;

// In the order of the header.
mod version;

mod result;

mod config;

mod redis_lock;

mod lease;

mod output;

mod input;

mod quorum;

mod election;

mod fence;

mod fence_map;

mod shared_fence;

mod time_limit;

mod period;

mod redis;

mod redis_leader;

mod sql;

mod postgres;

mod mysql;

mod http;

mod etcd;

mod azure_blob;

mod settings;

mod panic;

pub use azure_blob::*;
pub use config::*;
pub use election::*;
pub use etcd::*;
pub use fence::*;
pub use fence_map::*;
pub use http::*;
pub use input::*;
pub use lease::*;
pub use mysql::*;
pub use output::*;
pub use panic::*;
pub use period::*;
pub use postgres::*;
pub use quorum::*;
pub use redis::*;
pub use redis_leader::*;
pub use redis_lock::*;
pub use result::*;
pub use settings::*;
pub use shared_fence::*;
pub use sql::*;
pub use time_limit::*;
pub use version::*;
