//! What every function does with what C hands it: nothing but these lines trusts a pointer.

use core::slice;

use crate::tenure_result::{self, *};

/// Runs a call. A panic ends here.
pub(crate) fn call(body: impl FnOnce() -> Result<(), tenure_result>) -> tenure_result {
    #[cfg(feature = "std")]
    let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(body))
        .unwrap_or(Err(TENURE_ERROR_PANIC));
    #[cfg(not(feature = "std"))]
    let outcome = body();
    outcome.err().unwrap_or(TENURE_OK)
}

pub(crate) fn check<T>(pointer: *const T) -> Result<(), tenure_result> {
    if pointer.is_null() {
        Err(TENURE_ERROR_NULL)
    } else if !pointer.is_aligned() {
        Err(TENURE_ERROR_MISALIGNED)
    } else {
        Ok(())
    }
}

/// A copy of what C wrote there.
///
/// # Safety
///
/// The pointer is NULL, misaligned, or that of a `T`; and a `T` may have any bytes.
pub(crate) unsafe fn read<T: Copy>(pointer: *const T) -> Result<T, tenure_result> {
    check(pointer)?;
    // SAFETY: the caller's.
    Ok(unsafe { pointer.read() })
}

/// Where a result goes. It is checked before anything happens, and written when all went well.
pub(crate) struct Place<T>(*mut T);

impl<T> Place<T> {
    /// # Safety
    ///
    /// The pointer is NULL, misaligned, or good for a `T` as long as the call lasts.
    pub(crate) unsafe fn at(pointer: *mut T) -> Result<Self, tenure_result> {
        check(pointer)?;
        Ok(Self(pointer))
    }

    pub(crate) fn pointer(&self) -> *const T {
        self.0
    }

    pub(crate) fn put(self, value: T) {
        // SAFETY: `at` promises it.
        unsafe { self.0.write(value) }
    }
}

/// Bytes of C. No bytes may be anywhere, NULL included.
///
/// # Safety
///
/// So many bytes are there, and nobody changes them during the call.
pub(crate) unsafe fn bytes<'a>(
    pointer: *const u8,
    length: usize,
) -> Result<&'a [u8], tenure_result> {
    if length == 0 {
        return Ok(&[]);
    }
    check(pointer)?;
    isize::try_from(length).map_err(|_| TENURE_ERROR_LENGTH)?;
    // SAFETY: the caller's.
    Ok(unsafe { slice::from_raw_parts(pointer, length) })
}

/// Where C finds these bytes; NULL if there are none. What Rust has instead leads nowhere, and Go ends a program that
/// keeps such a pointer.
pub(crate) const fn address(bytes: &[u8]) -> *const u8 {
    if bytes.is_empty() { core::ptr::null() } else { bytes.as_ptr() }
}

/// A buffer of C, emptied.
///
/// # Safety
///
/// So many bytes are there, and nobody else uses them during the call.
pub(crate) unsafe fn room<'a>(
    pointer: *mut u8,
    length: usize,
) -> Result<&'a mut [u8], tenure_result> {
    if length == 0 {
        return Ok(&mut []);
    }
    check(pointer)?;
    isize::try_from(length).map_err(|_| TENURE_ERROR_LENGTH)?;
    // C need not have written it.
    // SAFETY: the caller's.
    unsafe { pointer.write_bytes(0, length) };
    // SAFETY: the caller's.
    Ok(unsafe { slice::from_raw_parts_mut(pointer, length) })
}

/// Writes `first` and then `second` to a buffer of C, and their total length even if they do not fit.
///
/// # Safety
///
/// As for [`room`] and [`Place::at`].
pub(crate) unsafe fn concatenate(
    first: &[u8],
    second: &[u8],
    buffer: *mut u8,
    capacity: usize,
    length: *mut usize,
) -> Result<(), tenure_result> {
    let needed = first.len().saturating_add(second.len());
    // SAFETY: the caller's.
    let length = unsafe { Place::at(length) }?;
    if needed <= capacity {
        // SAFETY: the caller's.
        let places = unsafe { room(buffer, needed) }?.iter_mut();
        places.zip(first.iter().chain(second)).for_each(|(place, byte)| *place = *byte);
    }
    length.put(needed);
    if needed <= capacity { Ok(()) } else { Err(TENURE_ERROR_BUFFER_TOO_SMALL) }
}
