//! Fences for several named resources: the C functions of the core's `FenceMap`.

use core::ffi::c_char;

use tenure_core::{FenceMap, FenceMapError, Token};
use tenure_dialects::sql::Key;

use crate::{
    boundary::{OutParam, bytes, call},
    input::token,
    opaque::{Opaque, init, open},
    tenure_result::{self, TENURE_FULL, TENURE_STALE},
};

/// The number of resources that a tenure_fence_map can hold.
pub const TENURE_FENCES: usize = 256;

/// A set of fences, looked up by resource name. A full map rejects new names and never evicts one,
/// because a forgotten fence would admit a stale holder. For more resources, store a tenure_fence
/// with each one in a map of your own.
#[repr(C)]
#[derive(Debug)]
pub struct tenure_fence_map {
    opaque: [u64; 2200],
}

impl Opaque for tenure_fence_map {
    /// The key is a hash of the name, so a name of any length takes 32 bytes.
    type Inner = FenceMap<Key, TENURE_FENCES>;

    const MARK: u64 = u64::from_be_bytes(*b"tnFences");
}

/// Initialises an empty map.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_fence_map_init(fences: *mut tenure_fence_map) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| unsafe { init(fences, FenceMap::new()) })
}

/// Like tenure_fence_install(), for the named resource. Returns TENURE_FULL if there is no room for
/// a new name. After tenure_fence_map_init(), call it with the stored token of each resource.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_fence_map_install(
    fences: *mut tenure_fence_map,
    name: *const c_char,
    name_length: usize,
    offered: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (fences, name) = unsafe { (open(fences)?, bytes(name.cast(), name_length)?) };
        Ok(fences.install(Key::of(name), token(offered)?)?)
    })
}

/// Like tenure_fence_admit(), for the named resource. Returns TENURE_FULL if there is no room for a
/// new name.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_fence_map_admit(
    fences: *mut tenure_fence_map,
    name: *const c_char,
    name_length: usize,
    offered: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (fences, name) = unsafe { (open(fences)?, bytes(name.cast(), name_length)?) };
        Ok(fences.admit(Key::of(name), token(offered)?)?)
    })
}

/// Like tenure_fence_highest(), for the named resource. Writes 0 for an unknown name.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_fence_map_highest(
    fences: *const tenure_fence_map,
    name: *const c_char,
    name_length: usize,
    highest: *mut u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows tenure.h, and the object is only read.
        let (fences, name) =
            unsafe { (open(fences.cast_mut())?, bytes(name.cast(), name_length)?) };
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let place = unsafe { OutParam::at(highest) }?;
        place.put(fences.highest(&Key::of(name)).map_or(0, Token::get));
        Ok(())
    })
}

/// Removes a resource's fence. Do this only when none of its older holders can still write.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_fence_map_remove(
    fences: *mut tenure_fence_map,
    name: *const c_char,
    name_length: usize,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let (fences, name) = unsafe { (open(fences)?, bytes(name.cast(), name_length)?) };
        fences.remove(&Key::of(name));
        Ok(())
    })
}

impl From<FenceMapError> for tenure_result {
    fn from(error: FenceMapError) -> Self {
        match error {
            FenceMapError::Full => TENURE_FULL,
            FenceMapError::Stale(_) | _ => TENURE_STALE,
        }
    }
}
