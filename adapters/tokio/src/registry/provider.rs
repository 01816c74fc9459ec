use std::{pin::Pin, sync::Arc};

use tenure_store::{ConnectError, Store, StoreAddress};

/// One kind of store.
pub(super) struct Provider {
    /// The name in messages.
    pub(super) name: &'static str,
    /// The URL schemes that select it, as they are after parsing.
    pub(super) schemes: &'static [&'static str],
    /// The cargo feature that provides its client.
    pub(super) feature: &'static str,
    /// The form of its address, if the list of stores in a message should show it.
    pub(super) usage: Option<&'static str>,
    /// Whether a lock leaves a record behind when it is released.
    pub(super) keeps_free_locks: bool,
    /// `None` if the feature is off.
    pub(super) client: Option<Client>,
}

/// The functions of a store whose cargo feature is on.
pub(super) struct Client {
    pub(super) connect: fn(StoreAddress) -> Task<Arc<dyn Store>>,
    /// `None` if the store needs nothing created.
    pub(super) init: Option<fn(StoreAddress) -> Task<()>>,
    /// The SQL that `init` runs.
    pub(super) schema: Option<fn() -> String>,
}

pub(super) type Task<T> = Pin<Box<dyn Future<Output = Result<T, ConnectError>> + Send>>;

/// Builds a provider's `client` from the store's functions, if `feature` is on.
macro_rules! client {
    ($feature:literal, $connect:path $(, init: $init:path $(, schema: $schema:expr)?)?) => {{
        #[cfg(feature = $feature)]
        let client = Some($crate::registry::provider::Client {
            connect: |address| {
                Box::pin(async move {
                    Ok(std::sync::Arc::new($connect(address.expose()).await?) as _)
                })
            },
            init: client!(@some $(|address| Box::pin(async move { $init(address.expose()).await }))?),
            schema: client!(@some $($($schema)?)?),
        });
        #[cfg(not(feature = $feature))]
        let client = None;
        client
    }};
    (@some) => { None };
    (@some $value:expr) => { Some($value) };
}

pub(super) use client;
