//! A descriptor that becomes readable at an event.

use std::ffi::c_int;
#[cfg(unix)]
use std::{
    net::Shutdown,
    os::{fd::IntoRawFd as _, unix::net::UnixStream},
};

use crate::{
    error::{Error, Result},
    status::tenure_client_status,
};

/// Makes the other end of its socket pair readable when it is dropped.
///
/// It shuts the socket down instead of writing, so a closed peer raises no SIGPIPE. Closing the
/// socket would not be enough, because a forked child keeps a copy of the descriptor.
pub(crate) struct Trigger(#[cfg(unix)] UnixStream);

impl Trigger {
    /// Returns a new descriptor, and passes its trigger to `subscribe`.
    #[cfg(unix)]
    pub(crate) fn open(subscribe: impl FnOnce(Self) -> Result) -> Result<c_int> {
        let (ours, theirs) = UnixStream::pair().map_err(|error| {
            let message = format!("cannot open a descriptor: {error}");
            Error::new(tenure_client_status::TENURE_CLIENT_OTHER, message)
        })?;
        subscribe(Self(ours))?;
        Ok(theirs.into_raw_fd())
    }

    #[cfg(windows)]
    pub(crate) fn open(_: impl FnOnce(Self) -> Result) -> Result<c_int> {
        Err(Error::new(
            tenure_client_status::TENURE_CLIENT_UNSUPPORTED,
            "Windows cannot poll a file descriptor: set an event from the callback of \
             tenure_client_on_stopping() or tenure_client_on_lost()",
        ))
    }
}

impl Drop for Trigger {
    fn drop(&mut self) {
        #[cfg(unix)]
        drop(self.0.shutdown(Shutdown::Write));
    }
}
