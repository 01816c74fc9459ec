use tenure::CancellationToken;

use crate::{
    boundary::{Output, call},
    error::Result,
    handles::{self, Object},
    status::tenure_client_status,
};

/// Lets another thread cancel the waits that have it in their options.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct tenure_client_canceller {
    /// Opaque; 0 is no canceller.
    pub id: u64,
}

impl Object for CancellationToken {
    const NAME: &'static str = "canceller";
}

impl tenure_client_canceller {
    /// Returns the canceller's token, or for no canceller one that is never cancelled.
    pub(crate) fn token(self) -> Result<CancellationToken> {
        match self.id {
            0 => Ok(CancellationToken::new()),
            id => Ok(CancellationToken::clone(&*handles::get(id)?)),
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
        canceller.write(tenure_client_canceller { id: handles::insert(CancellationToken::new()) });
        Ok(())
    })
}

/// Makes all current and future waits with this canceller return TENURE_CLIENT_CANCELLED. Leases
/// that have been acquired are not affected.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_cancel(canceller: tenure_client_canceller) -> tenure_client_status {
    call(|| handles::get::<CancellationToken>(canceller.id).map(|token| token.cancel()))
}

/// Cancels any wait that still uses the canceller, and closes the handle.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_canceller_close(
    canceller: tenure_client_canceller,
) -> tenure_client_status {
    call(|| handles::remove::<CancellationToken>(canceller.id).map(|token| token.cancel()))
}
