#![doc = include_str!("../README.md")]
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;
#[cfg(feature = "tokio")]
extern crate std;

mod alarm;
mod backend;
mod call;
mod client;
mod config;
mod endpoint;
mod error;
mod grant;
mod guard;
mod host;
#[cfg(feature = "js")]
mod js;
mod late_polls;
mod locks;
mod mutex;
#[cfg(any(feature = "redis-rs", feature = "sqlx"))]
mod pool_queue;
mod post;
#[cfg(any(feature = "redis-rs", feature = "sqlx"))]
mod preflight;
mod redis;
#[cfg(feature = "redis-rs")]
mod redis_rs;
mod requests;
mod reservation;
mod socket;
#[cfg(feature = "sqlx")]
mod sqlx;
mod store;
mod stream;
#[cfg(feature = "tokio")]
mod tokio;
#[cfg(feature = "tokio-io")]
mod tokio_io;

pub use tenure_core::{
    DenyReason, Drift, Failure, Instant, LeaseConfigBuilder, LossReason, Reply, RequestKind, Token,
};
pub use tenure_dialects::redis::InvalidPrefix;

#[cfg(feature = "js")]
pub use self::js::{Fetch, Js, endpoint};
#[cfg(feature = "redis-rs")]
pub use self::redis_rs::{RedisRs, redis_rs, redis_rs_pool};
#[cfg(feature = "sqlx")]
pub use self::sqlx::{FencedError, Sqlx, fenced, sqlx};
#[cfg(feature = "tokio")]
pub use self::tokio::{Tcp, Tokio, redis};
#[cfg(feature = "tokio-io")]
pub use self::tokio_io::TokioIo;
pub use self::{
    backend::{Backend, BackendError, Request},
    client::{Cleanup, Client},
    endpoint::{Endpoint, EndpointBackend},
    error::Error,
    guard::Guard,
    host::Host,
    locks::Locks,
    post::{Post, Response},
    redis::{Redis, RedisOptions},
    store::Store,
    stream::{Connect, Stream},
};
