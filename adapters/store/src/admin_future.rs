use std::pin::Pin;

use crate::StoreError;

/// The future returned by the methods of [`Admin`](crate::Admin).
pub type AdminFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send + 'a>>;
