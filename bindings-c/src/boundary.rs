//! Checks the pointers that C passes in, and converts them to Rust values and slices.

use core::slice;

use crate::tenure_result::{self, *};

/// Runs the body of an exported function, and converts its outcome or its panic to a result code.
pub(crate) fn call(body: impl FnOnce() -> Result<(), tenure_result>) -> tenure_result {
    #[cfg(feature = "std")]
    let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(body))
        .unwrap_or(Err(TENURE_ERROR_PANIC));
    #[cfg(not(feature = "std"))]
    let outcome = body();
    outcome.err().unwrap_or(TENURE_OK)
}

/// Rejects a pointer that is NULL or misaligned.
pub(crate) fn check<T>(pointer: *const T) -> Result<(), tenure_result> {
    if pointer.is_null() {
        Err(TENURE_ERROR_NULL)
    } else if !pointer.is_aligned() {
        Err(TENURE_ERROR_MISALIGNED)
    } else {
        Ok(())
    }
}

/// Copies the value that `pointer` points to.
///
/// # Safety
///
/// The pointer is NULL, misaligned, or points to a `T`. Every bit pattern is a valid `T`.
pub(crate) unsafe fn read<T: Copy>(pointer: *const T) -> Result<T, tenure_result> {
    check(pointer)?;
    // SAFETY: guaranteed by the caller.
    Ok(unsafe { pointer.read() })
}

/// An output parameter. It is checked before the call has any effect, and written on success.
pub(crate) struct OutParam<T>(*mut T);

impl<T> OutParam<T> {
    /// Checks the pointer.
    ///
    /// # Safety
    ///
    /// The pointer is NULL, misaligned, or valid for writing a `T` until the call returns.
    pub(crate) unsafe fn at(pointer: *mut T) -> Result<Self, tenure_result> {
        check(pointer)?;
        Ok(Self(pointer))
    }

    pub(crate) fn pointer(&self) -> *const T {
        self.0
    }

    pub(crate) fn put(self, value: T) {
        // SAFETY: the caller of `at` guarantees that the pointer is valid for writes.
        unsafe { self.0.write(value) }
    }
}

/// Borrows the caller's bytes. If `length` is 0, the pointer is ignored and may be NULL.
///
/// # Safety
///
/// The pointer is valid for reading `length` bytes, which do not change during the call.
pub(crate) unsafe fn bytes<'a>(
    pointer: *const u8,
    length: usize,
) -> Result<&'a [u8], tenure_result> {
    if length == 0 {
        return Ok(&[]);
    }
    check(pointer)?;
    isize::try_from(length).map_err(|_| TENURE_ERROR_LENGTH)?;
    // SAFETY: guaranteed by the caller.
    Ok(unsafe { slice::from_raw_parts(pointer, length) })
}

/// Returns a pointer to `bytes` for C, or NULL if they are empty. An empty slice has a dangling
/// pointer, and Go's runtime aborts a program that stores one.
pub(crate) const fn address(bytes: &[u8]) -> *const u8 {
    if bytes.is_empty() { core::ptr::null() } else { bytes.as_ptr() }
}

/// Fills the caller's buffer with zeros, and borrows it.
///
/// # Safety
///
/// The pointer is valid for writing `length` bytes, which nothing else uses during the call.
pub(crate) unsafe fn zeroed_buffer<'a>(
    pointer: *mut u8,
    length: usize,
) -> Result<&'a mut [u8], tenure_result> {
    if length == 0 {
        return Ok(&mut []);
    }
    check(pointer)?;
    isize::try_from(length).map_err(|_| TENURE_ERROR_LENGTH)?;
    // The buffer may be uninitialised, which a Rust slice must not be.
    // SAFETY: guaranteed by the caller.
    unsafe { pointer.write_bytes(0, length) };
    // SAFETY: guaranteed by the caller.
    Ok(unsafe { slice::from_raw_parts_mut(pointer, length) })
}

/// Writes `first` and then `second` to the caller's buffer. Writes their total length even if they
/// do not fit.
///
/// # Safety
///
/// As for [`zeroed_buffer`] and [`OutParam::at`].
pub(crate) unsafe fn concatenate(
    first: &[u8],
    second: &[u8],
    buffer: *mut u8,
    capacity: usize,
    length: *mut usize,
) -> Result<(), tenure_result> {
    let needed = first.len().saturating_add(second.len());
    // SAFETY: guaranteed by the caller.
    let length = unsafe { OutParam::at(length) }?;
    if needed <= capacity {
        // SAFETY: guaranteed by the caller.
        let buffer = unsafe { zeroed_buffer(buffer, needed) }?;
        for (slot, byte) in buffer.iter_mut().zip(first.iter().chain(second)) {
            *slot = *byte;
        }
    }
    length.put(needed);
    if needed <= capacity { Ok(()) } else { Err(TENURE_ERROR_BUFFER_TOO_SMALL) }
}
