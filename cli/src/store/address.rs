use std::{
    env,
    ffi::{OsStr, OsString},
    fmt,
    path::{self, PathBuf},
};

use tenure::{AtAfterSlash, Secret, StoreUrl};
use url::Url;

use crate::{
    args::StoreArgs,
    exit::Failure,
    scheme::{FORMS, Kind},
    secrets, state,
};

/// The variable that names the store; it may hold a password.
pub(crate) const VARIABLE: &str = "TENURE_STORE";

/// What it says where the store is not to be known, and no other is to be taken for it.
pub(crate) const WITHHELD: &str = "withheld://";

/// The options of a URL that choose among a server's stores. None is a secret.
const CHOOSING: [&str; 7] = ["db", "dbname", "host", "hostaddr", "options", "port", "socket"];

/// Where a store is. Shown without credentials.
pub(crate) enum Address {
    File(PathBuf),
    Server { kind: Kind, url: Secret },
}

impl Address {
    /// What the command line says, or [`VARIABLE`], or this machine's own store.
    pub(crate) fn of(args: StoreArgs) -> Result<Self, Failure> {
        match args.store_file {
            Some(folder) => secrets::check_folder(folder.as_os_str()).map(|()| Self::File(folder)),
            None => Self::of_url(args.store),
        }
    }

    /// The same, where only a URL can be given.
    pub(crate) fn of_url(url: Option<OsString>) -> Result<Self, Failure> {
        match url.or_else(|| env::var_os(VARIABLE)) {
            Some(url) => Self::parse(&url),
            None => own_folder().map(Self::File).ok_or_else(|| {
                Failure::usage(
                    "there is no place for a file store: set HOME or XDG_STATE_HOME, \
                     or name one with --store-file",
                )
            }),
        }
    }

    /// Never repeats `url` in an error: it may hold a password.
    fn parse(url: &OsStr) -> Result<Self, Failure> {
        let (url, scheme) = url
            .to_str()
            .and_then(|url| Some((url, url.split_once("://")?.0)))
            .filter(|(_, scheme)| {
                scheme.bytes().all(|b| b.is_ascii_alphanumeric() || b"+-".contains(&b))
            })
            .ok_or_else(|| {
                Failure::usage(format_args!("the store's URL makes no sense: write {FORMS}"))
            })?;
        if url == WITHHELD {
            return Err(Failure::usage(
                "tenure does not tell its command where the store is: name it there, \
                 with --store or TENURE_STORE",
            ));
        }
        if scheme == "file" {
            return folder_of(url).map(Self::File);
        }
        match Kind::of_scheme(scheme) {
            Some(kind) => Ok(Self::Server { kind, url: Secret::new(url) }),
            None => Err(Failure::usage(format_args!(
                "there is no store for {scheme}:// URLs: write {FORMS}"
            ))),
        }
    }

    /// Whether whoever names no store gets this one.
    pub(crate) fn is_default(&self) -> bool {
        matches!(self, Self::File(folder) if own_folder().is_some_and(|own| own == *folder))
    }

    /// Returns the text under which this store's tokens are remembered. It contains no secret.
    ///
    /// This is a storage format: state files are named by its hash. So it is cut from the URL as
    /// written, and does not follow how the store parses or displays it.
    pub(crate) fn identity(&self) -> Option<String> {
        let url = match self {
            Self::File(folder) => {
                return Some(format!("file://{}", path::absolute(folder).ok()?.display()));
            }
            Self::Server { url, .. } => url.expose(),
        };
        let (scheme, rest) = url.split_once("://")?;
        let (place, options) = rest.split_once('?').unwrap_or((rest, ""));
        // The login goes first, because a password may contain a `#`.
        let place = place.rsplit('@').next()?.split('#').next()?.trim_end_matches('/');
        let chooses = |option: &&str| {
            option.split_once('=').is_some_and(|(name, _)| CHOOSING.contains(&name))
        };
        let options = options.split('&').filter(chooses);
        Some(
            options.fold(format!("{scheme}://{place}"), |identity, option| identity + "&" + option),
        )
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(folder) => write!(f, "file store {}", folder.display()),
            Self::Server { kind, url } => {
                // An Azure key often contains an unescaped `/`.
                let azure = matches!(kind, Kind::AzureBlob | Kind::Records);
                match StoreUrl::parse_with(url.expose(), AtAfterSlash::EndsLogin) {
                    Ok(parsed) if azure => parsed.fmt(f),
                    Ok(_) | Err(_) => {
                        // Some stores ignore what follows a `#` in the path.
                        let shown = StoreUrl::redact(url.expose());
                        let shown = shown
                            .split_once('#')
                            .map_or(&*shown, |(kept, _)| kept.trim_end_matches('/'));
                        f.write_str(shown)
                    }
                }
            }
        }
    }
}

/// Of this machine's own store.
fn own_folder() -> Option<PathBuf> {
    state::folder().map(|state| state.join("locks"))
}

/// Returns the folder that a `file://` URL names.
fn folder_of(url: &str) -> Result<PathBuf, Failure> {
    let not_local = || Failure::usage("a file store is on this machine: write file:///FOLDER");
    let url = Url::parse(url).map_err(|_| not_local())?;
    let folder = url.to_file_path().map_err(|()| not_local())?;
    if [url.query(), url.fragment()].into_iter().flatten().any(|text| !text.is_empty()) {
        return Err(Failure::usage(
            "a file:// URL takes no options and no fragment: remove them, or write ? as %3F and \
             # as %23 if they are part of the folder's name",
        ));
    }
    secrets::check_folder(folder.as_os_str())?;
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_is_shown_without_credentials() {
        for (url, shown) in [
            ("redis://h", "redis://h"),
            ("redis://user:secret@h:1/2", "redis://h:1/2"),
            ("etcd://u:sec@ret@one:2379,two:2379", "etcd://one:2379,two:2379"),
            ("postgres://u:secret@h/db?sslmode=require&password=secret", "postgres://h/db"),
            ("unix:///run/redis.sock", "unix:///run/redis.sock"),
            ("mysql://:secret@h/#secret", "mysql://h"),
            ("postgres://u:sec#ret@h/db", "postgres://h/db"),
            ("azure-blob://me:sec/ret@h/locks", "azure-blob://h/locks"),
        ] {
            assert_eq!(Address::parse(OsStr::new(url)).unwrap().to_string(), shown);
        }
    }

    #[test]
    fn stores_of_one_server_are_told_apart_without_a_secret() {
        for (url, told) in [
            ("unix:///run/redis.sock?db=1&pass=secret", "unix:///run/redis.sock&db=1"),
            (
                "postgres://u:secret@h/d?sslmode=require&options=-csearch_path%3Da&password=secret",
                "postgres://h/d&options=-csearch_path%3Da",
            ),
            ("redis://:secret@h/2?queue=fair", "redis://h/2"),
            ("redis://h/2#note", "redis://h/2"),
            ("redis://h:1/", "redis://h:1"),
            ("redis://h:1\r", "redis://h:1\r"),
            ("unix:///run/a@b.sock", "unix://b.sock"),
            ("postgres://u:sec#ret@h/d", "postgres://h/d"),
        ] {
            let address = Address::parse(OsStr::new(url)).ok();
            assert_eq!(address.and_then(|address| address.identity()).as_deref(), Some(told));
        }
    }

    #[test]
    fn no_error_repeats_a_password() {
        for url in ["ftp://user:secret@h", "user:secret@h", "secret", "se cret://h"] {
            let error = Address::parse(OsStr::new(url)).err().map(|failure| failure.text);
            assert!(error.is_some_and(|text| !text.contains("cret")), "{url}");
        }
    }
}
