//! The environment variables of libpq that affect encryption or which lock is taken.

use tenure_store::ConnectError;
use tokio_postgres::Config;

/// Looks up a variable. An empty one counts as unset.
pub(crate) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Looks up a variable in this process's environment.
pub(crate) fn of_process(name: &str) -> Option<String> {
    let value = std::env::var_os(name).filter(|value| !value.is_empty())?;
    Some(value.to_string_lossy().into_owned())
}

/// Refuses a variable that would lead libpq to another server, database or schema than the URL
/// alone. Honouring it would let two clients with one URL take different locks.
pub(crate) fn refuse_redirection(
    config: &Config,
    has_port: bool,
    env: Environment<'_>,
) -> Result<(), ConnectError> {
    let user = config.get_user().map(str::to_owned).or_else(|| whoami::username().ok());
    let differs = |name, default: Option<&str>| env(name).is_some_and(|set| Some(&*set) != default);
    let selects_schema = |options: String| {
        let options = options.to_ascii_lowercase().replace('-', "_");
        ["search_path", "role", "session_authorization"].iter().any(|name| options.contains(name))
    };

    // Each row has a variable, the part of the URL that replaces it, and whether it redirects.
    let variables = [
        ("PGSERVICE", "the service's settings", env("PGSERVICE").is_some()),
        (
            "PGHOSTADDR",
            "hostaddr=",
            config.get_hostaddrs().is_empty() && differs("PGHOSTADDR", None),
        ),
        ("PGPORT", "the port", !has_port && differs("PGPORT", Some("5432"))),
        ("PGUSER", "the user", config.get_user().is_none() && differs("PGUSER", user.as_deref())),
        (
            "PGDATABASE",
            "the database",
            config.get_dbname().is_none() && differs("PGDATABASE", user.as_deref()),
        ),
        (
            "PGOPTIONS",
            "options=",
            config.get_options().is_none() && env("PGOPTIONS").is_some_and(selects_schema),
        ),
    ];
    for (name, part, redirects) in variables {
        if redirects {
            return Err(ConnectError::Invalid(format!(
                "{name} is set, but only the URL decides which lock is taken: write {part} in the \
                 URL of every client, and unset {name}"
            )));
        }
    }
    Ok(())
}

/// Refuses a variable that asks for a protection that this client does not implement.
pub(crate) fn refuse_unsupported_security(env: Environment<'_>) -> Result<(), ConnectError> {
    // Each variable has the values that describe what this client does anyway.
    const VARIABLES: [(&str, &[&str]); 8] = [
        ("PGSSLCRL", &[]),
        ("PGSSLCRLDIR", &[]),
        ("PGSSLMINPROTOCOLVERSION", &["TLSv1", "TLSv1.1", "TLSv1.2"]),
        ("PGSSLMAXPROTOCOLVERSION", &["TLSv1.3"]),
        ("PGSSLCERTMODE", &["allow"]),
        ("PGSSLSNI", &["1"]),
        ("PGGSSENCMODE", &["disable", "prefer"]),
        ("PGREQUIREAUTH", &[]),
    ];
    VARIABLES.into_iter().try_for_each(|(name, harmless)| refuse_unless(name, harmless, env))
}

/// Refuses the variable `name` unless it is unset or has one of the `harmless` values.
pub(crate) fn refuse_unless(
    name: &str,
    harmless: &[&str],
    env: Environment<'_>,
) -> Result<(), ConnectError> {
    match env(name) {
        Some(value) if !harmless.iter().any(|known| known.eq_ignore_ascii_case(&value)) => {
            Err(ConnectError::Invalid(format!(
                "{name} is set, but Tenure does not support it: unset it to connect without it"
            )))
        }
        Some(_) | None => Ok(()),
    }
}
