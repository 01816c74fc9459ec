//! The connection strings of SQL databases: libpq, ADO.NET, ODBC, PDO and JDBC properties.
//!
//! Alternative keys and values are given as space-separated lists. They are *folded*: in lower case
//! and without separators, so that `datasource` matches `Data Source`.

use super::{
    azure, options,
    pairs::Pairs,
    parts::{Parts, encode, fold, host_and_port, invalid},
    rules,
    scheme::{Family, Scheme, lists},
};
use crate::{ConnectError, url::mentions_secret};

/// The keys that name the server.
const SERVER: &str = "host server servername datasource address addr networkaddress";

/// Converts a connection string to a URL. Returns `None` if it has no key that any store knows.
pub(super) fn normalise(
    text: &str,
    expected: Option<&Scheme>,
) -> Result<Option<String>, ConnectError> {
    let (pairs, libpq) = match Pairs::with_spaces(text) {
        Some(pairs) => (pairs, true),
        None => {
            let odbc = text.split(';').any(|part| fold(part).starts_with("driver="));
            (Pairs::with_semicolons(text, odbc)?, false)
        }
    };

    if azure::matches(&pairs) {
        return azure::normalise(pairs, expected).map(Some);
    }

    let is_sql =
        |own: &&Scheme| matches!(own.family, Family::Postgres | Family::MySql | Family::SqlServer);
    if !pairs.has(SERVER) && !pairs.has(rules::DATABASE) && !pairs.has("hostaddr service") {
        return Ok(None);
    }

    let scheme = match expected {
        Some(own) if is_sql(&own) => *own,
        Some(_) => return Ok(None),
        None if libpq && !pairs.has("server datasource") => Scheme::POSTGRES,
        None => recognise(&pairs)?,
    };
    options::translate(to_parts(scheme, pairs)?, false).map(Some)
}

/// Reads `HOST:PORT;key=value;…`, which follows `sqlserver://` for JDBC and Prisma. Returns `None`
/// if `rest` is an ordinary URL, whose password may contain a `;`.
pub(super) fn of_jdbc_properties(
    scheme: Scheme,
    rest: &str,
    jdbc: bool,
) -> Result<Option<Parts>, ConnectError> {
    let Some((location, properties)) = rest.split_once(';') else { return Ok(None) };
    let first = fold(properties.split('=').next().unwrap_or_default());
    let is_known = rules::find(Family::SqlServer, &first).is_some();
    // In `user:password@host/db`, the login ends before the last `/` and no `;` follows it.
    let may_be_login = location.contains(':')
        && properties.rsplit_once('@').is_some_and(|(before, after)| {
            !before.contains(';') && after.contains('/') && !after.contains(';')
        });
    if location.contains(['@', '?']) || !(jdbc || (is_known && !may_be_login)) {
        return Ok(None);
    }
    let (server, database) = location.split_once('/').unwrap_or((location, ""));
    let mut pairs = Pairs::with_semicolons(properties, true)?;
    for (key, value) in [("server", server), ("database", database)] {
        if !value.is_empty() {
            pairs.0.insert(0, (key.to_owned(), value.to_owned()));
        }
    }
    to_parts(scheme, pairs).map(Some)
}

/// Identifies the database from the first clue that applies. Keys and values that only one
/// database's clients accept come first, and mere conventions last.
fn recognise(pairs: &Pairs) -> Result<Scheme, ConnectError> {
    let value = |keys| pairs.get(keys).map(fold).unwrap_or_default();
    let driver = value("driver provider");
    let server = value(SERVER);
    let port = value("port");
    let has_host = pairs.has("host");
    let has_port = !port.is_empty();
    let clues = [
        (driver.contains("postgres") || driver.contains("psql"), Scheme::POSTGRES),
        (driver.contains("mysql") || driver.contains("maria"), Scheme::MYSQL),
        (driver.contains("sql") || driver.contains("freetds"), Scheme::SQLSERVER),
        (lists("5432 6432", &port), Scheme::POSTGRES),
        (port == "3306", Scheme::MYSQL),
        (port == "1433" || server.starts_with("tcp:") || server.contains('\\'), Scheme::SQLSERVER),
        (lists("disable allow prefer require", &value("sslmode")), Scheme::POSTGRES),
        (lists("none disabled preferred required", &value("sslmode")), Scheme::MYSQL),
        (pairs.has("searchpath includeerrordetail rootcertificate passfile"), Scheme::POSTGRES),
        (
            pairs.has(
                "charset characterset allowpublickeyretrieval allowuservariables sslca \
                 treattinyasboolean convertzerodatetime allowzerodatetime",
            ),
            Scheme::MYSQL,
        ),
        (server.rsplit_once(',').is_some_and(|(_, port)| is_number(port)), Scheme::SQLSERVER),
        (
            !has_port
                && pairs.has("initialcatalog encrypt multipleactiveresultsets trustedconnection"),
            Scheme::SQLSERVER,
        ),
        (pairs.has("dbname") || has_host && !pairs.has("uid pwd user"), Scheme::POSTGRES),
        (
            !has_port && (pairs.has("trustservercertificate") || value(rules::USER) == "sa"),
            Scheme::SQLSERVER,
        ),
        (pairs.has("username"), Scheme::POSTGRES),
        (!has_host && (pairs.has("uid pwd") || has_port && pairs.has("user")), Scheme::MYSQL),
        (!has_host && !has_port && !pairs.has("user"), Scheme::SQLSERVER),
    ];
    match clues.into_iter().find(|(applies, _)| *applies) {
        Some((_, scheme)) => Ok(scheme),
        None => invalid(
            "this ADO.NET connection string could be for PostgreSQL, MySQL or SQL Server: put \
             postgres:, mysql: or sqlserver: before it, or write a URL such as \
             postgres://USER:PASSWORD@HOST:PORT/DB or mysql://USER:PASSWORD@HOST:PORT/DB",
        ),
    }
}

fn to_parts(scheme: Scheme, mut pairs: Pairs) -> Result<Parts, ConnectError> {
    check_separators(&pairs)?;
    let mut parts = Parts::new(scheme);
    let port = pairs.take("port portnumber");
    let socket = pairs.has(rules::MYSQL_SOCKET).then_some("localhost");
    let server = pairs.take(SERVER).or_else(|| pairs.get("hostaddr").or(socket).map(str::to_owned));
    let Some(server) = server else {
        return invalid("the connection string names no server: add host=HOST or Server=HOST");
    };
    parts.hosts = if scheme.family == Family::SqlServer {
        sql_server_host(&server, port.as_deref(), pairs.take("instancename").is_some())?
    } else if scheme.family == Family::MySql && server.starts_with('/') {
        parts.add_option("socket", &server);
        "localhost".to_owned()
    } else {
        host_list(&server, port.as_deref().unwrap_or_default())?
    };
    parts.user = pairs.take(rules::USER).as_deref().map(encode);
    parts.password = pairs.take(rules::PASSWORD).as_deref().map(encode);
    if let Some(database) = pairs.take(rules::DATABASE) {
        parts.path = format!("/{}", encode(&database));
    }
    for (key, value) in pairs.0.iter().filter(|(_, value)| !value.is_empty()) {
        parts.add_option(key, value);
    }
    Ok(parts)
}

/// Refuses a value that has swallowed the next pair. It could carry the password into a message.
fn check_separators(pairs: &Pairs) -> Result<(), ConnectError> {
    let has_swallowed = |(key, value): &(String, String)| match fold(key) {
        key if lists(rules::PASSWORD, &key) => false,
        key => {
            mentions_secret(&value.replace(' ', ""))
                || (lists(SERVER, &key) && value.contains(['=', '@']))
        }
    };
    if pairs.0.iter().any(has_swallowed) {
        return invalid(
            "the connection string is malformed: separate all key=value pairs by spaces or all by \
             semicolons, and put a value that contains either in single quotes",
        );
    }
    Ok(())
}

fn host_list(hosts: &str, ports: &str) -> Result<String, ConnectError> {
    let ports: Vec<_> = ports.split(',').collect();
    if ports.len() > 1 && ports.len() != hosts.split(',').count() {
        return invalid("the connection string needs one port, or one for each host");
    }
    let hosts = hosts.split(',').zip(ports.into_iter().cycle());
    Ok(hosts.map(|(host, port)| host_and_port(host, Some(port))).collect::<Vec<_>>().join(","))
}

/// Reads `[tcp:]HOST[\INSTANCE][,PORT]`, and JDBC's `HOST[\INSTANCE][:PORT]`.
fn sql_server_host(server: &str, port: Option<&str>, named: bool) -> Result<String, ConnectError> {
    let server = match server.split_once(':') {
        Some((protocol, server)) if protocol.eq_ignore_ascii_case("tcp") => server,
        Some(_) | None => server,
    };
    let (server, own_port) = server.split_once(',').map_or((server, None), |(s, p)| (s, Some(p)));
    let (host, instance) = server.split_once('\\').map_or((server, None), |(h, i)| (h, Some(i)));
    let port = own_port.or_else(|| Some(instance?.split_once(':')?.1)).or(port);
    if port.is_none() && (instance.is_some() || (named && !host.contains(':'))) {
        return invalid(
            "a named instance of SQL Server is reached by its TCP port: write Server=HOST,PORT or \
             sqlserver://USER:PASSWORD@HOST:PORT/DB",
        );
    }
    let is_local = host == "." || host.eq_ignore_ascii_case("(local)");
    Ok(host_and_port(if is_local { "localhost" } else { host }, port))
}

fn is_number(text: &str) -> bool {
    text.parse::<u16>().is_ok()
}
