//! Records who holds a lease, for operators.

use std::sync::Arc;

use futures_util::future::try_join_all;
use tenure_core::{Nonce, Token};
use tenure_store::{HolderInfo, StoreError};
use tokio::time::timeout;

use crate::{
    contention::Demand, context::LockContext, driver::LeaseView, host, process::thread, store_call,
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
    let Some((nonce, token, since)) = lease.grant(host::wall_clock()) else { return };

    let mut info = host::this_process(identity.label.clone(), since);
    if detached {
        info.pid = 0;
        info.detached = true;
    }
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

    let grants = lock.grants(nonce, token);
    let writes = grants.iter().map(|it| admin.record_holder(&it.lock, it.nonce, it.token, &info));

    match timeout(lock.config.attempt_timeout(), try_join_all(writes)).await {
        Ok(result) => result.map(drop),
        Err(_) => Err(store_call::timed_out()),
    }
}
