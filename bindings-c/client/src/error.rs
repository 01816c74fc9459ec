//! Errors, and each thread's last one.

use std::{
    any::Any,
    cell::RefCell,
    ffi::{CString, c_char},
    fmt::Display,
};

use tenure::{
    AcquireError, ConnectError, EmptyName, FenceError, LockError, Skip, StoreError, TurnError,
};

use crate::status::tenure_client_status::{
    self, TENURE_CLIENT_ALREADY_DONE, TENURE_CLIENT_INVALID_ARGUMENT, TENURE_CLIENT_PANIC,
    TENURE_CLIENT_SKIPPED, TENURE_CLIENT_STOPPING,
};

pub(crate) type Result<T = ()> = std::result::Result<T, Error>;

/// A status other than success, and its details.
#[derive(Clone)]
pub(crate) struct Error {
    pub(crate) status: tenure_client_status,
    pub(crate) message: CString,
    pub(crate) code: CString,
}

thread_local! {
    static LAST: RefCell<Option<Error>> = const { RefCell::new(None) };
}

/// Returns the full message of the last call on this thread that did not return TENURE_CLIENT_OK,
/// or "" if there was none. It contains no secret, and is valid until the next such call on this
/// thread. Never returns NULL.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_error_message() -> *const c_char {
    last(|error| &error.message)
}

/// Returns the server's own code for the same error, such as "WRONGPASS" or "28P01", or "" if it
/// gave none. It is valid for as long as the message.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_error_code() -> *const c_char {
    last(|error| &error.code)
}

fn last(field: fn(&Error) -> &CString) -> *const c_char {
    let text = LAST.try_with(|last| last.borrow().as_ref().map(|error| field(error).as_ptr()));
    text.ok().flatten().unwrap_or(c"".as_ptr())
}

impl Error {
    pub(crate) fn new(status: tenure_client_status, message: impl Display) -> Self {
        Self { status, message: c_string(message), code: CString::default() }
    }

    pub(crate) fn argument(message: impl Display) -> Self {
        Self::new(TENURE_CLIENT_INVALID_ARGUMENT, message)
    }

    pub(crate) fn invalid_token() -> Self {
        Self::argument("a token must be from 1 to INT64_MAX")
    }

    pub(crate) fn panic(payload: &(dyn Any + Send)) -> Self {
        let text = payload.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| payload.downcast_ref().copied()).unwrap_or("no message");
        Self::new(TENURE_CLIENT_PANIC, format!("a bug in Tenure, please report it: {text}"))
    }

    /// Makes this the thread's last error, and returns its status.
    pub(crate) fn report(self) -> tenure_client_status {
        let status = self.status;
        // A thread that is exiting has no thread-local storage left, and gets only the status.
        drop(LAST.try_with(|last| last.replace(Some(self))));
        status
    }

    pub(crate) fn with_code(self, code: Option<&str>) -> Self {
        Self { code: c_string(code.unwrap_or_default()), ..self }
    }
}

/// Formats `text` for C, where a NUL would end it early.
pub(crate) fn c_string(text: impl Display) -> CString {
    CString::new(text.to_string().replace('\0', "\\0")).unwrap_or_default()
}

impl From<ConnectError> for Error {
    fn from(error: ConnectError) -> Self {
        Self::new(error.kind().into(), &error).with_code(error.code())
    }
}

impl From<AcquireError> for Error {
    fn from(error: AcquireError) -> Self {
        Self::new(error.kind().into(), &error).with_code(error.code())
    }
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Self {
        Self::new(error.kind().into(), &error).with_code(error.code())
    }
}

impl From<TurnError> for Error {
    fn from(error: TurnError) -> Self {
        if matches!(error, TurnError::Stopped) {
            return Self::new(TENURE_CLIENT_STOPPING, error);
        }
        Self::new(error.kind().into(), &error).with_code(error.code())
    }
}

impl From<Skip> for Error {
    fn from(skip: Skip) -> Self {
        let status =
            if skip.unexpected { TENURE_CLIENT_SKIPPED } else { TENURE_CLIENT_ALREADY_DONE };
        Self::new(status, skip)
    }
}

impl From<LockError> for Error {
    fn from(error: LockError) -> Self {
        Self::new(error.kind().into(), error)
    }
}

impl From<EmptyName> for Error {
    fn from(error: EmptyName) -> Self {
        Self::argument(error)
    }
}

impl From<FenceError> for Error {
    fn from(error: FenceError) -> Self {
        let FenceError::Store(error) = error else { return Self::new(error.kind().into(), error) };
        error.into()
    }
}
