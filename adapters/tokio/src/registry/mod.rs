//! Finds the store for an address. These functions run on the caller's tokio runtime.

mod provider;
mod providers;

use std::sync::Arc;

use tenure_store::{ConnectError, ErrorKind, Store, StoreAddress, StoreError};

#[cfg(feature = "testing")]
pub(crate) use self::providers::open_memory;
use self::{
    provider::{Client, Provider},
    providers::PROVIDERS,
};
use crate::warnings;

pub(crate) async fn open(address: &str) -> Result<Arc<dyn Store>, ConnectError> {
    let address = StoreAddress::parse(address)?;
    let store = (client(address.scheme())?.connect)(address.clone()).await;
    store.map_err(|error| mention_spaces(error, &address))
}

/// Like [`open`], but creates no folder, file or table on this machine.
pub(crate) async fn open_existing(address: &str) -> Result<Arc<dyn Store>, ConnectError> {
    match providers::open_existing(&StoreAddress::parse(address)?).await? {
        Some(store) => Ok(store),
        None => open(address).await,
    }
}

pub(crate) async fn init(address: &str) -> Result<(), ConnectError> {
    let address = StoreAddress::parse(address)?;
    let client = client(address.scheme())?;
    let result = match client.init {
        Some(init) => init(address.clone()).await,
        // Success must mean that the store is ready, so a wrong address still fails.
        None => (client.connect)(address.clone()).await.map(drop),
    };
    result.map_err(|error| mention_spaces(error, &address))
}

/// Extends the error of a refused login if the password in its file starts or ends with white
/// space, which an editor does not show.
fn mention_spaces(error: ConnectError, address: &StoreAddress) -> ConnectError {
    let ConnectError::Unreachable(cause) = &error else { return error };
    if cause.kind() == ErrorKind::Authentication
        && let Ok((_, Some(file))) =
            StoreAddress::resolve_rotating(address.scheme(), address.expose())
        && let password = file.current()
        && password.expose().trim() != password.expose()
    {
        let text =
            format!("{cause} (the password in `password_file` starts or ends with white space)");
        let mut refusal = StoreError::new(cause.failure(), text).with_kind(cause.kind());
        if let Some(code) = cause.code() {
            refusal = refusal.with_code(code);
        }
        return ConnectError::Unreachable(refusal);
    }
    error
}

pub(crate) fn schema(address: &str) -> Result<String, ConnectError> {
    let trimmed = address.trim();
    let is_scheme_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"+-_".contains(&byte);
    let is_scheme = !trimmed.is_empty() && trimmed.bytes().all(is_scheme_byte);
    let address = if is_scheme {
        StoreAddress::parse(&format!("{trimmed}://"))?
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
    let store = open(address).await?;
    warnings::log(&*store);
    match store.pruner() {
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
        // The released binaries do not include SQL Server, so its users may need the commands to
        // build Tenure.
        let commands = if *feature == "sqlserver" {
            ". In Tenure's repository, run `cargo install --locked --path cli --features sqlserver` \
             for the command, `cargo xtask dotnet pack --features default,sqlserver` for .NET, or \
             `cargo xtask c install PREFIX --features default,sqlserver` for C and Go"
        } else {
            ""
        };
        ConnectError::Invalid(format!(
            "this program was built without {name}: build it with Tenure's cargo feature \
             `{feature}` (--features {feature}){commands}"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_scheme_is_a_clean_form_and_has_one_provider() {
        for entry in PROVIDERS {
            for scheme in entry.schemes {
                assert_eq!(StoreAddress::parse(&format!("{scheme}://")).unwrap().scheme(), *scheme);
                assert!(std::ptr::eq(provider(scheme).unwrap(), entry), "{scheme}");
                if let Err(missing) = client(scheme) {
                    assert!(missing.to_string().contains(&format!("`{}`", entry.feature)));
                }
            }
        }
    }

    #[cfg(feature = "memory")]
    #[tokio::test]
    async fn memory_stores_are_shared_by_name_and_need_no_upkeep() {
        use crate::lock::Lock;

        let lock = async |address| Lock::new(open(address).await.unwrap(), "n").unwrap();
        let _held = lock("memory://shared").await.acquire().await.unwrap();
        assert!(lock(" MEMORY://shared/").await.try_acquire().await.is_err());
        assert!(lock("memory://other").await.try_acquire().await.is_ok());
        init("memory://shared").await.unwrap();
        assert_eq!(prune("memory://shared").await.unwrap(), 0);
    }
}
