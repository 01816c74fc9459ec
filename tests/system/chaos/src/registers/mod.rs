//! Where holders write.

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

/// What the fence and the value are called.
pub(crate) const NAME: &str = "register";

/// A text that is read and written whole. A connection that failed is not used again.
pub(crate) trait Register: Send {
    /// Raises the fence to `token`, then reads.
    fn read(&mut self, token: Token) -> Doing<'_, String>;

    /// Replaces the text, unless a newer holder was here.
    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> Doing<'a, ()>;
}

/// Something under way at a register.
pub(crate) type Doing<'a, T> = Pin<Box<dyn Future<Output = Result<T>> + Send + 'a>>;

/// Whether a fence refused the token.
pub(crate) fn is_stale(error: &Error) -> bool {
    matches!(error.downcast_ref(), Some(FenceError::Stale(_)))
}
