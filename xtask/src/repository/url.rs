//! The web address of the project's repository.

use std::fmt;

use anyhow::{Context as _, Result, bail, ensure};

/// An `https` address that is also valid as the start of a Go module's path. None of its characters
/// needs an escape in TOML, JSON or XML.
#[derive(Debug)]
pub(super) struct RepositoryUrl {
    host_and_path: String,
}

impl RepositoryUrl {
    /// Parses `text`, and drops a final `/` or `.git`. An error never repeats the login.
    pub(super) fn parse(text: &str) -> Result<Self> {
        let rest = text.strip_prefix("https://").context("it does not start with `https://`")?;
        ensure!(!rest.contains('@'), "it has an `@`, and a login must not be published");
        ensure!(!rest.contains(['?', '#']), "it has a query or a fragment");

        let rest = rest.trim_end_matches('/');
        let rest = rest.strip_suffix(".git").unwrap_or(rest);
        let (host, path) = rest.split_once('/').context("it has no path after its host")?;
        let host = host.to_ascii_lowercase();
        check_host(&host)?;
        path.split('/').try_for_each(check_segment)?;
        Ok(Self { host_and_path: format!("{host}/{path}") })
    }

    /// Returns the path of the Go module in this `folder` of the repository.
    pub(super) fn go_module(&self, folder: &str) -> String {
        format!("{}/{folder}", self.host_and_path)
    }
}

impl fmt::Display for RepositoryUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "https://{}", self.host_and_path)
    }
}

fn check_host(host: &str) -> Result<()> {
    ensure!(!host.contains(':'), "it has a port, which a Go module's path cannot have");
    let is_label = |label: &str| {
        !label.is_empty()
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    };
    ensure!(host.contains('.') && host.split('.').all(is_label), "{host:?} is not a domain name");
    Ok(())
}

fn check_segment(segment: &str) -> Result<()> {
    ensure!(!segment.is_empty(), "its path has an empty part");
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_' | '~');
    if let Some(other) = segment.chars().find(|c| !is_allowed(*c)) {
        bail!("its path has {other:?}, which a Go module's path cannot have");
    }
    ensure!(
        !segment.starts_with('.') && !segment.ends_with('.'),
        "a part of a Go module's path cannot start or end with a dot, as {segment:?} does"
    );
    Ok(())
}
