//! Checks tokens against the fences that a store keeps.

use std::ffi::c_char;

use tenure::{
    Fences, ReadToken, Store as _, StoreError, Token, blocking::Pending, store::Admitting,
};

use crate::{
    boundary::{bytes, call},
    error::{Error, Result},
    handles,
    lease::tenure_client_lease,
    lease_state::{Lease, either},
    status::tenure_client_status,
    store::{OpenStore, tenure_client_store},
};

/// Installs the lease's token at the fence that is named after its lock, in the lock's store, so that
/// earlier holders are rejected from then on. Call it once, before reading the protected data. Returns
/// TENURE_CLIENT_STALE_TOKEN if a later holder has installed its own.
///
/// It works for every kind of lease: readers reject earlier writers but not each other, a permit has
/// the fence of its slot, and a multi-lock has the fence of each member.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_install_fence(lease: tenure_client_lease) -> tenure_client_status {
    call(|| {
        let lease = handles::get::<Lease>(lease.id)?;
        Ok(lease.with(|any| either!(any, guard => guard.install_fence()))??)
    })
}

/// Returns TENURE_CLIENT_STALE_TOKEN if the same fence has seen a later holder. One can still get in
/// between this check and a write; only a check in the write's own transaction prevents that.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_check_fence(lease: tenure_client_lease) -> tenure_client_status {
    call(|| {
        let lease = handles::get::<Lease>(lease.id)?;
        Ok(lease.with(|any| either!(any, guard => guard.check_fence()))??)
    })
}

/// For a service that receives tokens: checks a writer's `token` at the fence `resource` in `store`,
/// and raises the fence to it. This also installs a new holder's token. Returns
/// TENURE_CLIENT_STALE_TOKEN if the fence has seen a later reader or writer.
///
/// A check and a later write are not atomic: a later holder can still get in between them. Only a
/// check in the write's own transaction prevents that.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_fence_admit(
    store: tenure_client_store,
    resource: *const c_char,
    resource_length: usize,
    token: u64,
) -> tenure_client_status {
    // SAFETY: the header requires valid pointers.
    call(|| unsafe {
        request_fence(
            store,
            resource,
            resource_length,
            Token::new(token),
            |fences, resource, token| fences.admit(resource, token),
        )
    })
}

/// Installs a reader's token at the fence `resource`, so that earlier writers are rejected. Returns
/// TENURE_CLIENT_STALE_TOKEN if the fence has seen a later writer.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_fence_install_read(
    store: tenure_client_store,
    resource: *const c_char,
    resource_length: usize,
    read_token: u64,
) -> tenure_client_status {
    // SAFETY: the header requires valid pointers.
    call(|| unsafe {
        request_fence(
            store,
            resource,
            resource_length,
            ReadToken::new(read_token),
            |fences, name, token| fences.install_read(name, token),
        )
    })
}

/// Checks an installed reader's token after a read, and changes nothing. Returns
/// TENURE_CLIENT_STALE_TOKEN if the fence has seen a later writer.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_fence_admit_read(
    store: tenure_client_store,
    resource: *const c_char,
    resource_length: usize,
    read_token: u64,
) -> tenure_client_status {
    // SAFETY: the header requires valid pointers.
    call(|| unsafe {
        request_fence(
            store,
            resource,
            resource_length,
            ReadToken::new(read_token),
            |fences, name, token| fences.admit_read(name, token),
        )
    })
}

/// Checks the arguments, sends `request` to the store's fences, and waits for the result.
///
/// # Safety
///
/// `resource` is NULL, or points to `length` bytes.
unsafe fn request_fence<T>(
    store: tenure_client_store,
    resource: *const c_char,
    length: usize,
    token: Option<T>,
    request: for<'a> fn(&'a dyn Fences, &'a [u8], T) -> Admitting<'a>,
) -> Result {
    let store = handles::get::<OpenStore>(store.id)?;
    // SAFETY: guaranteed by the caller.
    let resource = unsafe { bytes("resource", resource, length) }?;
    if resource.is_empty() {
        return Err(Error::argument("a fence needs a name of at least one byte"));
    }
    let token = token.ok_or_else(Error::invalid_token)?;
    let fences = store.client.fences().ok_or_else(|| {
        StoreError::unsupported("this store has no fences: check the token at the resource")
    })?;
    Ok(Pending::new(request(fences, resource, token)).wait()?)
}
