use tenure_core::Failure;
use tenure_dialects::postgres::{SCHEMA, settings::SettingsIssue};
use tenure_store::{ConnectError, ErrorKind};
use tenure_support::connecting;
use tokio_postgres::error::SqlState;

use crate::{
    address::Address,
    errors::{not_connected, quote},
    scope::Scope,
    session::Session,
};

/// Keeps a later `init` of another schema from adding a second token counter.
const MARK_ADVISORY: &str =
    "COMMENT ON COLUMN tenure_v1_intact.one IS 'Tenure: this schema counts advisory locks';\n";

/// Returns the SQL script that [`init`] runs, for a migration tool. Set `advisory` if the schema will
/// serve advisory locks; the lease table works either way.
///
/// Run the script in one transaction. It creates its objects in the first schema of the search path,
/// and can be run again.
#[must_use]
pub fn schema(advisory: bool) -> String {
    [SCHEMA, if advisory { MARK_ADVISORY } else { "" }].concat()
}

/// Creates Tenure's tables and functions in the first schema of the search path.
///
/// It can be called repeatedly and concurrently. Existing data is kept, and existing objects must
/// belong to the user. The token counter for advisory locks is omitted if another schema's counter
/// is in use, because a database must have only one.
///
/// # Errors
///
/// [`ConnectError::Invalid`] for an invalid URL. [`ConnectError::Unreachable`] if the server does
/// not respond in time or refuses, for example because the user may not create tables.
/// [`ConnectError::Unsafe`] for a `postgres+advisory://` URL if another schema has a token counter.
pub async fn init(url: &str) -> Result<(), ConnectError> {
    let address = Address::parse(url)?;
    connecting::within(&address, address.total_timeout(), async {
        let session = Session::open(&address, ()).await.map_err(ConnectError::Unreachable)?;
        if address.advisory {
            let scope = Scope::read(&session).await.map_err(ConnectError::Unreachable)?;
            if scope.has_other_counter() {
                let text = SettingsIssue::CounterElsewhere.text();
                return Err(ConnectError::Unsafe(format!("{text}; found: {}", scope.counters())));
            }
        }
        let created = session.client().batch_execute(&schema(address.advisory)).await;
        created.map_err(|error| {
            ConnectError::Unreachable(match error.as_db_error() {
                Some(reply) if *reply.code() == SqlState::INSUFFICIENT_PRIVILEGE => {
                    let remedy = "this user needs CREATE on the schema (GRANT CREATE ON SCHEMA \
                                  public TO ...), and must own the tables that already exist";
                    let failure = Failure::Refused { permanent: true, retry_after: None };
                    quote(&address, reply, failure, ErrorKind::Permission, remedy)
                }
                _ => not_connected(&address, &error),
            })
        })
    })
    .await
}
