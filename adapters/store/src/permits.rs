use std::pin::Pin;

use tenure_core::{PermitReply, PermitRequest};

use crate::{Call, StoreError};

/// A store that takes a semaphore's slot and the shared hold on its name in one request.
#[doc(hidden)]
pub trait Permits: Send + Sync {
    /// Executes `permit`, whose kind is the request of `call`. After a `Watch`, the caller is woken
    /// by the release of a slot, of the semaphore's queue lock, or of the lock on its name.
    fn execute_permit<'a>(&'a self, call: Call<'a>, permit: PermitRequest) -> PermitFuture<'a>;
}

/// The future returned by [`Permits::execute_permit`].
#[doc(hidden)]
pub type PermitFuture<'a> =
    Pin<Box<dyn Future<Output = Result<PermitReply, StoreError>> + Send + 'a>>;
