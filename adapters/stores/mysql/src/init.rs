use tenure_dialects::mysql::{SCHEMA, SESSION};
use tenure_store::ConnectError;
use tenure_support::connecting;

use crate::{address::Address, client::Connection, counters::Counters};

/// Returns the SQL that [`init`] runs, for a migration tool or the `mysql` client. It has several
/// statements, and is safe to run again.
#[must_use]
pub fn schema_sql() -> String {
    SCHEMA.to_owned()
}

/// Creates Tenure's tables in the database that `url` names. Existing tables keep their data and
/// get the columns that they lack. It is safe to call repeatedly and concurrently.
///
/// # Errors
///
/// [`ConnectError::Invalid`] for a malformed URL. [`ConnectError::Unreachable`] if the server does
/// not answer in time or refuses, for example because the user may not create tables.
/// [`ConnectError::Unsafe`] if a `mysql+getlock://` URL would create a token counter while another
/// database on the server has one in use.
pub async fn init(url: &str) -> Result<(), ConnectError> {
    let address = Address::parse(url)?;
    connecting::within(&address, address.connect_timeout, async {
        let mut connection = Connection::log_in(&address).await?;
        connection.run_script(SESSION).await?;
        if address.is_get_lock() {
            refuse_second_counter(&mut connection).await?;
        }
        connection.run_script(SCHEMA).await
    })
    .await
}

/// Fails if this database has no counter table yet, and another one on the server is in use.
async fn refuse_second_counter(connection: &mut Connection) -> Result<(), ConnectError> {
    let counters = Counters::list(connection).await.map_err(ConnectError::Unreachable)?;
    if counters.own {
        return Ok(());
    }
    match counters.find(connection, None).await.map_err(ConnectError::Unreachable)? {
        None => Ok(()),
        Some(other) => Err(ConnectError::Unsafe(format!(
            "database {other} already counts GET_LOCK tokens on this server, and GET_LOCK names \
             are server-wide, so a second counter could make tokens go back: use that database, \
             or the lease table (mysql://). If the two databases will never share a lock name, \
             create the tables with a mysql:// URL"
        ))),
    }
}
