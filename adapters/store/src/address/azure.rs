//! The connection strings of Azure Storage and Cosmos DB.
//!
//! They name an account and no container, so Tenure adds the keys `Container` and `Table`.
//!
//! The methods of `Pairs` take a space-separated list of alternative keys, in lower case.

use super::{
    pairs::Pairs,
    parts::{Parts, encode, invalid, shown},
    scheme::{Family, Scheme},
};
use crate::ConnectError;

/// The fixed and public credentials of the Azurite emulator.
const EMULATOR_ACCOUNT: &str = "devstoreaccount1";
const EMULATOR_KEY: &str =
    "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==";

/// The emulator's ports.
const EMULATOR_BLOB_PORT: u16 = 10_000;
const EMULATOR_TABLE_PORT: u16 = 10_002;

/// Returns whether `pairs` has a key that only Azure's connection strings have.
pub(super) fn matches(pairs: &Pairs) -> bool {
    pairs.has(
        "accountendpoint accountname accountkey blobendpoint tableendpoint sharedaccesssignature \
         usedevelopmentstorage",
    )
}

/// Converts the connection string to a URL. `expected` is the scheme of the store that asks.
pub(super) fn normalise(
    mut pairs: Pairs,
    expected: Option<&Scheme>,
) -> Result<String, ConnectError> {
    let mut parts = match pairs.take("accountendpoint") {
        Some(endpoint) => cosmos(&endpoint, &mut pairs)?,
        None => storage(&mut pairs, expected)?,
    };
    if let Some(file) = pairs.take("passwordfile") {
        parts.add_option("password_file", &file);
    }
    match pairs.0.first() {
        Some((key, _)) => invalid(format!(
            "the key {} of the Azure connection string is not supported: remove it",
            shown(key)
        )),
        None => Ok(parts.to_string()),
    }
}

fn cosmos(endpoint: &str, pairs: &mut Pairs) -> Result<Parts, ConnectError> {
    let mut parts = of_endpoint("cosmos", endpoint)?;
    let database = pairs.take("database databasename");
    let container = pairs.take("container containername collection");
    let (Some(database), Some(container)) = (database, container) else {
        return invalid(
            "a Cosmos DB connection string must also name where the locks are kept: append \
             ;Database=NAME;Container=NAME, or write cosmos://:KEY@ACCOUNT/DATABASE/CONTAINER \
             (cosmos+http://:KEY@HOST:PORT/… for an emulator)",
        );
    };
    parts.path = format!("/{}/{}", encode_name(&database), encode_name(&container));
    parts.password = pairs.take("accountkey").as_deref().map(encode);
    // This key is accepted and ignored.
    pairs.take("apikind");
    Ok(parts)
}

fn storage(pairs: &mut Pairs, expected: Option<&Scheme>) -> Result<Parts, ConnectError> {
    let container = pairs.take("container containername");
    let table = pairs.take("table tablename");
    let (service, port, name) = match (container, table) {
        (Some(_), Some(_)) => return invalid("name either a Container or a Table, not both"),
        (Some(container), None) => ("blob", EMULATOR_BLOB_PORT, Some(container)),
        (None, Some(table)) => ("table", EMULATOR_TABLE_PORT, Some(table)),
        // Neither is named, which is an error below.
        (None, None) if expected.is_some_and(|own| own.family == Family::Cosmos) => {
            ("table", EMULATOR_TABLE_PORT, None)
        }
        (None, None) => ("blob", EMULATOR_BLOB_PORT, None),
    };

    let mut account = pairs.take("accountname");
    let mut key = pairs.take("accountkey");
    let protocol = pairs.take("defaultendpointsprotocol").unwrap_or_else(|| "https".to_owned());
    let suffix = pairs.take("endpointsuffix").unwrap_or_else(|| "core.windows.net".to_owned());
    let mut endpoint = pairs.take(&format!("{service}endpoint"));
    if pairs.take("usedevelopmentstorage").is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        account = Some(EMULATOR_ACCOUNT.to_owned());
        key = Some(EMULATOR_KEY.to_owned());
        endpoint.get_or_insert_with(|| format!("http://127.0.0.1:{port}/{EMULATOR_ACCOUNT}"));
    }
    let endpoint = match (endpoint, &account) {
        (Some(endpoint), _) => Some(endpoint),
        (None, Some(account)) => Some(format!("{protocol}://{account}.{service}.{suffix}")),
        (None, None) => None,
    };
    let (Some(name), Some(endpoint)) = (name, endpoint) else {
        return invalid(
            "an Azure Storage connection string must name an account and where the locks are kept: \
             append ;Container=NAME for blobs or ;Table=NAME for a table, or write \
             azure-blob://ACCOUNT:KEY@HOST/CONTAINER \
             (azure-blob+http://ACCOUNT:KEY@HOST:PORT/ACCOUNT/CONTAINER for an emulator)",
        );
    };

    let mut parts = of_endpoint(&format!("azure-{service}"), &endpoint)?;
    parts.path = format!("{}/{}", parts.path, encode_name(&name));
    if key.is_some() || pairs.has("passwordfile") {
        parts.user = account.as_deref().map(encode);
        parts.password = key.as_deref().map(encode);
    }
    if let Some(signature) = pairs.take("sharedaccesssignature") {
        parts.add_query(signature.trim_start_matches('?'));
    }
    // The endpoints that were not used are accepted and ignored.
    pairs.take(
        "blobendpoint tableendpoint queueendpoint fileendpoint blobsecondaryendpoint \
         tablesecondaryendpoint queuesecondaryendpoint filesecondaryendpoint",
    );
    Ok(parts)
}

/// Starts a URL from an endpoint such as `https://HOST`. `base` is the scheme without a suffix.
fn of_endpoint(base: &str, endpoint: &str) -> Result<Parts, ConnectError> {
    let known = endpoint.split_once("://").and_then(|(protocol, location)| {
        let scheme = Scheme::parse(&format!("{base}+{protocol}"))?;
        (!location.contains(['@', '?'])).then_some((scheme, location))
    });
    let Some((scheme, location)) = known else {
        return invalid("the endpoint in the Azure connection string is not https://HOST[:PORT]");
    };
    let mut parts = Parts::new(scheme);
    parts.set_location(location.trim_end_matches('/'));
    if !scheme.name.ends_with("+http") && parts.hosts.contains('.') {
        parts.hosts = parts.hosts.trim_end_matches(":443").to_owned();
    }
    Ok(parts)
}

/// Percent-encodes a name, but keeps `$`, as in the container `$root`.
fn encode_name(name: &str) -> String {
    encode(name).replace("%24", "$")
}
