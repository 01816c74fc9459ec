use tenure_dialects::postgres::{SCHEMA, settings::Concern};
use tenure_store::{ConnectError, StoreError};
use tokio_postgres::error::SqlState;

use crate::{
    address::Address, failure::not_connected, lease::within_patience, scope::Scope,
    session::Session,
};

/// Keeps a later `init` of another schema from adding a second token counter.
const MARK_ADVISORY: &str =
    "COMMENT ON COLUMN tenure_v1_intact.one IS 'Tenure: this schema counts advisory locks'";

/// Creates Tenure's tables and functions in the first schema of the search path.
///
/// It can be called repeatedly and concurrently. Existing data is kept, and existing objects must
/// belong to the user. The token counter for advisory locks is omitted if another schema's counter
/// is in use, because a database must have only one.
///
/// # Errors
///
/// [`ConnectError::Invalid`] for an invalid URL. [`ConnectError::Unreachable`] if the server does
/// not respond within 5 s or refuses, for example because the user may not create tables.
/// [`ConnectError::Unsafe`] for a `postgres+advisory://` URL if another schema has a token counter.
pub async fn init(url: &str) -> Result<(), ConnectError> {
    let address = Address::parse(url)?;
    within_patience(&address, async {
        let session = Session::open(&address, ()).await.map_err(ConnectError::Unreachable)?;
        if address.advisory {
            let scope = Scope::read(&session).await.map_err(ConnectError::Unreachable)?;
            if scope.has_other_counter() {
                let text = Concern::CounterElsewhere.text();
                return Err(ConnectError::Unsafe(format!("{text}; found: {}", scope.counters())));
            }
        }
        let mark = if address.advisory { MARK_ADVISORY } else { "" };
        let created = session.client().batch_execute(&format!("{SCHEMA}{mark}")).await;
        created.map_err(|error| {
            ConnectError::Unreachable(match error.code() {
                Some(&SqlState::INSUFFICIENT_PRIVILEGE) => StoreError::refused(format!(
                    "{address}: this user may not create the tables: it needs CREATE on the schema (GRANT CREATE \
                     ON SCHEMA public TO ...), and to own those that are there already"
                )),
                _ => not_connected(&address, &error),
            })
        })
    })
    .await
}
