//! Objects whose memory is C's and whose inside is ours.

use core::mem::MaybeUninit;

use crate::{
    boundary::check,
    tenure_result::{self, *},
};

/// A type of the header that is nothing but room.
pub(crate) trait Opaque: Sized {
    /// What lives there.
    type Inside;

    /// Tells an initialised object from anything else.
    const MARK: u64;
}

#[repr(C)]
struct Marked<T> {
    mark: u64,
    inside: T,
}

/// Puts an object where C wants it.
///
/// # Safety
///
/// The pointer is NULL, misaligned, or good for an `O`.
pub(crate) unsafe fn init<O: Opaque>(
    pointer: *mut O,
    inside: O::Inside,
) -> Result<(), tenure_result> {
    // SAFETY: the caller's, and the place is written.
    unsafe {
        init_in_place(pointer, |place| {
            place.write(inside);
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
    write: impl FnOnce(&mut MaybeUninit<O::Inside>) -> Result<(), tenure_result>,
) -> Result<(), tenure_result> {
    const {
        assert!(
            size_of::<Marked<O::Inside>>() <= size_of::<O>(),
            "the header reserves too little space for this type"
        );
        assert!(align_of::<Marked<O::Inside>>() <= align_of::<O>());
    }
    check(pointer)?;
    let marked = pointer.cast::<Marked<MaybeUninit<O::Inside>>>();
    // SAFETY: the caller's, and it fits.
    write(unsafe { &mut (*marked).inside })?;
    // SAFETY: the same.
    unsafe { (*marked).mark = O::MARK };
    Ok(())
}

/// The object that [`init`] put there.
///
/// # Safety
///
/// The pointer is NULL, misaligned, or that of memory of the size of an `O`, which nobody else uses
/// during the call.
pub(crate) unsafe fn open<'a, O: Opaque>(
    pointer: *mut O,
) -> Result<&'a mut O::Inside, tenure_result> {
    check(pointer)?;
    let marked = pointer.cast::<Marked<O::Inside>>();
    // SAFETY: any bytes make a mark.
    if unsafe { (&raw const (*marked).mark).read() } != O::MARK {
        return Err(TENURE_ERROR_NOT_INITIALISED);
    }
    // SAFETY: only `init_in_place` writes a mark.
    Ok(unsafe { &mut (*marked).inside })
}
