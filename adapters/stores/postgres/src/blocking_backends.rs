//! Finds the backends that hold a name's advisory lock, or the row of its fence.

use std::time::Duration;

use tenure_dialects::{postgres::ON_PRIMARY, sql::Key};
use tenure_store::{BlockingBackend, ConnectError, LockName};
use tenure_support::connecting;
use tokio_postgres::{Client, Error, Row, SimpleQueryMessage, types::Type};

use crate::{address::Address, errors::statement_failed, session::Session};

/// Returns the backends that keep the transaction locks or fenced transactions of `name` waiting. It
/// uses a connection of its own, and needs none of Tenure's tables.
///
/// For a `postgres+advisory://` URL it leaves out the holders of the advisory lock, which are that
/// store's own.
///
/// # Errors
///
/// The URL is invalid, or the server does not answer or refuses.
#[doc(hidden)]
pub async fn blocking_backends(
    url: &str,
    name: &LockName,
) -> Result<Vec<BlockingBackend>, ConnectError> {
    let address = Address::parse(url)?;
    let key = Key::of(name.as_bytes());
    let number = (!address.advisory).then(|| key.number());
    connecting::within(&address, address.total_timeout(), async {
        let session = Session::open(&address, ()).await.map_err(ConnectError::Unreachable)?;
        let found = find(session.client(), key, number).await;
        found.map_err(|error| ConnectError::Unreachable(statement_failed(&address, &error)))
    })
    .await
}

async fn find(
    client: &Client,
    key: Key,
    number: Option<i64>,
) -> Result<Vec<BlockingBackend>, Error> {
    let locker = last_locker_of_fence(client, key).await;
    let query = [ON_PRIMARY, include_str!("blocking_backends.sql")].concat();
    let rows = client.query_typed(&query, &[(&number, Type::INT8), (&locker, Type::TEXT)]).await?;
    rows.iter().map(read).collect()
}

/// Returns the ID of the transaction that has last locked the fence's row. There is none if the table
/// is missing, locked or closed to this user.
async fn last_locker_of_fence(client: &Client, key: Key) -> Option<String> {
    // The statements of one simple query share a transaction, and the setting ends with it.
    let query = format!(
        "SET LOCAL lock_timeout = '1s'; \
         {ON_PRIMARY}SELECT xmax FROM tenure_v1_fence WHERE key = decode('{key}', 'hex')"
    );
    let messages = client.simple_query(&query).await.ok()?;
    messages.iter().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => row.get(0).map(str::to_owned),
        SimpleQueryMessage::CommandComplete(_) | SimpleQueryMessage::RowDescription(_) | _ => None,
    })
}

fn read(row: &Row) -> Result<BlockingBackend, Error> {
    let open_millis: Option<i64> = row.try_get(8)?;
    Ok(BlockingBackend {
        pid: row.try_get(0)?,
        holds_lock: row.try_get(1)?,
        is_shared: row.try_get(2)?,
        holds_fence: row.try_get(3)?,
        is_in_transaction: row.try_get::<_, Option<bool>>(4)?.unwrap_or_default(),
        application: row.try_get(5)?,
        client: row.try_get(6)?,
        state: row.try_get(7)?,
        open_for: open_millis.map(|millis| Duration::from_millis(millis.try_into().unwrap_or(0))),
    })
}
