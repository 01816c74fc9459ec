//! Forwards each call of a store to Tenure's thread.
//!
//! The driver's requests are made on that thread and go straight to the store. Any other call
//! copies its arguments into a task there.

#[cfg(unix)]
use std::os::fd::OwnedFd;
use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Leader, Nonce, PermitRequest, ReadToken, Token};
use tenure_store::{
    Admin, AdminFuture, Admitting, BreakOutcome, Call, DefaultRecords, Executing, Fences,
    Guarantees, HolderInfo, HolderRecord, Inspecting, JobAttempt, JobAttempts, LeaderFuture,
    Leaders, LockName, LockStatus, NodeCall, NodeFuture, Nodes, Page, PermitFuture, Permits,
    Proclaiming, Profile, Pruner, Pruning, RecordedGrant, Renewal, Renewals, Renewing, Store,
    StoreError, forward_store,
};

use super::connection::Connection;

impl Store for Connection {
    forward_store! {
        profile: own,
        guarantees: own,
        scope: own,
        execute: own,
        inspect: own,
        nodes: own,
        fences: own,
        leaders: own,
        renewals: own,
        pruner: own,
        shared: own,
        permits: own,
        // A client's clones share one `Connection`, so its address identifies them.
        instance: default,
        admin: own,
        tickets: own,
        uses_background_thread: own,
        is_closed: own,
        lock_descriptor: own,
    }

    fn profile(&self) -> Profile {
        self.description.profile
    }

    fn guarantees(&self) -> &Guarantees {
        &self.description.guarantees
    }

    fn scope(&self) -> Option<&str> {
        self.description.scope.as_deref()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        if let Some(store) = self.local_store() {
            return Box::pin(async move { self.link.until_closed(|| store.execute(call)).await? });
        }

        let Call { request, time_left, .. } = call;
        let lock = call.lock.clone();
        let notices = call.notices.clone();
        Box::pin(self.run(time_left, move |store| async move {
            store.execute(Call { lock: &lock, request, time_left, notices: &notices }).await
        }))
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        let lock = lock.clone();
        Box::pin(self.run(None, |store| async move { store.inspect(&lock).await }))
    }

    fn nodes(&self) -> Option<&dyn Nodes> {
        self.description.nodes.map(|_| self as _)
    }

    fn fences(&self) -> Option<&dyn Fences> {
        self.description.has_fences.then_some(self as _)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        self.description.has_leaders.then_some(self as _)
    }

    fn renewals(&self) -> Option<Arc<dyn Renewals>> {
        let this = self.to_arc()?;
        self.description.has_renewals.then_some(this as _)
    }

    fn pruner(&self) -> Option<&dyn Pruner> {
        self.description.has_pruner.then_some(self as _)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        self.shared_view().map(|view| view as _)
    }

    fn permits(&self) -> Option<&dyn Permits> {
        self.description.has_permits.then_some(self as _)
    }

    fn tickets(&self) -> Option<&dyn tenure_store::Tickets> {
        self.description.ticket_scope.as_ref().map(|_| self as _)
    }

    fn admin(&self) -> Option<&dyn Admin> {
        self.description.has_admin.then_some(self as _)
    }

    fn uses_background_thread(&self) -> bool {
        true
    }

    fn is_closed(&self) -> bool {
        self.link.is_closed()
    }

    #[cfg(unix)]
    fn lock_descriptor(&self, lock: &LockName) -> Result<Option<OwnedFd>, StoreError> {
        self.store().map_or(Ok(None), |store| store.lock_descriptor(lock))
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut tuple = f.debug_tuple("Client");
        match self.store() {
            Some(store) => tuple.field(&store).finish(),
            None => tuple.finish_non_exhaustive(),
        }
    }
}

impl Nodes for Connection {
    fn count(&self) -> u8 {
        self.description.nodes.unwrap_or(1)
    }

    fn ask<'a>(&'a self, call: NodeCall<'a>) -> NodeFuture<'a> {
        if let Some(store) = self.local_store() {
            return Box::pin(async move {
                let nodes = supported(store.nodes())?;
                self.link.until_closed(|| nodes.ask(call)).await?
            });
        }

        let NodeCall { node, request, time_left, .. } = call;
        let lock = call.lock.clone();
        Box::pin(self.run(Some(time_left), move |store| async move {
            supported(store.nodes())?.ask(NodeCall { node, lock: &lock, request, time_left }).await
        }))
    }
}

impl Permits for Connection {
    fn execute_permit<'a>(&'a self, call: Call<'a>, permit: PermitRequest) -> PermitFuture<'a> {
        if let Some(store) = self.local_store() {
            return Box::pin(async move {
                let permits = supported(store.permits())?;
                self.link.until_closed(|| permits.execute_permit(call, permit)).await?
            });
        }

        let Call { request, time_left, .. } = call;
        let lock = call.lock.clone();
        let notices = call.notices.clone();
        Box::pin(self.run(time_left, move |store| async move {
            let call = Call { lock: &lock, request, time_left, notices: &notices };
            supported(store.permits())?.execute_permit(call, permit).await
        }))
    }
}

impl Renewals for Connection {
    fn renew<'a>(&'a self, renewals: &'a [Renewal<'a>], time_left: Duration) -> Renewing<'a> {
        Box::pin(async move {
            if let Some(local) = self.local_store().and_then(|store| store.renewals()) {
                let results = self.link.until_closing(local.renew(renewals, time_left)).await;
                // Not the kind `Closed`, because a release may still succeed.
                let closing = || fail_all(renewals, &StoreError::unknown("the store is closing"));
                return results.unwrap_or_else(closing);
            }

            let owned: Vec<_> = renewals
                .iter()
                .map(|renewal| (renewal.lock.clone(), renewal.nonce, renewal.term))
                .collect();
            let results = self.run(Some(time_left), move |store| async move {
                let renewals: Vec<_> = owned
                    .iter()
                    .map(|(lock, nonce, term)| Renewal { lock, nonce: *nonce, term: *term })
                    .collect();
                Ok(supported(store.renewals())?.renew(&renewals, time_left).await)
            });
            results.await.unwrap_or_else(|error| fail_all(renewals, &error))
        })
    }
}

impl Fences for Connection {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        let resource = resource.to_vec();
        Box::pin(self.run(None, move |store| async move {
            supported(store.fences())?.install(&resource, token).await
        }))
    }

    fn admit<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        let resource = resource.to_vec();
        Box::pin(self.run(None, move |store| async move {
            supported(store.fences())?.admit(&resource, token).await
        }))
    }

    fn install_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        let resource = resource.to_vec();
        Box::pin(self.run(None, move |store| async move {
            supported(store.fences())?.install_read(&resource, token).await
        }))
    }

    fn admit_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        let resource = resource.to_vec();
        Box::pin(self.run(None, move |store| async move {
            supported(store.fences())?.admit_read(&resource, token).await
        }))
    }

    fn reset_period<'a>(
        &'a self,
        lock: &'a LockName,
        expected: Token,
        new: Token,
    ) -> AdminFuture<'a, bool> {
        let lock = lock.clone();
        Box::pin(self.run(None, move |store| async move {
            supported(store.fences())?.reset_period(&lock, expected, new).await
        }))
    }
}

impl Leaders for Connection {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        let lock = lock.clone();
        let value = value.to_vec();
        Box::pin(self.run(None, move |store| async move {
            supported(store.leaders())?.proclaim(&lock, leader, &value).await
        }))
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        let lock = lock.clone();
        Box::pin(
            self.run(None, |store| async move { supported(store.leaders())?.look(&lock).await }),
        )
    }
}

impl Pruner for Connection {
    fn prune(&self) -> Pruning<'_> {
        Box::pin(self.run(None, |store| async move { supported(store.pruner())?.prune().await }))
    }
}

impl Admin for Connection {
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        nonce: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        let lock = lock.clone();
        let info = info.clone();
        Box::pin(self.run(None, move |store| async move {
            supported(store.admin())?.record_holder(&lock, nonce, token, &info).await
        }))
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        let lock = lock.clone();
        Box::pin(
            self.run(None, |store| async move { supported(store.admin())?.status(&lock).await }),
        )
    }

    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        let prefix = prefix.to_vec();
        let cursor = cursor.map(<[u8]>::to_vec);
        Box::pin(self.run(None, |store| async move {
            supported(store.admin())?.list(&prefix, cursor.as_deref()).await
        }))
    }

    fn break_lock<'a>(&'a self, lock: &'a LockName, token: Token) -> AdminFuture<'a, BreakOutcome> {
        let lock = lock.clone();
        Box::pin(self.run(None, move |store| async move {
            supported(store.admin())?.break_lock(&lock, token).await
        }))
    }

    fn default_records(&self) -> Option<&dyn DefaultRecords> {
        self.description.has_default_records.then_some(self as _)
    }

    fn job_attempts(&self) -> Option<&dyn JobAttempts> {
        self.description.has_job_attempts.then_some(self as _)
    }
}

impl JobAttempts for Connection {
    fn write<'a>(&'a self, lock: &'a LockName, attempt: &'a JobAttempt) -> AdminFuture<'a, ()> {
        let lock = lock.clone();
        let attempt = attempt.clone();
        Box::pin(self.run(None, |store| async move {
            supported(store.admin().and_then(Admin::job_attempts))?.write(&lock, &attempt).await
        }))
    }

    fn read<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, Option<JobAttempt>> {
        let lock = lock.clone();
        Box::pin(self.run(None, |store| async move {
            supported(store.admin().and_then(Admin::job_attempts))?.read(&lock).await
        }))
    }
}

impl DefaultRecords for Connection {
    fn write<'a>(&'a self, records: &'a [HolderRecord]) -> AdminFuture<'a, Option<Duration>> {
        let records = records.to_vec();
        Box::pin(self.run(None, |store| async move {
            supported(store.admin().and_then(Admin::default_records))?.write(&records).await
        }))
    }

    fn erase<'a>(&'a self, grants: &'a [RecordedGrant]) -> AdminFuture<'a, ()> {
        let grants = grants.to_vec();
        Box::pin(self.run(None, |store| async move {
            supported(store.admin().and_then(Admin::default_records))?.erase(&grants).await
        }))
    }

    fn check_readable(&self) -> AdminFuture<'_, ()> {
        Box::pin(self.run(None, |store| async move {
            supported(store.admin().and_then(Admin::default_records))?.check_readable().await
        }))
    }
}

fn supported<T>(feature: Option<T>) -> Result<T, StoreError> {
    feature.ok_or_else(|| StoreError::unsupported("the store no longer supports this request"))
}

/// Returns `error` as the result of each renewal.
fn fail_all<T>(renewals: &[Renewal<'_>], error: &StoreError) -> Vec<Result<T, StoreError>> {
    renewals.iter().map(|_| Err(error.clone())).collect()
}
