//! The emulators that the tests share, and a separate container or table for each test.

use std::sync::{
    Arc, Mutex, PoisonError, Weak,
    atomic::{AtomicUsize, Ordering},
};

use tenure_cosmos::{RecordStore, init};
use tenure_servers::{Server, azurite, cosmos, url};

/// The container or table in which one test keeps its records.
pub(crate) struct TestCollection {
    server: Arc<Server>,
    scheme: &'static str,
    name: String,
}

impl TestCollection {
    /// Creates a Cosmos DB container and an Azure table.
    pub(crate) async fn in_each() -> [Self; 2] {
        [Self::in_cosmos().await, Self::create(Self::missing_table()).await]
    }

    pub(crate) async fn in_cosmos() -> Self {
        Self::create(Self::missing_container()).await
    }

    /// Names a container that does not exist yet.
    pub(crate) fn missing_container() -> Self {
        static SERVER: Mutex<Weak<Server>> = Mutex::new(Weak::new());
        Self::on(&SERVER, || cosmos::start().unwrap(), "cosmos+http")
    }

    /// Names a table that does not exist yet.
    pub(crate) fn missing_table() -> Self {
        static SERVER: Mutex<Weak<Server>> = Mutex::new(Weak::new());
        Self::on(&SERVER, || azurite::start_tables().unwrap(), "azure-table+http")
    }

    async fn create(collection: Self) -> Self {
        init(&collection.url()).await.unwrap();
        collection
    }

    /// Names a new collection on the server in `shared`, which `start` starts if none is running.
    fn on(shared: &Mutex<Weak<Server>>, start: fn() -> Server, scheme: &'static str) -> Self {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let name = format!("test{}", COUNT.fetch_add(1, Ordering::Relaxed));
        let mut shared = shared.lock().unwrap_or_else(PoisonError::into_inner);
        let server = shared.upgrade().unwrap_or_else(|| Arc::new(start()));
        *shared = Arc::downgrade(&server);
        Self { server, scheme, name }
    }

    pub(crate) fn url(&self) -> String {
        self.url_at(self.server.port())
    }

    /// Returns the URL with another port, such as a proxy's.
    pub(crate) fn url_at(&self, port: u16) -> String {
        url(self.scheme, &[port]).replace("/locks", &format!("/{}", self.name))
    }

    pub(crate) fn port(&self) -> u16 {
        self.server.port()
    }

    pub(crate) async fn store(&self) -> RecordStore {
        RecordStore::connect(&self.url()).await.unwrap()
    }
}
