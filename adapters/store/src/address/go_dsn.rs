//! The data source names of Go's MySQL driver: `user:password@tcp(host:port)/database?name=value`.

use super::{
    parts::{Parts, encode, host_and_port},
    scheme::{Family, Scheme},
};

/// Parses a data source name. Returns `None` if `text` has another form. `expected` is the scheme
/// of the store that asks.
pub(super) fn parse(text: &str, expected: Option<&Scheme>) -> Option<Parts> {
    const NETWORKS: [&str; 6] = ["tcp(", "tcp4(", "tcp6(", "unix(", "(", "/"];

    // The login ends at the last `@` that is followed by a network, such as `tcp(`, or by `/`.
    let has_network = |rest: &str| NETWORKS.iter().any(|network| rest.starts_with(network));
    let at = text.rmatch_indices('@').map(|(at, _)| at).find(|at| has_network(&text[at + 1..]));
    let (login, rest) = match at {
        Some(at) => (Some(&text[..at]), &text[at + 1..]),
        None if has_network(text) && !text.starts_with('/') => (None, text),
        None => return None,
    };

    // Without the network's name, the `@` may be inside the password of another form.
    let is_unnamed = rest.starts_with(['/', '(']);
    let database = rest.split('?').next().unwrap_or(rest);
    let is_other_form = is_unnamed && login.is_some_and(|login| login.contains(['=', '/']));
    if database.contains('@') || is_other_form {
        return None;
    }

    let scheme = expected.filter(|own| own.family == Family::MySql).unwrap_or(&Scheme::MYSQL);
    let mut parts = Parts::new(*scheme);
    if let Some(login) = login {
        let (user, password) = login.split_once(':').unzip();
        let user = user.unwrap_or(login);
        // Such a user means that `text` is a connection string, with an `@` in its password.
        if user.contains(['=', ',', ';']) {
            return None;
        }
        parts.user = Some(encode(user));
        parts.password = password.map(encode);
    }

    let (network, server, rest) = match rest.strip_prefix('/') {
        Some(rest) => ("tcp", "", rest),
        None => {
            let (network, rest) = rest.split_once('(')?;
            let (server, rest) = rest.split_once(")/")?;
            (network, server, rest)
        }
    };
    if network == "unix" {
        "localhost".clone_into(&mut parts.hosts);
        parts.add_option("socket", server);
    } else if server.is_empty() || (server.starts_with(':') && !server.starts_with("::")) {
        parts.hosts = host_and_port(&format!("127.0.0.1{server}"), None);
    } else {
        parts.hosts = host_and_port(server, None);
    }

    let (database, query) = rest.split_once('?').unwrap_or((rest, ""));
    parts.path = format!("/{database}");
    parts.add_query(query);
    Some(parts)
}
