//! A container of one test's own, and a plain client for it.

use std::sync::{
    Arc, Mutex, PoisonError, Weak,
    atomic::{AtomicUsize, Ordering},
};

use bytes::Bytes;
use tenure_azure::{
    Answer,
    storage::{Account, Service, ServiceRequest},
};
use tenure_azure_blob::{AzureBlobStore, init};
use tenure_servers::{Server, azurite, url};

/// On a server that the tests share.
pub(crate) struct Container {
    server: Arc<Server>,
    name: String,
}

impl Container {
    pub(crate) async fn new() -> Self {
        let container = Self::missing();
        init(&container.url()).await.unwrap();
        container
    }

    /// One that was not created.
    pub(crate) fn missing() -> Self {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let name = format!("test-{}", COUNT.fetch_add(1, Ordering::Relaxed));
        Self { server: shared(), name }
    }

    pub(crate) fn url(&self) -> String {
        let url = url("azure-blob+http", &[self.server.port()]);
        url.replace("/locks", &format!("/{}", self.name))
    }

    pub(crate) async fn store(&self) -> AzureBlobStore {
        AzureBlobStore::connect(&self.url()).await.unwrap()
    }

    /// Sends a request about a blob, as any client might.
    pub(crate) async fn send(
        &self,
        method: &str,
        blob_and_query: &str,
        headers: &str,
        body: impl Into<Bytes>,
    ) -> Answer {
        let (account, container) = Account::parse(Service::Blob, &self.url(), None).unwrap();
        let (blob, query) = blob_and_query.split_once('?').unwrap_or((blob_and_query, ""));
        let path = &format!("/{container}/{blob}");
        let headers = &format!("x-ms-version: 2021-12-02\n{headers}");
        account
            .ask(ServiceRequest { method, path, query, headers, body: body.into() })
            .await
            .unwrap()
    }
}

/// One server for all the tests that run at a time.
fn shared() -> Arc<Server> {
    static SHARED: Mutex<Weak<Server>> = Mutex::new(Weak::new());
    let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(server) = shared.upgrade() {
        return server;
    }
    let server = Arc::new(azurite::start_blobs().unwrap());
    *shared = Arc::downgrade(&server);
    server
}
