//! Stores Rust values in memory that C allocates, behind the header's opaque structs.

use core::mem::MaybeUninit;

use crate::{
    boundary::check,
    tenure_result::{self, *},
};

/// A struct in the header that only reserves space for a Rust value.
pub(crate) trait Opaque: Sized {
    /// The type of the value that is stored in that space.
    type Inner;

    /// A magic number that distinguishes an initialised object of this type from other memory.
    const MARK: u64;
}

/// The layout of an opaque struct's memory.
#[repr(C)]
struct Marked<T> {
    mark: u64,
    inner: T,
}

/// Moves a value into the caller's memory, and marks it as initialised.
///
/// # Safety
///
/// The pointer is NULL, misaligned, or valid for writing an `O`.
pub(crate) unsafe fn init<O: Opaque>(
    pointer: *mut O,
    inner: O::Inner,
) -> Result<(), tenure_result> {
    // SAFETY: the caller guarantees the pointer, and the closure initialises the place.
    unsafe {
        init_in_place(pointer, |place| {
            place.write(inner);
            Ok(())
        })
    }
}

/// Like [`init`], for an object that is too large for a small stack.
///
/// # Safety
///
/// As for [`init`]. `write` initialises the place if it succeeds, and otherwise does not change it.
pub(crate) unsafe fn init_in_place<O: Opaque>(
    pointer: *mut O,
    write: impl FnOnce(&mut MaybeUninit<O::Inner>) -> Result<(), tenure_result>,
) -> Result<(), tenure_result> {
    const {
        assert!(
            size_of::<Marked<O::Inner>>() <= size_of::<O>(),
            "the header reserves too little space for this type"
        );
        assert!(align_of::<Marked<O::Inner>>() <= align_of::<O>());
    }
    check(pointer)?;
    let marked = pointer.cast::<Marked<MaybeUninit<O::Inner>>>();
    // SAFETY: the caller guarantees the pointer, and the assertions above show that the value fits.
    write(unsafe { &mut (*marked).inner })?;
    // SAFETY: as above.
    unsafe { (*marked).mark = O::MARK };
    Ok(())
}

/// Borrows the value that [`init`] stored, or fails if the object is not initialised.
///
/// # Safety
///
/// The pointer is NULL, misaligned, or points to memory of the size of an `O`, which nothing else
/// uses during the call.
pub(crate) unsafe fn open<'a, O: Opaque>(
    pointer: *mut O,
) -> Result<&'a mut O::Inner, tenure_result> {
    check(pointer)?;
    let marked = pointer.cast::<Marked<O::Inner>>();
    // SAFETY: the memory is readable, and every bit pattern is a valid `u64`.
    if unsafe { (&raw const (*marked).mark).read() } != O::MARK {
        return Err(TENURE_ERROR_NOT_INITIALISED);
    }
    // SAFETY: only `init_in_place` writes the mark, and it has initialised the value by then.
    Ok(unsafe { &mut (*marked).inner })
}
