use tenure_dialects::sqlserver::{SCHEMA, SCHEMA_END};
use tenure_store::ConnectError;
use tenure_support::connecting;

use crate::{address::Address, client::Connection};

/// Returns the SQL that [`init`] runs, for a migration tool or `sqlcmd`. Lines of `GO` separate its
/// batches, which must run in one session. It is safe to run again.
#[must_use]
pub fn schema_sql() -> String {
    batches().flat_map(|batch| [batch, "GO\n"]).collect()
}

/// Creates Tenure's tables in the schema `dbo`, and creates or replaces its procedures. Existing
/// tables keep their data and get the columns that they lack. It is safe to call repeatedly and
/// concurrently.
///
/// # Errors
///
/// [`ConnectError::Invalid`] for a malformed URL. [`ConnectError::Unreachable`] if the server does
/// not answer in time or refuses, for example because the user may not create tables.
pub async fn init(url: &str) -> Result<(), ConnectError> {
    let address = Address::parse(url)?;
    connecting::within(&address, address.connect_timeout, async {
        let mut connection = Connection::open(&address).await?;
        for batch in batches() {
            connection.run_batch(batch).await?;
        }
        Ok(())
    })
    .await
}

fn batches() -> impl Iterator<Item = &'static str> {
    SCHEMA.into_iter().chain([SCHEMA_END])
}
