//! Fences for readers and writers: the C functions of the core's `SharedFence`.

use tenure_core::{ReadNote, ReadToken, SharedFence, Token};

use crate::{
    boundary::{OutParam, call, read},
    input::token,
    opaque::{Opaque, init, open},
    tenure_result::{self, TENURE_ERROR_TOKEN},
};

/// A fence for a resource that has readers as well as writers. Once a holder is accepted, every
/// earlier holder that conflicts with it is rejected. Readers never reject each other.
#[repr(C)]
#[derive(Debug)]
pub struct tenure_shared_fence {
    opaque: [u64; 8],
}

impl Opaque for tenure_shared_fence {
    type Inner = SharedFence;

    const MARK: u64 = u64::from_be_bytes(*b"tnrShFen");
}

/// What to store with the data, and update in the same transaction. All zeros is a new fence.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_shared_fence_state {
    /// The highest token of any reader or writer: the same number as in a tenure_fence.
    pub highest: u64,
    /// What `highest` was after the latest reader was installed, or 0 if none was.
    pub read_at: u64,
    /// The last writer's token at that time, or 0 if there was none.
    pub written: u64,
}

/// Initialises a fence from its stored state.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_shared_fence_init(
    fence: *mut tenure_shared_fence,
    state: *const tenure_shared_fence_state,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let state = unsafe { read(state) }?;
        let written = optional_token(state.written)?;
        let note = optional_token(state.read_at)?.map(|at| ReadNote { at, written });
        let highest = optional_token(state.highest)?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { init(fence, SharedFence::restored(highest, note)) }
    })
}

/// Installs a new writer's token, so that all earlier readers and writers are rejected. Returns
/// TENURE_STALE if there is a later reader or writer.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_shared_fence_install(
    fence: *mut tenure_shared_fence,
    offered: u64,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| Ok(unsafe { open(fence) }?.install(token(offered)?)?))
}

/// Checks the token of a write, and installs it. Do not apply the write unless the result is
/// TENURE_OK. The fence cannot tell a reader's token from a writer's, so never pass a reader's.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_shared_fence_admit(
    fence: *mut tenure_shared_fence,
    offered: u64,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| Ok(unsafe { open(fence) }?.admit(token(offered)?)?))
}

/// Installs a reader's token, so that all earlier writers are rejected. Call it once, and store the
/// new state, before the first read. Returns TENURE_STALE if there is a later writer.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_shared_fence_install_read(
    fence: *mut tenure_shared_fence,
    read_token: u64,
) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| Ok(unsafe { open(fence) }?.install_read(reader(read_token)?)?))
}

/// Checks an installed reader's token, and changes nothing. Use the state from the same snapshot as
/// the read. Returns TENURE_STALE if there is a later writer: discard what was read.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_shared_fence_admit_read(
    fence: *const tenure_shared_fence,
    read_token: u64,
) -> tenure_result {
    // SAFETY: the caller follows tenure.h, and the object is only read.
    call(|| Ok(unsafe { open(fence.cast_mut()) }?.admit_read(reader(read_token)?)?))
}

/// Writes the state to store with the data.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_shared_fence_save(
    fence: *const tenure_shared_fence,
    state: *mut tenure_shared_fence_state,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows tenure.h, and the fence is only read.
        let (place, fence) = unsafe { (OutParam::at(state)?, *open(fence.cast_mut())?) };
        place.put(tenure_shared_fence_state {
            highest: fence.highest().map_or(0, Token::get),
            read_at: fence.note().map_or(0, |note| note.at.get()),
            written: fence.note().and_then(|note| note.written).map_or(0, Token::get),
        });
        Ok(())
    })
}

/// Converts a stored token, where 0 means that there is none.
fn optional_token(number: u64) -> Result<Option<Token>, tenure_result> {
    if number == 0 { Ok(None) } else { token(number).map(Some) }
}

fn reader(number: u64) -> Result<ReadToken, tenure_result> {
    ReadToken::new(number).ok_or(TENURE_ERROR_TOKEN)
}
