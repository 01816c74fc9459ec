//! Records who holds a lease, for operators.

use std::{process, sync::Arc, time::SystemTime};

use futures_util::future::try_join_all;
use tenure_core::PermitLease;
use tenure_store::HolderInfo;
use tokio::time::timeout;

use crate::{contention::Demand, driver::LeaseView, process::thread, store_call};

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
    let owned = Arc::clone(context);
    let record = async move {
        let Some(admin) = owned.store.admin() else { return Ok(()) };
        let limit = owned.config.attempt_timeout();
        let slot = owned.slot().map(|(name, token)| (name, PermitLease::slot_nonce(nonce), *token));
        let grants = slot.into_iter().chain([(&owned.name, nonce, token)]);
        let records =
            grants.map(|(name, nonce, token)| admin.record_holder(name, nonce, token, &info));
        let recorded = timeout(limit, try_join_all(records)).await.map(|result| result.map(drop));
        recorded.unwrap_or_else(|_| Err(store_call::timed_out()))
    };
    if !detached && lease.demand() == Demand::Overload {
        return drop(thread::run_to_end(record));
    }
    let recorded =
        if context.background { thread::run(record).await.and_then(|it| it) } else { record.await };
    if let Err(error) = recorded {
        tracing::debug!(lock = %context.name, %error, "the holder was not recorded");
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
