#![doc = include_str!("../README.md")]
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

mod alarm;
mod call;
mod endpoint;
mod error;
mod guard;
mod host;
#[cfg(feature = "js")]
mod js;
mod locks;
mod post;
mod redis;
mod socket;
mod store;
mod stream;
#[cfg(feature = "tokio")]
mod tokio;
#[cfg(feature = "tokio-io")]
mod tokio_io;

pub use tenure_core::{DenyReason, Drift, Failure, Instant, LeaseConfigBuilder, LossReason, Token};
pub use tenure_dialects::redis::InvalidPrefix;

#[cfg(feature = "js")]
pub use self::js::{Fetch, Js, endpoint};
#[cfg(feature = "tokio")]
pub use self::tokio::{Tcp, Tokio, redis};
#[cfg(feature = "tokio-io")]
pub use self::tokio_io::TokioIo;
pub use self::{
    endpoint::Endpoint,
    error::Error,
    guard::Guard,
    host::Host,
    locks::Locks,
    post::{Post, Response},
    redis::{Redis, RedisOptions},
    store::Store,
    stream::{Connect, Stream},
};
