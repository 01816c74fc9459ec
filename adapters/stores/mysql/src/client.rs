//! Executes statements with the client library.

use std::{borrow::Cow, fmt, io, net::IpAddr, time::Duration};

use mysql_async::{
    Column, Conn, Error, Opts, OptsBuilder, Params, Row, Statement, Value, consts::ColumnType,
    prelude::Queryable,
};
use tenure_dialects::mysql::{SILENCE, get_lock::ANNOUNCE};
use tenure_store::{ConnectError, StoreError};
use tenure_support::{
    race_connect,
    sql::{Channel, Client, Datum, Response, Rows, connection_lost, silence},
    tcp, tls,
};

use crate::{
    address::Address,
    error::{connect_error, describe, server_error},
};

// The *silence limit* is how long the server keeps the session of a client that sends nothing. The
// dialect's value must equal the shared default.
const _: () = assert!(SILENCE.as_secs() == silence::DEFAULT_LIMIT.as_secs());

/// Selects the seconds after which MariaDB's TCP keepalive gives up, with Linux's defaults for what
/// is not set. A session cannot change these variables. MySQL lacks them, and returns 0.
const KEEPALIVE_LIMIT: &str = "\
SELECT 0 /*M!100303 + IF(@@tcp_keepalive_time, @@tcp_keepalive_time, 7200)
    + IF(@@tcp_keepalive_interval, @@tcp_keepalive_interval, 75)
    * IF(@@tcp_keepalive_probes, @@tcp_keepalive_probes, 9) */";

/// How long one of a host's IP addresses may be silent before the next is tried as well.
const CONNECT_STAGGER: Duration = Duration::from_secs(1);

/// One of Tenure's own connections.
pub(crate) struct Connection {
    pub(crate) conn: Conn,
    address: Address,
    /// Any prepared statement that takes a parameter, for [`Client::shut_down`].
    with_parameter: Option<Statement>,
    keepalive_limit: Option<Duration>,
}

impl Connection {
    /// Logs in. The caller must apply Tenure's session settings next.
    pub(crate) async fn log_in(address: &Address) -> Result<Self, ConnectError> {
        let address = address.with_current_credentials();
        // Boxed, because the future of a login is large.
        let conn = Box::pin(address.log_in(connect)).await;
        let conn = conn.map_err(|error| connect_error(&address, &error))?;
        Ok(Self { conn, address, with_parameter: None, keepalive_limit: None })
    }

    /// Reads the value for [`Client::fixed_silence_limit`], and takes the marker locks of
    /// [`ANNOUNCE`]. Those only inform other clients, so a server that refuses them is still
    /// usable.
    ///
    /// The extra query `also` is sent in the same round trip. Its rows are returned if it
    /// succeeded.
    pub(crate) async fn set_up_for_locks(
        &mut self,
        also: Option<&str>,
    ) -> Result<Option<Rows>, ConnectError> {
        let failed = |error| connect_error(&self.address, &error);
        let statements = [&[KEEPALIVE_LIMIT, ANNOUNCE], also.as_slice()].concat();
        let results = query_together(&mut self.conn, &statements).await;
        let mut results = results.map_err(failed)?.into_iter();
        let rows = results.next().transpose().map_err(failed)?;
        let seconds = rows.and_then(|rows| rows.first()?.get_opt::<u64, _>(0)?.ok());
        self.keepalive_limit = seconds.filter(|seconds| *seconds > 0).map(Duration::from_secs);
        Ok(results.next().and_then(Result::ok).map(|rows| rows.into_iter().map(cells).collect()))
    }

    /// Prepares a statement, which the client library then keeps.
    pub(crate) async fn prepare(&mut self, text: &str) -> Result<(), Error> {
        let statement = self.conn.prep(text).await?;
        if statement.num_params() > 0 {
            self.with_parameter = Some(statement);
        }
        Ok(())
    }

    /// Executes statements that return no rows.
    pub(crate) async fn run_script(&mut self, script: &str) -> Result<(), ConnectError> {
        self.conn.query_drop(script).await.map_err(|error| connect_error(&self.address, &error))
    }
}

impl Channel for Connection {
    async fn query(
        &mut self,
        text: Cow<'static, str>,
        values: Vec<Datum>,
    ) -> Result<Response, StoreError> {
        query(&mut self.conn, &self.address, self.address.password(), &text, values).await
    }
}

impl Client for Connection {
    /// The error numbers of a read-only server. The dialect's list of errors explains 1048.
    const NOT_PRIMARY: &[u32] = &[1290, 1836, 1048];

    async fn ping(&mut self) -> bool {
        self.conn.ping().await.is_ok()
    }

    fn fixed_silence_limit(&self) -> Option<Duration> {
        self.keepalive_limit
    }

    /// Closes the socket by provoking an error in the client library. Its `disconnect` does nothing
    /// in the middle of a statement. But it shuts the socket down after any error of its own, such
    /// as a missing parameter, for which it sends nothing.
    async fn shut_down(&mut self) {
        if let Some(statement) = &self.with_parameter {
            let _ = self.conn.exec_drop(statement, ()).await;
        }
    }
}

impl fmt::Display for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}

/// Executes one statement. `server` starts an error's message, from which `password` is removed.
pub(crate) async fn query(
    connection: &mut impl Queryable,
    server: &(impl fmt::Display + Sync + ?Sized),
    password: Option<&str>,
    text: &str,
    values: Vec<Datum>,
) -> Result<Response, StoreError> {
    let values: Vec<_> = values.into_iter().map(parameter).collect();
    let params = if values.is_empty() { Params::Empty } else { Params::Positional(values) };
    let executing = async {
        let result = connection.exec_iter(text, params).await?;
        let changed = result.affected_rows();
        let last_id = result.last_insert_id().unwrap_or(0);
        let rows: Vec<Row> = result.collect_and_drop().await?;
        Ok(if rows.is_empty() {
            Response::Done { changed, last_id }
        } else {
            Response::Rows(rows.into_iter().map(cells).collect())
        })
    };
    match executing.await {
        Ok(response) => Ok(response),
        Err(Error::Server(error)) => Ok(Response::Error(server_error(&error, password))),
        Err(error) => Err(connection_lost(server, &describe(&error, password))),
    }
}

/// Sends `statements` in one round trip, and returns the rows of each one that has a result set.
/// The server stops at its first error, which is then the last item.
pub(crate) async fn query_together(
    conn: &mut Conn,
    statements: &[&str],
) -> Result<Vec<Result<Vec<Row>, Error>>, Error> {
    let mut results = Vec::new();
    let reading = async {
        let mut reply = conn.query_iter(statements.join(";")).await?;
        while let Some(columns) = reply.columns() {
            let rows = reply.collect().await?;
            if !columns.is_empty() {
                results.push(Ok(rows));
            }
        }
        // The library keeps a later statement's error for the next read.
        reply.next().await
    };
    match reading.await {
        Ok(_) => {}
        Err(error @ Error::Server(_)) => results.push(Err(error)),
        Err(error) => return Err(error),
    }
    Ok(results)
}

fn parameter(datum: Datum) -> Value {
    match datum {
        Datum::Null => Value::NULL,
        Datum::Integer(number) => Value::Int(number),
        Datum::Bytes(bytes) => Value::Bytes(bytes),
        Datum::Text(text) => Value::Bytes(text.into_bytes()),
    }
}

pub(crate) fn cells(row: Row) -> Vec<Datum> {
    let columns = row.columns();
    let cell = |(value, column)| match value {
        Value::Int(number) => Datum::Integer(number),
        Value::UInt(number) => i64::try_from(number).map_or(Datum::Null, Datum::Integer),
        // A statement that is not prepared returns its numbers as text.
        Value::Bytes(digits) if is_integer(column) => {
            String::from_utf8_lossy(&digits).parse().map_or(Datum::Null, Datum::Integer)
        }
        Value::Bytes(bytes) => Datum::Bytes(bytes),
        Value::NULL | Value::Float(_) | Value::Double(_) | Value::Date(..) | Value::Time(..) => {
            Datum::Null
        }
    };
    row.unwrap_raw().into_iter().flatten().zip(columns.iter()).map(cell).collect()
}

fn is_integer(column: &Column) -> bool {
    matches!(
        column.column_type(),
        ColumnType::MYSQL_TYPE_TINY
            | ColumnType::MYSQL_TYPE_SHORT
            | ColumnType::MYSQL_TYPE_INT24
            | ColumnType::MYSQL_TYPE_LONG
            | ColumnType::MYSQL_TYPE_LONGLONG
    )
}

async fn connect(opts: Opts) -> Result<Conn, Error> {
    if opts.socket().is_some() {
        return Conn::new(opts).await;
    }
    let found = tcp::resolve(opts.ip_or_hostname(), opts.tcp_port()).await?;
    let ips: Vec<_> = found.into_iter().map(|address| address.ip()).collect();
    connect_to_any(&opts, ips).await
}

/// Returns the first answer, even a refusal. The client library would try the addresses one by one,
/// and wait for a silent one.
async fn connect_to_any(opts: &Opts, ips: Vec<IpAddr>) -> Result<Conn, Error> {
    let mut attempts = Vec::new();
    for ip in ips {
        attempts.push(attempt(OptsBuilder::from_opts(opts.clone()).resolved_ips(Some([ip]))));
    }
    race_connect(attempts, CONNECT_STAGGER).await.unwrap_or_else(|errors| {
        let most_specific = errors.into_iter().max_by_key(|error| tls::find_error(error).is_some());
        Err(most_specific
            .unwrap_or_else(|| io::Error::from(io::ErrorKind::AddrNotAvailable).into()))
    })
}

/// Fails only if the server did not answer.
async fn attempt(opts: OptsBuilder) -> Result<Result<Conn, Error>, Error> {
    match Conn::new(opts).await {
        Err(error @ Error::Io(_)) => Err(error),
        answer => Ok(answer),
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use tenure_asking::in_time;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_silent_ip_address_does_not_block_the_next() {
        let [first, next] = [1, 2].map(|host| Ipv4Addr::new(127, 0, 0, host));
        let silent = TcpListener::bind((first, 0)).await.unwrap();
        let port = silent.local_addr().unwrap().port();
        let second = TcpListener::bind((next, port)).await.unwrap();
        let opts = OptsBuilder::default().tcp_port(port).into();
        tokio::select! {
            _ = connect_to_any(&opts, vec![first.into(), next.into()]) => panic!("neither answers"),
            reached = in_time(second.accept()) => drop(reached.unwrap()),
        }
    }
}
