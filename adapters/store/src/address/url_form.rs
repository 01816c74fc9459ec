//! Addresses of the form `scheme://…`.

use super::{
    key_value, options,
    parts::{Parts, decode, fold, invalid},
    scheme::{self, Family, Scheme},
};
use crate::ConnectError;

/// Converts `name://rest` to its normalised form. Returns `None` for an HTTP URL that may belong to
/// several stores. `expected` is the scheme of the store that asks, and `jdbc` says that the
/// address was written for a JDBC driver.
pub(super) fn normalise(
    name: &str,
    rest: &str,
    jdbc: bool,
    expected: Option<&Scheme>,
) -> Result<Option<String>, ConnectError> {
    let name = name.to_ascii_lowercase();
    let is_http = name == "http" || name == "https";
    let scheme = if is_http { of_http(&name, rest, expected) } else { Scheme::parse(&name) };
    let Some(mut scheme) = scheme else {
        return Ok((!is_http).then(|| format!("{name}://{rest}")));
    };
    if scheme.family == Family::Redis && is_celery_list(rest) {
        return invalid(
            "the address is several URLs joined by `;`, as Celery takes them: write one URL, such as \
             redis+sentinel://HOST:PORT,HOST:PORT/NAME, where NAME is Celery's master_name",
        );
    }
    if scheme.family == Family::SqlServer
        && let Some(parts) = key_value::of_jdbc_properties(scheme, rest, jdbc)?
    {
        return options::translate(parts, jdbc).map(Some);
    }

    let rest = if scheme.family == Family::Etcd {
        without_member_schemes(&mut scheme, rest, name == "http")?
    } else {
        rest.to_owned()
    };
    let Some(mut parts) = Parts::split(scheme, &rest) else {
        return Ok(Some(format!("{}://{rest}", scheme.name)));
    };

    if parts.hosts.contains(',') {
        parts.hosts = parts.hosts.split(',').map(str::trim).collect::<Vec<_>>().join(",");
    }
    if scheme.family == Family::MySql
        && let Some(host) = parts.hosts.strip_prefix("tcp(").and_then(|host| host.strip_suffix(')'))
    {
        parts.hosts = host.to_owned();
    }
    if scheme.family == Family::S3 {
        // An AWS secret key often contains a `/`.
        parts.password = parts.password.map(|secret| secret.replace('/', "%2F"));
    }
    if scheme.name.ends_with("+sentinel") {
        move_primary_name_to_path(&mut parts);
    }
    if jdbc {
        // In a JDBC URL, `+` stands for a space.
        for value in parts.options.iter_mut().filter_map(|(_, value)| value.as_mut()) {
            *value = value.replace('+', "%20");
        }
    }
    options::translate(parts, jdbc).map(Some)
}

/// Returns whether `rest` has further URLs after a `;`, as Celery writes them. A socket's path and
/// the options are not examined, because they may contain such text.
fn is_celery_list(rest: &str) -> bool {
    let before_query = rest.split_once('?').map_or(rest, |(before_query, _)| before_query);
    let starts_url = |part: &str| {
        part.trim_start().split_once("://").is_some_and(|(name, _)| scheme::is_name(name))
    };
    !before_query.starts_with('/') && before_query.split(';').skip(1).any(starts_url)
}

/// Finds the store of an HTTP URL from an Azure host name, or else from `expected`.
fn of_http(name: &str, rest: &str, expected: Option<&Scheme>) -> Option<Scheme> {
    let host = rest.split(['/', '?']).next()?.rsplit('@').next()?.to_ascii_lowercase();
    let base = match host.split('.').collect::<Vec<_>>()[..] {
        [_, "blob", "core", ..] => "azure-blob",
        [_, "table", "core" | "cosmos", ..] => "azure-table",
        [_, "documents", "azure", ..] => "cosmos",
        _ => expected.filter(|own| own.family == Family::Etcd || own.family.is_azure())?.name,
    };
    Scheme::parse(&format!("{base}+{name}"))
}

/// Removes the members' own schemes from `etcd://http://a:2379,http://b:2379`, a list as `etcdctl`
/// takes it, and sets `scheme` to match them.
fn without_member_schemes(
    scheme: &mut Scheme,
    rest: &str,
    mut plain: bool,
) -> Result<String, ConnectError> {
    let (before_query, query) = rest.split_at(rest.find('?').unwrap_or(rest.len()));
    let (login, members) = before_query.split_at(before_query.rfind('@').map_or(0, |at| at + 1));
    if !members.contains("://") {
        return Ok(rest.to_owned());
    }
    let mut tls = scheme.name == "etcds";
    let mut hosts = Vec::new();
    for member in members.split(',').map(str::trim) {
        let (own, host) = member.split_once("://").unwrap_or(("", member));
        match &*own.to_ascii_lowercase() {
            "" => {}
            "http" => plain = true,
            "https" => tls = true,
            _ => return invalid("an etcd member is written HOST:PORT, without a scheme"),
        }
        hosts.push(host.trim_end_matches('/'));
    }
    if tls && plain {
        return invalid(
            "the address mixes http:// with TLS: write etcd://HOST:PORT,HOST:PORT, or etcds://… for TLS",
        );
    }
    scheme.name = if tls { "etcds" } else { "etcd" };
    Ok(format!("{login}{}{query}", hosts.join(",")))
}

/// Converts Lettuce's `redis-sentinel://HOST/DB#NAME` and `?sentinelMasterId=NAME` to the path
/// `/NAME/DB`.
fn move_primary_name_to_path(parts: &mut Parts) {
    let location = format!("{}{}", parts.hosts, parts.path);
    let (location, fragment) = location.split_once('#').unwrap_or((&location, ""));
    let (hosts, database) = location.split_once('/').unwrap_or((location, ""));
    if !database.bytes().all(|byte| byte.is_ascii_digit()) {
        return;
    }
    let is_name = |name: &str| fold(&decode(name)) == "sentinelmasterid";
    let name = match parts.options.iter().position(|(name, _)| is_name(name)) {
        _ if !fragment.is_empty() => fragment.to_owned(),
        Some(index) => parts.options.remove(index).1.unwrap_or_default(),
        None => return,
    };
    parts.set_location(format!("{hosts}/{name}/{database}").trim_end_matches('/'));
}
