//! The `Store` that a simulated client gives to the library.
//!
//! It sends lock requests to the simulated server, and fence checks to the simulated resource.

use std::{sync::Arc, time::Duration};

use tenure::{
    Failover, Fairness, Fences, Fencing, Guarantees, Inspection, LockName, ReadToken, Sharing,
    Store, StoreError, Tenancy, Token,
};
use tenure_core::{PermitRequest, Waiting};
use tenure_store::{Admitting, Call, Executing, Inspecting, PermitFuture, Permits, Profile};
use tenure_support::locked;

use crate::{
    adapter::{Adapter, Sent},
    report::Seen,
    resource::Access,
    scenario::{Company, ServerKind},
    world::State,
};

/// A store that forwards each call to the client's [`Adapter`].
#[derive(Clone, Debug)]
pub(crate) struct Link {
    adapter: Arc<Adapter>,
    guarantees: Guarantees,
    waiting: Waiting,
    /// Whether its requests are those of a reader.
    shared: bool,
}

impl Link {
    pub(crate) fn new(adapter: Arc<Adapter>) -> Self {
        let (waiting, fairness, sharing) = match adapter.server {
            ServerKind::ReaderList => (Waiting::Poll, Fairness::None, Sharing::Turnstile),
            ServerKind::Etcd | ServerKind::ZooKeeper(_) => {
                (Waiting::Queue, Fairness::Fifo, Sharing::Queued)
            }
        };
        let guarantees =
            Guarantees::new(Fencing::Durable, Tenancy::Term, Failover::Impossible, fairness);
        Self { adapter, guarantees: guarantees.with_sharing(sharing), waiting, shared: false }
    }

    /// Sends an access of the client's current guard to the resource.
    fn access<'a>(&'a self, resource: &'a [u8], access: Access, token: Token) -> Admitting<'a> {
        let network = &self.adapter.network;
        let name = text(resource);
        Box::pin(async move {
            let arrive = |state: &mut State, _| {
                let State { resource, ledger, report, .. } = state;
                let (index, holder) = ledger.current(network.host.id).expect("a guard");
                // Find the part of the guard with this token, preferring the one of this name.
                let named = holder.parts.iter().find(|part| part.name == name);
                let named = named.filter(|part| part.token == Some(token));
                let part = named.or_else(|| holder.parts.iter().find(|p| p.token == Some(token)));
                let part = part.expect("one of the guard's tokens").clone();
                resource.access(&name, (access, token), (index, part), report)
            };
            Ok(network.round_trip("fence", arrive).await??)
        })
    }
}

impl Store for Link {
    fn profile(&self) -> Profile {
        Profile::new(self.waiting, Duration::ZERO)
    }

    fn guarantees(&self) -> &Guarantees {
        &self.guarantees
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move {
            let adapter = Arc::clone(&self.adapter);
            // The request holds a weak reference to this, and so notices if the future is dropped.
            let caller = Arc::new(());
            let turnstile_passed_at = locked(&adapter.turnstile_passed_at).take();
            let sent = Sent {
                name: text(call.lock.as_bytes()),
                request: call.request,
                shared: self.shared,
                notices: call.notices.clone(),
                passed_at: turnstile_passed_at.unwrap_or_else(|| adapter.network.host.time.now()),
                caller: Arc::downgrade(&caller),
            };
            // A request that was sent arrives, even if this future is dropped.
            let reply = tokio::spawn(async move { adapter.execute(sent).await }).await;
            reply.map_err(StoreError::unknown)?
        })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(async move {
            let name = text(lock.as_bytes());
            let turnstile = name.ends_with("~turnstile");
            let read = |state: &mut State, now| {
                let first = state.servers.entries(&name, now).first().copied();
                state.report.count_if(turnstile && first.is_some(), Seen::TurnstileSeen);
                (first, now)
            };
            let (first, read_at) = self.adapter.network.round_trip(&name, read).await?;

            // Remember when a reader passed the turnstile, for the check that writers do not
            // starve.
            let found_turnstile_free = turnstile && first.is_none();
            *locked(&self.adapter.turnstile_passed_at) = found_turnstile_free.then_some(read_at);

            Ok(first.map_or(Inspection::Free, |first| Inspection::Held {
                token: Some(first.token),
                remaining: Some(Duration::from_micros(first.until - read_at)),
                holder: None,
            }))
        })
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        Some(Arc::new(Self { shared: true, ..self.clone() }))
    }

    fn permits(&self) -> Option<&dyn Permits> {
        self.adapter.network.host.plan.whole_permits.then_some(self as _)
    }

    /// Identifies the store to the library. Clients that return the same number share their local
    /// queues, as the tasks of one process do.
    fn instance(&self) -> usize {
        let network = &self.adapter.network;
        match network.host.plan.company {
            Company::InCrowd => network.world.address(),
            Company::Alone | Company::BesideCrowd => Arc::as_ptr(&self.adapter).addr(),
        }
    }
}

impl Permits for Link {
    fn execute_permit<'a>(&'a self, call: Call<'a>, permit: PermitRequest) -> PermitFuture<'a> {
        let adapter = Arc::clone(&self.adapter);
        let name = text(call.lock.as_bytes());
        Box::pin(async move {
            let reply = tokio::spawn(async move { adapter.execute_permit(name, permit).await });
            reply.await.map_err(StoreError::unknown)?
        })
    }
}

impl Fences for Link {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        self.access(resource, Access::Write, token)
    }

    fn install_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        self.access(resource, Access::InstallRead, token.to_grant())
    }

    fn admit_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        self.access(resource, Access::Read, token.to_grant())
    }
}

fn text(name: &[u8]) -> String {
    String::from_utf8_lossy(name).into_owned()
}
