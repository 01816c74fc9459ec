//! Makes an address independent of the working directory, for connections that are opened later.

use std::{
    env,
    fmt::Write as _,
    path::{Component, Path},
};

use tenure_store::{AtAfterSlash, StoreAddress, StoreUrl, UrlError};

use super::Client;

/// The options of a parsed address that name a certificate, a key or a configuration file. They are
/// written in lower case and without separators.
const FILE_OPTIONS: &str = "ca cacert cafile sslca sslcacerts sslcafile sslrootcert tlscacertfile \
                     cert certfile sslcert sslcertfile tlscertfile servercertificate \
                     key keyfile sslkey sslkeyfile tlskeyfile kubeconfig passfile";

/// The longest path of a socket that every Unix accepts, in bytes.
const MAX_SOCKET_PATH: usize = 103;

impl Client {
    /// Returns `address` with absolute paths. An invalid address is returned unchanged, so that
    /// `connect` reports the error. This is for Tenure's bindings, and is not a stable API.
    #[doc(hidden)]
    #[must_use]
    pub fn absolute_address(address: &str) -> String {
        // Parsing resolves the path of a folder or an SQLite database.
        let Ok(clean) = StoreAddress::parse(address) else { return address.to_owned() };
        let resolved =
            env::current_dir().ok().and_then(|here| with_files_in(&here, clean.expose()));
        resolved.unwrap_or_else(|| clean.expose().to_owned())
    }
}

/// Puts `directory` before each relative path in the options. Returns `None` to keep `url`.
fn with_files_in(directory: &Path, url: &str) -> Option<String> {
    let (base, query) = url.split_once('?')?;
    if matches!(StoreUrl::parse_apart(url, AtAfterSlash::InPath), Err(UrlError::AtInOptions)) {
        return None;
    }

    // The prefix is the directory with a trailing separator, percent-encoded.
    let mut prefix = String::new();
    for byte in directory.join("").to_str()?.bytes() {
        write!(prefix, "%{byte:02X}").ok()?;
    }

    let resolve = |option: &str| {
        let (name, value) = option.split_once('=')?;
        let path = decode_value(value)?;
        is_relative_file(directory, name, &path).then(|| format!("{name}={prefix}{value}"))
    };
    let options = query.split('&').map(|option| resolve(option).unwrap_or_else(|| option.into()));
    Some(format!("{base}?{}", options.collect::<Vec<_>>().join("&")))
}

/// Decodes an option's value, as the URL parser does.
fn decode_value(value: &str) -> Option<String> {
    let mut url = StoreUrl::parse(&format!("any://host?path={value}")).ok()?;
    url.options().take("path")
}

/// Returns whether `option` names a file, and `value` is a relative path to it.
fn is_relative_file(directory: &Path, option: &str, value: &str) -> bool {
    let first = Path::new(value).components().next().filter(|first| first.as_os_str() != "~");
    let Some(first @ (Component::CurDir | Component::ParentDir | Component::Normal(_))) = first
    else {
        return false;
    };

    let normalized = option.replace(['_', '-', '.'], "").to_ascii_lowercase();
    match normalized.as_str() {
        // If no such file exists, the value may be the password itself. It must not become an
        // absolute path, because errors show those.
        "passwordfile" | "sentinelpasswordfile" => directory.join(first).exists(),
        "sslrootcert" if value == "system" => false,
        // Windows has named pipes, and a leading NUL marks an abstract socket.
        "socket" => {
            cfg!(unix)
                && !value.starts_with('\0')
                && directory.join(value).as_os_str().len() <= MAX_SOCKET_PATH
        }
        name => FILE_OPTIONS.split(' ').any(|file_option| file_option == name),
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn only_relative_paths_are_resolved() {
        for (address, option, expected) in [
            ("Host=db;Username=me;Root Certificate=ca.pem", "sslrootcert", "/ca.pem"),
            ("postgres://db/app?passfile=a%20b", "passfile", "/a b"),
            ("postgres://db/app?sslrootcert=system", "sslrootcert", "system"),
            ("mysql://localhost/app?unix_socket=run/my.sock", "socket", "/run/my.sock"),
            ("mysql://db/app?sslkey=../app.key", "ssl-key", "/../app.key"),
            ("mssql://db/app?servercertificate=a.pem", "serverCertificate", "/a.pem"),
            ("k8s://jobs?kubeconfig=config", "kubeconfig", "/config"),
            ("etcds://one,two?ca=/etc/ca.pem", "cacert", "/etc/ca.pem"),
            ("etcds://one?ca=~/ca.pem", "cacert", "~/ca.pem"),
            ("redis://cache?key_prefix=app", "key_prefix", "app"),
            ("redis://cache?password_file=./later", "password_file", "/./later"),
            ("redis://cache?password_file=hunter2", "password_file", "hunter2"),
        ] {
            let clean = StoreAddress::parse(address).unwrap();
            let resolved = with_files_in(Path::new("/"), clean.expose()).unwrap();
            let mut url =
                StoreUrl::parse(StoreAddress::parse(&resolved).unwrap().expose()).unwrap();
            assert_eq!(url.options().take(option).unwrap(), expected, "{address}");
        }
    }
}
