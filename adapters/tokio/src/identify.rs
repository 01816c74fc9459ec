//! Records who holds a lease, for operators.

use std::{process, sync::Arc, time::SystemTime};

use futures_util::future::try_join_all;
use tenure_core::{Nonce, PermitLease, Token};
use tenure_store::{HolderInfo, StoreError};
use tokio::time::timeout;

use crate::{
    contention::Demand, context::LockContext, driver::LeaseView, process::thread, store_call,
};

/// Records the holder of `lease`, if its lock asks for that. A failure is only logged.
pub(crate) async fn identify(lease: &LeaseView) {
    record(lease, false).await;
}

/// Like [`identify`], once the lease is detached and no longer belongs to this process.
pub(crate) async fn identify_ticket(lease: &LeaseView) {
    record(lease, true).await;
}

async fn record(lease: &LeaseView, detached: bool) {
    let context = lease.context();
    let Some(identity) = context.identity() else { return };
    #[expect(clippy::disallowed_methods, reason = "the time is shown to people, and times nothing")]
    let now = SystemTime::now();
    let Some((nonce, token, since)) = lease.grant(now) else { return };

    let pid = if detached { 0 } else { process::id() };
    let mut info = HolderInfo::new(host_name(), pid, identity.label.clone(), since);
    info.detached = detached;
    let write = write_holder(Arc::clone(context), nonce, token, info);

    // Under overload, waiting for another round trip would waste the grant.
    if !detached && lease.demand() == Demand::Overload {
        drop(thread::run_to_end(write));
        return;
    }

    let recorded = if context.background {
        thread::run(write).await.and_then(|result| result)
    } else {
        write.await
    };
    if let Err(error) = recorded {
        tracing::debug!(lock = %context.name, %error, "the holder was not recorded");
    }
}

/// Writes `info` for the grant, and for its slot if the lease is a permit.
async fn write_holder(
    lock: Arc<LockContext>,
    nonce: Nonce,
    token: Token,
    info: HolderInfo,
) -> Result<(), StoreError> {
    let Some(admin) = lock.store.admin() else { return Ok(()) };

    let slot = lock.slot().map(|(name, token)| (name, PermitLease::slot_nonce(nonce), *token));
    let grants = slot.into_iter().chain([(&lock.name, nonce, token)]);
    let writes = grants.map(|(name, nonce, token)| admin.record_holder(name, nonce, token, &info));

    match timeout(lock.config.attempt_timeout(), try_join_all(writes)).await {
        Ok(result) => result.map(drop),
        Err(_) => Err(store_call::timed_out()),
    }
}

#[cfg(unix)]
fn host_name() -> String {
    let mut name = [0_u8; HolderInfo::MAX_TEXT + 1];
    // SAFETY: the buffer is valid for writes of its length. After a failure the name is empty.
    unsafe { libc::gethostname(name.as_mut_ptr().cast(), name.len()) };
    String::from_utf8_lossy(name.split(|byte| *byte == 0).next().unwrap_or_default()).into_owned()
}

#[cfg(not(unix))]
fn host_name() -> String {
    std::env::var("COMPUTERNAME").unwrap_or_default()
}
