use tenure_dialects::sqlserver::SCHEMA;
use tenure_store::ConnectError;

use crate::{
    address::Address,
    failure::not_connected,
    lease::within_patience,
    session::{batch, open},
};

/// Creates Tenure's tables in the schema `dbo`, and creates or replaces its procedures. Existing
/// tables are left unchanged, so it is safe to call repeatedly and concurrently.
///
/// # Errors
///
/// [`ConnectError::Invalid`] for a malformed URL. [`ConnectError::Unreachable`] if the server does
/// not answer within 5 s or refuses, for example because the user may not create tables.
pub async fn init(url: &str) -> Result<(), ConnectError> {
    let address = Address::parse(url)?;
    let created = async {
        let mut client = open(&address).await?;
        for text in SCHEMA {
            batch(&mut client, text).await?;
        }
        client.close_connection().await
    };
    let refused = |error| ConnectError::Unreachable(not_connected(&address, &error));
    within_patience(&address, async { created.await.map_err(refused) }).await
}
