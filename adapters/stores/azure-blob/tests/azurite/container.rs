//! A separate container for each test, and a plain client for it.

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

/// A container on a server that the tests share.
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

    /// Names a container that does not exist yet.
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

    /// Sends a request for a blob, as a client other than Tenure would.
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

/// Returns the server that concurrent tests share, and starts it if needed.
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
