//! Finds the store for an address. These functions run on the caller's tokio runtime.

mod provider;
mod providers;

use std::sync::Arc;

use tenure_store::{ConnectError, Store, StoreAddress};

use self::{
    provider::{Client, Provider},
    providers::PROVIDERS,
};

pub(crate) async fn open(address: &str) -> Result<Arc<dyn Store>, ConnectError> {
    let address = StoreAddress::parse(address)?;
    (client(address.scheme())?.connect)(address).await
}

pub(crate) async fn init(address: &str) -> Result<(), ConnectError> {
    let address = StoreAddress::parse(address)?;
    let client = client(address.scheme())?;
    match client.init {
        Some(init) => init(address).await,
        // Success must mean that the store is ready, so a wrong address still fails.
        None => (client.connect)(address).await.map(drop),
    }
}

pub(crate) fn schema(address: &str) -> Result<String, ConnectError> {
    let is_scheme =
        address.trim().bytes().all(|b| b.is_ascii_alphanumeric() || b"+-_".contains(&b));
    let address = if is_scheme && !address.trim().is_empty() {
        StoreAddress::parse(&format!("{}://", address.trim()))?
    } else {
        StoreAddress::parse(address)?
    };
    match client(address.scheme())?.schema {
        Some(schema) => Ok(schema()),
        None => Err(ConnectError::Invalid(format!(
            "{} is not an SQL database and has no schema; `init` creates whatever it needs",
            provider(address.scheme())?.name
        ))),
    }
}

pub(crate) async fn prune(address: &str) -> Result<u64, ConnectError> {
    let provider = provider(StoreAddress::parse(address)?.scheme())?;
    match open(address).await?.pruner() {
        Some(pruner) => pruner.prune().await.map_err(ConnectError::Unreachable),
        None if provider.keeps_free_locks => Err(ConnectError::Invalid(format!(
            "{} cannot be pruned, because the record of each name holds its token counter: use a \
             fixed set of names",
            provider.name
        ))),
        None => Ok(0),
    }
}

fn provider(scheme: &str) -> Result<&'static Provider, ConnectError> {
    PROVIDERS.iter().find(|provider| provider.schemes.contains(&scheme)).ok_or_else(|| {
        let forms: Vec<_> = PROVIDERS.iter().filter_map(|provider| provider.usage).collect();
        ConnectError::Invalid(format!(
            "there is no store for {scheme}:// URLs: write one of {}",
            forms.join(", ")
        ))
    })
}

fn client(scheme: &str) -> Result<&'static Client, ConnectError> {
    let Provider { name, feature, client, .. } = provider(scheme)?;
    client.as_ref().ok_or_else(|| {
        ConnectError::Invalid(format!(
            "this program was built without {name}: build it with Tenure's cargo feature \
             `{feature}` (--features {feature})"
        ))
    })
}
