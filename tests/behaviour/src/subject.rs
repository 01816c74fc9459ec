use std::{fmt, pin::Pin, sync::Arc};

use anyhow::Result;
use tenure::Store;

use crate::{
    rig::{Error, Rig},
    traits::Traits,
};

/// A client of a store, with connections of its own.
pub(crate) type Client = Arc<dyn Store>;

type Connecting = Pin<Box<dyn Future<Output = Result<Client, Error>> + Send>>;

/// A store to test.
#[derive(Clone)]
#[must_use]
pub struct Subject {
    pub(crate) name: &'static str,
    pub(crate) traits: Traits,
    pub(crate) tickets: bool,
    start: Arc<dyn Fn() -> Result<Box<dyn Rig>, Error> + Send + Sync>,
    connect: Arc<dyn Fn(String) -> Connecting + Send + Sync>,
}

impl Subject {
    /// Describes a store with [`Traits::BASIC`] and an empty address. Each call of `connect` must
    /// return a new client of the store at the given address.
    pub fn new<S, E, F>(
        name: &'static str,
        connect: impl Fn(String) -> F + Send + Sync + 'static,
    ) -> Self
    where
        S: Store,
        E: Into<Error>,
        F: Future<Output = Result<S, E>> + Send + 'static,
    {
        let connect = Arc::new(move |address| -> Connecting {
            let connecting = connect(address);
            Box::pin(async { Ok(Arc::new(connecting.await.map_err(Into::into)?) as Client) })
        });
        Self {
            name,
            traits: Traits::BASIC,
            tickets: false,
            start: Arc::new(|| Ok(Box::new(String::new()))),
            connect,
        }
    }

    /// Sets what is expected of the store, which selects the cases.
    pub fn traits(self, traits: Traits) -> Self {
        Self { traits, ..self }
    }

    /// Sets whether the store must support [`tickets`](Store::tickets). The default is `false`.
    pub fn tickets(self, tickets: bool) -> Self {
        Self { tickets, ..self }
    }

    /// Tests a store that is already running at `address`.
    pub fn address(self, address: impl Into<String>) -> Self {
        let address = address.into();
        self.rig(move || Ok::<_, Error>(address.clone()))
    }

    /// Tests servers that `start` launches. It is called outside any async runtime.
    pub fn rig<R: Rig + 'static, E: Into<Error>>(
        self,
        start: impl Fn() -> Result<R, E> + Send + Sync + 'static,
    ) -> Self {
        Self { start: Arc::new(move || Ok(Box::new(start().map_err(Into::into)?))), ..self }
    }

    pub(crate) fn start(&self) -> Result<Arc<dyn Rig>> {
        (self.start)().map(Arc::from).map_err(anyhow::Error::from_boxed)
    }

    pub(crate) async fn connect(&self, address: &str) -> Result<Client> {
        (self.connect)(address.to_owned()).await.map_err(anyhow::Error::from_boxed)
    }
}

impl fmt::Debug for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut subject = f.debug_struct("Subject");
        subject.field("name", &self.name).field("traits", &self.traits).finish_non_exhaustive()
    }
}
