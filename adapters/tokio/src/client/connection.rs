//! A client's handle to its store, with the properties that it can report without a request.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use tenure_store::{Admin, ConnectError, Guarantees, Profile, Store, StoreError, TicketScope};

use super::link::{Link, Opener, View};
use crate::{process::thread, store_call};

/// A handle to the store behind a client, or to that store's interface for readers (its *shared
/// view*).
pub(super) struct Connection {
    pub(super) description: Description,
    pub(super) link: Arc<Link>,
    view: View,
    this: Weak<Self>,
}

/// The properties that the store reported when it was first opened.
#[derive(Clone)]
pub(super) struct Description {
    pub(super) profile: Profile,
    pub(super) guarantees: Guarantees,
    pub(super) scope: Option<String>,
    pub(super) nodes: Option<u8>,
    pub(super) has_fences: bool,
    pub(super) has_leaders: bool,
    pub(super) has_renewals: bool,
    pub(super) has_pruner: bool,
    pub(super) has_admin: bool,
    pub(super) has_default_records: bool,
    pub(super) has_job_attempts: bool,
    pub(super) has_permits: bool,
    pub(super) ticket_scope: Option<TicketScope>,
    /// The description of the store's shared view, if it has one.
    shared: Option<Box<Self>>,
}

impl Connection {
    pub(super) async fn open(opener: Opener) -> Result<Arc<Self>, ConnectError> {
        let opening = async move {
            let store = opener().await?;
            let shared = store.shared().map(|view| Box::new(Description::of(&*view)));
            let description = Description { shared, ..Description::of(&*store) };
            Ok(Self::new(description, Arc::new(Link::new(opener, store)), View::Exclusive))
        };
        thread::run(opening).await.map_err(ConnectError::Unreachable)?
    }

    fn new(description: Description, link: Arc<Link>, view: View) -> Arc<Self> {
        Arc::new_cyclic(|this| Self { description, link, view, this: this.clone() })
    }

    pub(super) fn shared_view(&self) -> Option<Arc<Self>> {
        let description = self.description.shared.clone()?;
        Some(Self::new(*description, Arc::clone(&self.link), View::Shared))
    }

    pub(super) fn to_arc(&self) -> Option<Arc<Self>> {
        self.this.upgrade()
    }

    /// Returns the store, if it is open in this process.
    pub(super) fn store(&self) -> Option<Arc<dyn Store>> {
        self.link.store(self.view)
    }

    /// Returns the store if the caller is already on Tenure's thread, and so can use it directly.
    pub(super) fn local_store(&self) -> Option<Arc<dyn Store>> {
        if thread::is_current() { self.store() } else { None }
    }

    /// Runs a request that has `time_left` on Tenure's thread, and opens the store if necessary.
    pub(super) async fn run<T, E, F>(
        &self,
        time_left: Option<Duration>,
        request: impl FnOnce(Arc<dyn Store>) -> F + Send + 'static,
    ) -> Result<T, E>
    where
        T: Send + 'static,
        E: From<StoreError> + Send + 'static,
        F: Future<Output = Result<T, E>> + Send,
    {
        // While the store is closing, only Tenure's own cleanup may use it.
        if self.link.is_closed() && !thread::is_current() {
            return Err(store_call::closed().into());
        }

        let link = Arc::clone(&self.link);
        let view = self.view;
        thread::run(async move {
            let store = link.get_or_open(view, time_left).await?;
            link.until_closed(|| request(store)).await?
        })
        .await?
    }
}

impl Description {
    fn of(store: &dyn Store) -> Self {
        Self {
            profile: store.profile(),
            guarantees: store.guarantees().clone(),
            scope: store.scope().map(str::to_owned),
            nodes: store.nodes().map(|nodes| nodes.count()),
            has_fences: store.fences().is_some(),
            has_leaders: store.leaders().is_some(),
            has_renewals: store.renewals().is_some(),
            has_pruner: store.pruner().is_some(),
            has_admin: store.admin().is_some(),
            has_default_records: store.admin().and_then(Admin::default_records).is_some(),
            has_job_attempts: store.admin().and_then(Admin::job_attempts).is_some(),
            has_permits: store.permits().is_some(),
            ticket_scope: store.tickets().map(|tickets| tickets.ticket_scope().clone()),
            shared: None,
        }
    }
}
