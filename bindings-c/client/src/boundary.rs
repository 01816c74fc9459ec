//! The only code that reads or writes through a pointer from C.

use std::{
    ffi::{CStr, c_char},
    panic::{AssertUnwindSafe, catch_unwind},
    ptr, slice,
    time::Duration,
};

use crate::{
    error::{Error, Result},
    status::tenure_client_status::{self, TENURE_CLIENT_OK, TENURE_CLIENT_OTHER},
};

/// The timeout of a wait without a limit. Any other timeout must be 0 or more.
pub const TENURE_CLIENT_FOREVER: i64 = -1;

/// Runs the body of an exported function, and turns an error or a panic into a status.
pub(crate) fn call(body: impl FnOnce() -> Result) -> tenure_client_status {
    // The shared library exports none of SQLite's symbols, and in the static one `cargo xtask`
    // renames them. So the application's SQLite is another copy.
    #[cfg(all(unix, feature = "sqlite"))]
    tenure::sqlite::declare_private_copy();

    let outcome =
        catch_unwind(AssertUnwindSafe(body)).unwrap_or_else(|panic| Err(Error::panic(&*panic)));
    outcome.map_or_else(Error::report, |()| TENURE_CLIENT_OK)
}

/// Converts a timeout. `None` is no limit.
pub(crate) fn timeout(timeout_ms: i64) -> Result<Option<Duration>> {
    if timeout_ms == TENURE_CLIENT_FOREVER {
        return Ok(None);
    }
    let invalid = |_| Error::argument("`timeout_ms` must be 0 or more, or TENURE_CLIENT_FOREVER");
    Ok(Some(Duration::from_millis(timeout_ms.try_into().map_err(invalid)?)))
}

/// Borrows the array in the argument `name`. An empty one may be NULL.
///
/// # Safety
///
/// `pointer` is NULL, misaligned, or points to `length` values that do not change during the call.
pub(crate) unsafe fn array<'a, T>(name: &str, pointer: *const T, length: usize) -> Result<&'a [T]> {
    if length == 0 {
        return Ok(&[]);
    }
    check(name, pointer)?;
    if length > isize::MAX.unsigned_abs() / size_of::<T>() {
        return Err(Error::argument(format!("the length of `{name}` is out of range")));
    }
    // SAFETY: guaranteed by the caller.
    Ok(unsafe { slice::from_raw_parts(pointer, length) })
}

/// Borrows the bytes in the argument `name`.
///
/// # Safety
///
/// The same as for [`array()`].
pub(crate) unsafe fn bytes<'a>(
    name: &str,
    pointer: *const c_char,
    length: usize,
) -> Result<&'a [u8]> {
    // SAFETY: guaranteed by the caller.
    unsafe { array(name, pointer.cast(), length) }
}

/// Borrows the string in the argument `name`.
///
/// # Safety
///
/// `pointer` is NULL, or points to a NUL-terminated string that does not change during the call.
pub(crate) unsafe fn text<'a>(name: &str, pointer: *const c_char) -> Result<&'a str> {
    check(name, pointer)?;
    // SAFETY: guaranteed by the caller.
    let text = unsafe { CStr::from_ptr(pointer) };
    text.to_str().map_err(|_| Error::argument(format!("`{name}` is not valid UTF-8")))
}

/// Copies `bytes` and a NUL into memory from C's allocator.
pub(crate) fn allocate(bytes: &[u8]) -> Result<*mut c_char> {
    // SAFETY: `calloc` has no preconditions.
    let copy = unsafe { libc::calloc(bytes.len() + 1, 1) }.cast::<c_char>();
    if copy.is_null() {
        return Err(Error::new(TENURE_CLIENT_OTHER, "out of memory"));
    }
    // SAFETY: `copy` is a new allocation that is longer than `bytes`.
    unsafe { ptr::copy_nonoverlapping(bytes.as_ptr().cast(), copy, bytes.len()) };
    Ok(copy)
}

/// An output argument, which is checked before the call has any effect.
pub(crate) struct Output<T>(*mut T);

impl<T> Output<T> {
    /// # Safety
    ///
    /// `pointer` is NULL, misaligned, or valid for writing a `T` during the call.
    pub(crate) unsafe fn new(name: &str, pointer: *mut T) -> Result<Self> {
        check(name, pointer)?;
        Ok(Self(pointer))
    }

    /// Like [`new`](Self::new), for a handle: it is zeroed, in case the call fails.
    ///
    /// # Safety
    ///
    /// The same as for [`new`](Self::new).
    pub(crate) unsafe fn handle(name: &str, pointer: *mut T) -> Result<Self>
    where
        T: Default,
    {
        // SAFETY: guaranteed by the caller.
        unsafe { Self::new(name, pointer) }.inspect(|output| output.write(T::default()))
    }

    pub(crate) fn write(&self, value: T) {
        // SAFETY: guaranteed by the caller of `new`.
        unsafe { self.0.write(value) }
    }
}

/// Fails if the pointer in the argument `name` is NULL or misaligned.
fn check<T>(name: &str, pointer: *const T) -> Result {
    if pointer.is_null() {
        Err(Error::argument(format!("`{name}` is NULL")))
    } else if !pointer.is_aligned() {
        Err(Error::argument(format!("`{name}` is not aligned for its type")))
    } else {
        Ok(())
    }
}
