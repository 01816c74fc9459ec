#![doc = include_str!("../README.md")]
#![no_std]
#![forbid(unsafe_code)]

mod backoff;
mod clock;
mod connect;
mod diagnostics;
mod dispatcher;
mod election;
mod error;
mod guard;
mod leases;
mod link;
mod lock;
mod machine;
mod options;
mod outcome;
mod runner;
mod slot;
#[cfg(feature = "embedded-nal-async")]
mod tcp;
mod waiters;

pub use connect::Connect;
pub use election::{Candidate, Elections, Leader, Observer};
pub use error::{Error, ErrorKind};
pub use guard::{Guard, Released};
pub use leases::Leases;
pub use link::Link;
pub use lock::Lock;
pub use options::Options;
pub use outcome::{Denied, Lost};
pub use runner::Runner;
#[cfg(feature = "embedded-nal-async")]
pub use tcp::Tcp;

pub use tenure_core::{
    Basis, ConfigError, DenyReason, Drift, Failure, Held, Instant, LeaseConfig, LeaseConfigBuilder,
    LossReason, Token,
};
pub use tenure_dialects::redis::InvalidPrefix;
