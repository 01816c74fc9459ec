//! Fencing: the C functions of the core's `Fence`.

use tenure_core::{Fence, StaleToken, Token, WriteRefused};

use crate::{
    boundary::{OutParam, call},
    input::token,
    opaque::{Opaque, init, open},
    tenure_result::{self, TENURE_OUT_OF_ORDER, TENURE_STALE},
};

/// The check that a resource applies to writes: once a newer holder is installed, it rejects the
/// writes of older holders. Store the highest token with the data, and update both in one
/// transaction.
#[repr(C)]
#[derive(Debug)]
pub struct tenure_fence {
    opaque: [u64; 6],
}

impl Opaque for tenure_fence {
    type Inner = Fence;

    const MARK: u64 = u64::from_be_bytes(*b"tnrFence");
}

/// Initialises a fence from the `highest` token that you stored, or 0 if there is none.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_fence_init(
    fence: *mut tenure_fence,
    highest: u64,
) -> tenure_result {
    call(|| {
        let inner = if highest == 0 { Fence::new() } else { Fence::restored(token(highest)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { init(fence, inner) }
    })
}

/// Raises the fence to a new holder's token. Call it before that holder first reads the data.
/// Returns TENURE_STALE if there is a newer holder. Restrict access to it: a caller that installs a
/// high token locks out all other clients.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_fence_install(
    fence: *mut tenure_fence,
    offered: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        Ok(unsafe { open(fence) }?.install(token(offered)?)?)
    })
}

/// Checks the token of a write. Do not apply the write unless the result is TENURE_OK; an older
/// holder gets TENURE_STALE.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_fence_admit(
    fence: *mut tenure_fence,
    offered: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        Ok(unsafe { open(fence) }?.admit(token(offered)?)?)
    })
}

/// Like tenure_fence_admit(), for a holder that gives its writes increasing numbers. A duplicate or
/// reordered write gets TENURE_OUT_OF_ORDER.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_fence_admit_in_order(
    fence: *mut tenure_fence,
    offered: u64,
    write: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        Ok(unsafe { open(fence) }?.admit_in_order(token(offered)?, write)?)
    })
}

/// Writes the highest token seen, or 0 if there is none. Store it with the data.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_fence_highest(
    fence: *const tenure_fence,
    highest: *mut u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let place = unsafe { OutParam::at(highest) }?;
        // SAFETY: the caller follows tenure.h, and the object is only read.
        place.put(unsafe { open(fence.cast_mut()) }?.highest().map_or(0, Token::get));
        Ok(())
    })
}

impl From<StaleToken> for tenure_result {
    fn from(_: StaleToken) -> Self {
        TENURE_STALE
    }
}

impl From<WriteRefused> for tenure_result {
    fn from(refused: WriteRefused) -> Self {
        match refused {
            WriteRefused::OutOfOrder(_) => TENURE_OUT_OF_ORDER,
            WriteRefused::Stale(_) | _ => TENURE_STALE,
        }
    }
}
