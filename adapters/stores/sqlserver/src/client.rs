//! Executes statements with the client library.

use std::{borrow::Cow, fmt, pin::Pin, time::Duration};

use mssql_tds::{
    connection::tds_client::{ResultSet as _, TdsClient},
    connection_provider::tds_connection_provider::TdsConnectionProvider,
    datatypes::{column_values::ColumnValues, sql_string::SqlString, sqltypes::SqlType},
    error::Error,
    message::parameters::rpc_parameters::{RpcParameter, StatusFlags},
};
use tenure_dialects::sqlserver::SESSION;
use tenure_store::{ConnectError, StoreError};
use tenure_support::{
    server_text,
    sql::{Channel, Client, Datum, Response, connection_lost},
};

use crate::{
    address::Address,
    error::{connect_error, server_error},
};

/// The client library's futures are nested so deeply that they exceed the compiler's limits unless
/// their type is erased.
type Boxed<'a, T> = Pin<Box<dyn Future<Output = Result<T, Error>> + Send + 'a>>;

/// One of Tenure's own connections.
pub(crate) struct Connection {
    client: TdsClient,
    address: Address,
}

impl Connection {
    /// Logs in and applies Tenure's session settings.
    pub(crate) async fn open(address: &Address) -> Result<Self, ConnectError> {
        let address = &address.with_current_password();
        let opening: Boxed<'_, _> = Box::pin(async move {
            let provider = TdsConnectionProvider::new();
            let source = address.data_source();
            let mut context = address.context();
            let copy = address.certificate.as_ref().and_then(|certificate| certificate.copy());
            if let Some(copy) = &copy {
                context.encryption_options.server_certificate = Some(copy.to_path_buf());
            }
            provider.create_client(context, &source, None).await
        });
        let client = opening.await.map_err(|error| connect_error(address, &error))?;
        let mut connection = Self { client, address: address.clone() };
        connection.run_batch(SESSION).await?;
        Ok(connection)
    }

    /// Executes a batch directly, so that its settings and locks outlast it.
    pub(crate) async fn run_batch(&mut self, text: &str) -> Result<(), ConnectError> {
        let client = &mut self.client;
        let running: Boxed<'_, ()> = Box::pin(async move {
            client.execute(text.to_owned(), ()).await?;
            client.close_query().await
        });
        running.await.map_err(|error| connect_error(&self.address, &error))
    }
}

impl Channel for Connection {
    async fn query(
        &mut self,
        text: Cow<'static, str>,
        values: Vec<Datum>,
    ) -> Result<Response, StoreError> {
        let result = rows(&mut self.client, &text, parameters(values), usize::MAX).await;
        response(&self.address, Some(self.address.password()), result)
    }
}

impl Client for Connection {
    /// The error numbers with which a secondary replica refuses a request.
    const NOT_PRIMARY: &[u32] = &[3906, 976, 978, 979];

    /// The error number that means that a proxy has reset or replaced the session, so its locks are
    /// gone.
    const FATAL: &[u32] = &[50_019];

    async fn ping(&mut self) -> bool {
        matches!(first_row(&mut self.client, "SELECT 1;", Vec::new()).await, Ok(Some(_)))
    }

    /// Returns the default of the server's Keep Alive setting, after which it checks a silent
    /// client's connection. A session cannot change it.
    fn fixed_silence_limit(&self) -> Option<Duration> {
        Some(Duration::from_secs(30))
    }

    async fn shut_down(&mut self) {
        let closing: Boxed<'_, ()> = Box::pin(self.client.close_connection());
        let _ = closing.await;
    }
}

impl fmt::Display for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}

/// The caller's connection, in a transaction.
pub(crate) struct CallersTransaction<'a>(pub(crate) &'a mut TdsClient);

impl<'a> CallersTransaction<'a> {
    /// Refuses a connection without a transaction, where a lock would end with its statement.
    pub(crate) fn of(client: &'a mut TdsClient) -> Result<Self, StoreError> {
        if client.has_active_transaction() {
            return Ok(Self(client));
        }
        Err(StoreError::refused("the connection has no transaction: begin one first"))
    }
}

impl Channel for CallersTransaction<'_> {
    async fn query(
        &mut self,
        text: Cow<'static, str>,
        values: Vec<Datum>,
    ) -> Result<Response, StoreError> {
        let result = rows(self.0, &text, parameters(values), 1).await;
        response(self, None, result)
    }
}

impl fmt::Display for CallersTransaction<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the transaction")
    }
}

/// Executes one statement, and returns its first row.
pub(crate) fn first_row<'a>(
    client: &'a mut TdsClient,
    text: &'a str,
    parameters: Vec<RpcParameter>,
) -> Boxed<'a, Option<Vec<ColumnValues>>> {
    Box::pin(async move { Ok(rows(client, text, parameters, 1).await?.pop()) })
}

/// Executes one statement with `sp_executesql`, and returns up to `limit` rows of its first result.
fn rows<'a>(
    client: &'a mut TdsClient,
    text: &'a str,
    parameters: Vec<RpcParameter>,
    limit: usize,
) -> Boxed<'a, Vec<Vec<ColumnValues>>> {
    Box::pin(async move {
        client.execute_sp_executesql(text.to_owned(), parameters, ()).await?;
        let has_rows = client.on_rows() || client.advance_to_rows().await?;
        let mut rows = Vec::new();
        while has_rows
            && rows.len() < limit
            && let Some(row) = client.next_row().await?
        {
            rows.push(row);
        }
        client.close_query().await?;
        Ok(rows)
    })
}

fn response(
    server: &impl fmt::Display,
    password: Option<&str>,
    result: Result<Vec<Vec<ColumnValues>>, Error>,
) -> Result<Response, StoreError> {
    match result {
        Ok(rows) if rows.is_empty() => Ok(Response::Done { changed: 0, last_id: 0 }),
        Ok(rows) => Ok(Response::Rows(
            rows.into_iter().map(|row| row.into_iter().map(cell).collect()).collect(),
        )),
        Err(Error::SqlServerError { diagnostics }) => {
            Ok(Response::Error(server_error(&diagnostics, password)))
        }
        Err(error) => Err(connection_lost(server, &server_text(&error.to_string(), password))),
    }
}

/// Converts the values to parameters. The declared types do not depend on a value's length, so
/// that the server reuses its plan.
fn parameters(values: Vec<Datum>) -> Vec<RpcParameter> {
    let parameter = |(index, datum)| {
        let value = match datum {
            Datum::Null => SqlType::BigInt(None),
            Datum::Integer(number) => SqlType::BigInt(Some(number)),
            Datum::Bytes(bytes) if bytes.len() > 8000 => SqlType::VarBinaryMax(Some(bytes)),
            Datum::Bytes(bytes) => SqlType::VarBinary(Some(bytes), 8000),
            Datum::Text(text) => SqlType::NVarchar(Some(SqlString::from_utf8_string(text)), 4000),
        };
        RpcParameter::new(Some(format!("@p{}", index + 1)), StatusFlags::NONE, value)
    };
    values.into_iter().enumerate().map(parameter).collect()
}

#[expect(clippy::wildcard_enum_match_arm, reason = "Tenure's statements return no other type")]
fn cell(value: ColumnValues) -> Datum {
    match value {
        ColumnValues::TinyInt(number) => Datum::Integer(number.into()),
        ColumnValues::SmallInt(number) => Datum::Integer(number.into()),
        ColumnValues::Int(number) => Datum::Integer(number.into()),
        ColumnValues::BigInt(number) => Datum::Integer(number),
        ColumnValues::Bytes(bytes) => Datum::Bytes(bytes),
        _ => Datum::Null,
    }
}
