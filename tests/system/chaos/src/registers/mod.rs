//! The resources that holders write to, one kind for each store.

pub(crate) mod azure_blob;
pub(crate) mod cosmos;
pub(crate) mod etcd;
pub(crate) mod file;
pub(crate) mod mysql;
pub(crate) mod postgres;
pub(crate) mod redis;
pub(crate) mod s3;
pub(crate) mod sqlite;
pub(crate) mod zookeeper;

use std::pin::Pin;

use anyhow::{Error, Result};
use tenure::{FenceError, Token};

/// The name of both the register's value and its fence.
pub(crate) const NAME: &str = "register";

/// A text that is read and written as a whole. A connection that has failed is not used again.
pub(crate) trait Register: Send {
    /// Raises the fence to `token`, then reads.
    fn read(&mut self, token: Token) -> RegisterFuture<'_, String>;

    /// Replaces the text, unless the fence has seen a higher token.
    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> RegisterFuture<'a, ()>;
}

/// A read or a write of a register.
pub(crate) type RegisterFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T>> + Send + 'a>>;

/// Returns whether `error` is a fence's refusal of a stale token.
pub(crate) fn is_stale(error: &Error) -> bool {
    matches!(error.downcast_ref(), Some(FenceError::Stale(_)))
}
