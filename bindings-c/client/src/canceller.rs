//! Cancels waits from another thread.

use std::sync::{Arc, Mutex};

use tenure::CancellationToken;
use tenure_support::locked;

use crate::{
    boundary::{Output, call},
    error::{Error, Result},
    handles::{self, Object},
    status::tenure_client_status::{self, TENURE_CLIENT_CANCELLED},
};

/// Lets another thread cancel the waits that have it in their options.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct tenure_client_canceller {
    /// Opaque; 0 is no canceller.
    pub id: u64,
}

/// What a canceller handle refers to.
#[derive(Default)]
pub(crate) struct Canceller {
    pub(crate) token: CancellationToken,
    /// What kept the last cancelled wait from its lock: another holder, or a failed request.
    obstacle: Mutex<Option<Error>>,
}

impl Canceller {
    /// Records why a cancelled wait had not got its lock, and returns the wait's error.
    pub(crate) fn end_wait(&self, obstacle: Option<Error>) -> Error {
        let clause = obstacle.as_ref().map(|it| format!(" ({})", it.message.to_string_lossy()));
        *locked(&self.obstacle) = obstacle;
        let message = format!("the wait for the lock was cancelled{}", clause.unwrap_or_default());
        Error::new(TENURE_CLIENT_CANCELLED, message)
    }
}

impl Object for Canceller {
    const NAME: &'static str = "canceller";
}

impl tenure_client_canceller {
    /// Returns the canceller, or for no canceller one that is never cancelled.
    pub(crate) fn get(self) -> Result<Arc<Canceller>> {
        match self.id {
            0 => Ok(Arc::default()),
            id => handles::get(id),
        }
    }
}

/// Creates a canceller. Close it when it is no longer needed.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_canceller_new(
    canceller: *mut tenure_client_canceller,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let canceller = unsafe { Output::handle("canceller", canceller) }?;
        canceller.write(tenure_client_canceller { id: handles::insert(Canceller::default()) });
        Ok(())
    })
}

/// Makes all current and future waits with this canceller return TENURE_CLIENT_CANCELLED. Leases
/// that have been acquired are not affected.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_cancel(canceller: tenure_client_canceller) -> tenure_client_status {
    call(|| handles::get::<Canceller>(canceller.id).map(|it| it.token.cancel()))
}

/// After a wait for a lock or a leadership has returned TENURE_CLIENT_CANCELLED, returns what was in
/// its way: TENURE_CLIENT_BUSY, the status of a failed request, or TENURE_CLIENT_UNREACHABLE if the
/// store had not answered yet. tenure_client_error_message() has the details.
///
/// It describes the last such wait that this canceller ended. Returns TENURE_CLIENT_OK if there was
/// none, or if it was cancelled before it began.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_last_obstacle(
    canceller: tenure_client_canceller,
) -> tenure_client_status {
    call(|| locked(&handles::get::<Canceller>(canceller.id)?.obstacle).clone().map_or(Ok(()), Err))
}

/// Cancels any wait that still uses the canceller, and closes the handle.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_canceller_close(
    canceller: tenure_client_canceller,
) -> tenure_client_status {
    call(|| handles::remove::<Canceller>(canceller.id).map(|it| it.token.cancel()))
}
