//! Which store a command uses, how it connects to it, and how it names it.

use std::{
    env,
    ffi::OsStr,
    fmt,
    path::{self, Path, PathBuf},
    sync::Arc,
};

use nix::unistd::{AccessFlags, access};
use tenure::{Client, ConnectError, LockName, Store, StoreAddress, store::BlockingBackend};

use crate::{args::StoreArgs, exit::Failure, home, secrets, state};

/// The variable that names the store. It may hold a password.
pub(crate) const VARIABLE: &str = "TENURE_STORE";

/// The options of a URL that choose among a server's stores. None is a secret.
const SELECTING_OPTIONS: [&str; 7] =
    ["db", "dbname", "host", "hostaddr", "options", "port", "socket"];

/// Aliases that the first release kept in its output and in the names of its state files.
const KEPT_SCHEMES: [&str; 6] =
    ["postgresql", "postgresql+advisory", "mariadb", "mariadb+getlock", "mssql", "mssql+applock"];

/// A store's address. It is displayed without credentials.
pub(crate) struct Address {
    /// The parsed address, in its canonical spelling.
    clean: StoreAddress,
    /// The folder of a file store, as the user wrote it.
    folder: Option<PathBuf>,
    /// The scheme as the user wrote it, if it is one of [`KEPT_SCHEMES`].
    kept_scheme: Option<&'static str>,
}

impl Address {
    /// Returns the address on the command line, or in [`VARIABLE`], or else the default store's.
    pub(crate) fn of(args: StoreArgs) -> Result<Self, Failure> {
        if let Some(folder) = args.store_file {
            secrets::check_folder(folder.as_os_str())?;
            return Self::of_folder(expand_home(folder)?);
        }
        match (args.store, env::var_os(VARIABLE)) {
            (None, Some(text)) if text.to_string_lossy().trim().is_empty() => {
                Err(Failure::address(format_args!(
                    "{VARIABLE} is empty: set it to the store's URL, or unset it to use this \
                     machine's file store"
                )))
            }
            (Some(text), _) | (None, Some(text)) => Self::parse(&text),
            (None, None) => Self::of_folder(default_folder().ok_or_else(|| {
                Failure::address(
                    "there is no place for a file store: set HOME or XDG_STATE_HOME, \
                     or name one with --store-file",
                )
            })?),
        }
    }

    /// Fails if no store is named, for a command that must exclude other machines. `danger` says
    /// what the default store would cause.
    pub(crate) fn refuse_default(args: &StoreArgs, danger: &str) -> Result<(), Failure> {
        if args.store.is_some() || args.store_file.is_some() || env::var_os(VARIABLE).is_some() {
            return Ok(());
        }
        let folder = default_folder().unwrap_or_else(|| "FOLDER".into());
        Err(Failure::address(format_args!(
            "no store is named, and {danger}: name a shared store with --store or {VARIABLE}; or, \
             if one folder is enough, add --store-file {}",
            folder.display()
        )))
    }

    fn of_folder(folder: PathBuf) -> Result<Self, Failure> {
        let clean = StoreAddress::of_folder(&folder)?;
        Ok(Self { clean, folder: Some(folder), kept_scheme: None })
    }

    fn parse(text: &OsStr) -> Result<Self, Failure> {
        let text = text.to_str().ok_or_else(|| {
            Failure::address(
                "the store's address is not UTF-8: percent-encode it, or use --store-file",
            )
        })?;
        let clean = StoreAddress::parse(text)?;
        if clean.scheme() == "memory" {
            return Err(Failure::address(
                "a memory store is private to one process, so it would exclude nothing: leave out \
                 the store to use this machine's file store",
            ));
        }
        let folder = clean.folder();
        if let Some(folder) = &folder {
            secrets::check_folder(folder.as_os_str())?;
        }
        let written = text.split_once("://").map(|(scheme, _)| scheme);
        let kept_scheme = KEPT_SCHEMES.into_iter().find(|scheme| Some(*scheme) == written);
        Ok(Self { clean, folder, kept_scheme })
    }

    /// Connects, and runs the store's self-check.
    pub(crate) async fn open(&self) -> Result<Arc<dyn Store>, Failure> {
        Ok(self.connect().await?)
    }

    /// Like [`open`](Self::open), for a caller that may retry.
    pub(crate) async fn connect(&self) -> Result<Arc<dyn Store>, ConnectError> {
        self.check_creation()?;
        self.connected(tenure::connect(self.expose())).await
    }

    /// Like [`open`](Self::open), for a command that only reads. It creates nothing on this
    /// machine.
    pub(crate) async fn open_existing(&self) -> Result<Arc<dyn Store>, Failure> {
        Ok(self.connect_existing().await?)
    }

    /// Like [`open_existing`](Self::open_existing), for a caller that may retry.
    pub(crate) async fn connect_existing(&self) -> Result<Arc<dyn Store>, ConnectError> {
        let is_denied = |path: PathBuf| {
            home::nearest_existing(&path)
                .is_some_and(|ancestor| access(ancestor, AccessFlags::W_OK).is_err())
        };
        // A store that this user can neither see nor create is not reported as empty.
        if self.missing_path().is_some_and(is_denied) {
            return self.connect().await;
        }
        self.connected(tenure::admin::connect(self.expose())).await
    }

    /// Returns the backends of PostgreSQL that block `name`. Other stores have none.
    pub(crate) async fn blocking_backends(
        &self,
        name: &LockName,
    ) -> Result<Vec<BlockingBackend>, ConnectError> {
        tenure::admin::blocking_backends(&self.clean, name).await
    }

    /// Returns whether a transaction's lock can be taken here, which needs no `tenure init`.
    pub(crate) fn has_transaction_locks(&self) -> bool {
        self.clean.scheme() == "postgres"
    }

    /// Fails if root would create the store in another user's home.
    pub(crate) fn check_creation(&self) -> Result<(), ConnectError> {
        let Some(path) = self.missing_path() else { return Ok(()) };
        let Some(owner) = home::foreign_owner(&path) else { return Ok(()) };
        Err(ConnectError::Unsafe(format!(
            "root does not create {} in the home of user {owner}, who could not use it: run as that \
             user (sudo -u '#{owner}'), use root's own home (sudo -H), or name another store with \
             --store",
            path.display()
        )))
    }

    /// Returns the folder or file of a store on this machine, if it does not exist.
    pub(crate) fn missing_path(&self) -> Option<PathBuf> {
        let path = self.folder.clone().or_else(|| self.clean.sqlite_file())?;
        path::absolute(path).ok().filter(|path| !path.exists())
    }

    async fn connected(
        &self,
        connect: impl Future<Output = Result<Client, ConnectError>>,
    ) -> Result<Arc<dyn Store>, ConnectError> {
        tracing::debug!("connecting to {self}");
        let store = connect.await.inspect_err(|error| tracing::debug!(%error, "cannot connect"))?;
        tracing::debug!(scope = store.scope(), "connected");
        Ok(Arc::new(store))
    }

    /// Names the store in a sentence, and points out that it is the default one.
    pub(crate) fn described(&self) -> String {
        if self.is_default() {
            format!("the default {self} (use --store or {VARIABLE} for another)")
        } else if self.is_folder() {
            format!("the {self}")
        } else {
            self.to_string()
        }
    }

    pub(crate) fn folder(&self) -> Option<&Path> {
        self.folder.as_deref()
    }

    /// Returns the URL, which may contain a password.
    pub(crate) fn expose(&self) -> &str {
        self.clean.expose()
    }

    pub(crate) const fn is_folder(&self) -> bool {
        self.folder.is_some()
    }

    /// Returns whether the store is a folder or a file of this machine.
    pub(crate) fn is_local(&self) -> bool {
        self.is_folder() || self.clean.sqlite_file().is_some()
    }

    /// Returns whether this is the store that is used when none is named.
    pub(crate) fn is_default(&self) -> bool {
        self.is_folder() && self.folder == default_folder()
    }

    /// Returns the text under which this store's tokens are remembered. It contains no secret.
    ///
    /// This is a storage format: state files are named by its hash. So it is cut from the URL's
    /// text, and does not follow how the store parses or displays it.
    pub(crate) fn identity(&self) -> Option<String> {
        if let Some(folder) = &self.folder {
            return Some(format!("file://{}", path::absolute(folder).ok()?.display()));
        }
        let (_, rest) = self.expose().split_once("://")?;
        let (place, options) = rest.split_once('?').unwrap_or((rest, ""));
        // The login is removed first, because a password may contain a `#`.
        let place = place.rsplit('@').next()?.split('#').next()?.trim_end_matches('/');
        let mut identity = format!("{}://{place}", self.scheme());
        for option in options.split('&').filter_map(selecting_option) {
            identity.push('&');
            identity.push_str(&option);
        }
        Some(identity)
    }

    fn scheme(&self) -> &str {
        self.kept_scheme.unwrap_or_else(|| self.clean.scheme())
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(folder) = &self.folder {
            return write!(f, "file store {}", folder.display());
        }
        f.write_str(&self.clean.to_string().replacen(self.clean.scheme(), self.scheme(), 1))
    }
}

/// Returns `option` as it is written in an identity, if it chooses among a server's stores.
fn selecting_option(option: &str) -> Option<String> {
    let (name, value) = option.split_once('=')?;
    if SELECTING_OPTIONS.contains(&name) {
        return Some(option.to_owned());
    }
    // Redis takes these options in several spellings.
    let name = match &*name.replace(['_', '-', '.'], "").to_ascii_lowercase() {
        "prefix" | "keyprefix" => "prefix",
        "master" | "mastername" | "servicename" | "sentinelservice" | "sentinelmaster" => "master",
        _ => return None,
    };
    (!value.is_empty()).then(|| format!("{name}={value}"))
}

/// Expands a leading `~`, which the shell leaves alone in quotes and in `--store-file=~/locks`.
fn expand_home(folder: PathBuf) -> Result<PathBuf, Failure> {
    let Ok(within_home) = folder.strip_prefix("~") else { return Ok(folder) };
    let home = env::home_dir().filter(|home| home.is_absolute()).ok_or_else(|| {
        Failure::address("--store-file starts with ~, but HOME is not set: write the full path")
    })?;
    Ok(home.join(within_home))
}

fn default_folder() -> Option<PathBuf> {
    state::folder().map(|state| state.join("locks"))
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
            ("mariadb://u:secret@h/d", "mariadb://h/d"),
            ("host=h dbname=d password=secret", "postgres://h/d"),
            ("postgres://u:%ff@h/d", "postgres://h/d"),
            ("mysql://:secret@h/#secret", "mysql://h"),
            ("postgres://u:sec#ret@h/db", "postgres://h/db"),
            ("azure-blob://me:sec/ret@h/locks", "azure-blob://h/locks"),
        ] {
            assert_eq!(Address::parse(OsStr::new(url)).unwrap().to_string(), shown);
        }
    }

    #[test]
    fn identity_distinguishes_stores_and_has_no_secret() {
        for (url, expected) in [
            ("unix:///run/redis.sock?db=1&pass=secret", "unix:///run/redis.sock&db=1"),
            (
                "postgres://u:secret@h/d?sslmode=require&options=-csearch_path%3Da&password=secret",
                "postgres://h/d&options=-csearch_path%3Da",
            ),
            ("redis://:secret@h/2?queue=fair", "redis://h/2"),
            ("redis://h/2#note", "redis://h/2"),
            ("redis://h:1/", "redis://h:1"),
            ("'VALKEY://h:1'\r", "redis://h:1"),
            ("redis://h?prefix=a", "redis://h&prefix=a"),
            ("redis://h?keyPrefix=a", "redis://h&prefix=a"),
            ("redis://h?prefix=", "redis://h"),
            ("redis+sentinel://h?master_name=a", "redis+sentinel://h&master=a"),
            ("postgresql://u:secret@h/d", "postgresql://h/d"),
            (
                "Host=h;Database=d;Password=secret;Search Path=a",
                "postgres://h/d&options=-c%20search_path%3Da",
            ),
            ("unix:///run/a@b.sock", "unix://b.sock"),
            ("postgres://u:sec#ret@h/d", "postgres://h/d"),
        ] {
            let address = Address::parse(OsStr::new(url)).ok();
            assert_eq!(address.and_then(|address| address.identity()).as_deref(), Some(expected));
        }
    }

    #[test]
    fn no_error_repeats_a_password() {
        for url in [
            "http://user:secret@h",
            "user:secret@h",
            "secret",
            "se cret://h",
            "jdbc:postgresql://h/d?user=u;password=secret",
            "mysql://h/d?user=u;pwd=secret",
            "postgres://h?dbname=d;password=secret",
            "postgres://u;password=secret@h/d",
        ] {
            let error = Address::parse(OsStr::new(url)).err().map(|failure| failure.text);
            assert!(error.is_some_and(|text| !text.contains("cret")), "{url}");
        }
    }
}
