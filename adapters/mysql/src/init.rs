use mysql_async::{Conn, prelude::Queryable as _};
use tenure_dialects::mysql::SCHEMA;
use tenure_store::ConnectError;

use crate::{
    address::Address, counters::Counters, failure::not_connected, lease::within_patience,
    session::open,
};

/// Creates Tenure's tables in the database that `url` names. Existing tables are left unchanged,
/// so it is safe to call repeatedly and concurrently.
///
/// # Errors
///
/// [`ConnectError::Invalid`] for a malformed URL. [`ConnectError::Unreachable`] if the server does
/// not answer within 5 s or refuses, for example because the user may not create tables.
/// [`ConnectError::Unsafe`] if a `mysql+getlock://` URL would create a token counter while another
/// database on the server has one in use.
pub async fn init(url: &str) -> Result<(), ConnectError> {
    let address = Address::parse(url)?;
    let refused = |error| ConnectError::Unreachable(not_connected(&address, &error));
    within_patience(&address, async {
        let mut connection = open(&address).await.map_err(refused)?;
        if address.is_get_lock() {
            refuse_second_counter(&address, &mut connection).await?;
        }
        connection.query_drop(SCHEMA).await.map_err(refused)
    })
    .await
}

async fn refuse_second_counter(
    address: &Address,
    connection: &mut Conn,
) -> Result<(), ConnectError> {
    let counters = Counters::list(address, connection).await.map_err(ConnectError::Unreachable)?;
    if counters.own {
        return Ok(());
    }
    match counters.find(address, connection, None).await.map_err(ConnectError::Unreachable)? {
        None => Ok(()),
        Some(other) => Err(ConnectError::Unsafe(format!(
            "database {other} already counts GET_LOCK tokens on this server, and GET_LOCK names \
             are server-wide, so a second counter could make tokens go back: use that database, \
             or the lease table (mysql://). If the two databases will never share a lock name, \
             create the tables with a mysql:// URL"
        ))),
    }
}
