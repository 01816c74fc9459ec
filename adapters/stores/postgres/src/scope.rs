//! Finds the database and the schemas that hold a client's locks and token counter.

use tenure_store::{StoreError, TicketScope};
use tokio_postgres::{Error, Row};

use crate::{address::Address, errors::not_connected, session::Session};

/// Selects the fields of [`Scope`], in their order.
pub(crate) const QUERY: &str = "\
SELECT current_database()::text, current_schema()::text,
    (SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = to_regclass('tenure_v1_lease')),
    ARRAY(SELECT nspname::text FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
        WHERE relname = 'tenure_v1_token' AND relkind = 'S' AND relpersistence <> 't' ORDER BY 1)";

/// The names of the database and its schemas, as the server resolved them.
#[derive(Debug)]
pub(crate) struct Scope {
    pub(crate) database: String,
    /// The schema in which `init` creates the tables.
    first_schema: Option<String>,
    /// The schema of the lease table, if the search path leads to one.
    pub(crate) schema: Option<String>,
    /// The schemas that contain a token counter.
    counters: Vec<String>,
}

impl Scope {
    /// The number of columns that [`QUERY`] returns.
    pub(crate) const COLUMNS: usize = 4;

    pub(crate) async fn read(session: &Session) -> Result<Self, StoreError> {
        let row = session.client().query_typed_one(QUERY, &[]).await;
        row.and_then(|row| Self::from_row(&row))
            .map_err(|error| not_connected(session.address(), &error))
    }

    /// Reads a row that starts with the columns of [`QUERY`].
    pub(crate) fn from_row(row: &Row) -> Result<Self, Error> {
        Ok(Self {
            database: row.try_get(0)?,
            first_schema: row.try_get(1)?,
            schema: row.try_get(2)?,
            counters: row.try_get(3)?,
        })
    }

    /// Returns whether a schema other than the one that `init` uses has a token counter.
    pub(crate) fn has_other_counter(&self) -> bool {
        self.counters.iter().any(|schema| Some(schema) != self.first_schema.as_ref())
    }

    /// Says where the token counters are.
    pub(crate) fn counters(&self) -> String {
        let plural = if self.counters.len() == 1 { "" } else { "s" };
        format!("token counter{plural} in schema{plural} {}", printable(&self.counters.join(", ")))
    }

    /// Describes the scope of leases, which is a schema.
    pub(crate) fn of_leases(&self, address: &Address) -> String {
        let schema = printable(self.schema.as_deref().unwrap_or_default());
        format!("schema {schema} of database {} at {address}", printable(&self.database))
    }

    /// Returns the scope in which the ticket of a transferred lease is valid.
    pub(crate) fn of_tickets(&self, address: &Address) -> TicketScope {
        TicketScope {
            kind: "postgres",
            database: self.database.clone(),
            namespace: self.schema.clone().unwrap_or_default(),
            address: address.to_string(),
        }
    }

    /// Describes the scope of advisory locks, which is a database.
    pub(crate) fn of_advisory_locks(&self, address: &Address) -> String {
        format!("database {} at {address}, {}", printable(&self.database), self.counters())
    }
}

fn printable(name: &str) -> String {
    name.replace(char::is_control, "?")
}
