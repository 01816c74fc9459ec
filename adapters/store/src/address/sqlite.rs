//! The spellings of an SQLite database's path.

use super::{
    folder,
    parts::{invalid, shown},
    scheme::lists,
};
use crate::ConnectError;

/// Options of other clients that make no difference to a lock.
const HARMLESS: &str = "mode=rw mode=rwc cache=shared cache=private uri=true";

/// Returns `sqlite:///PATH` with an absolute path, if `text` has one of SQLite's schemes.
pub(super) fn normalise(text: &str) -> Result<Option<String>, ConnectError> {
    let Some((scheme, rest)) = text.split_once(':') else { return Ok(None) };
    let schemes = "sqlite sqlite3 sqlite+pysqlite sqlite+aiosqlite";
    if !lists(schemes, &scheme.to_ascii_lowercase()) {
        return Ok(None);
    }

    if rest.strip_prefix("//").is_some_and(|it| !it.starts_with('/') && it.contains('@')) {
        return invalid(
            "an SQLite database is a local file, without a login: write sqlite:///PATH",
        );
    }
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    if path.contains(":memory:") || query.contains("mode=memory") {
        return invalid(
            "an SQLite database in memory is not shared between processes: write sqlite:///PATH, or \
             memory:// for one process",
        );
    }
    if let Some(option) = query.split('&').find(|it| !it.is_empty() && !lists(HARMLESS, it)) {
        let name = option.split_once('=').map_or_else(|| "it".into(), |(name, _)| shown(name));
        return invalid(format!("an SQLite address takes no options: remove {name}"));
    }

    let path = path.strip_prefix("//").unwrap_or(path);
    let path = path.strip_prefix("localhost").filter(|it| it.starts_with('/')).unwrap_or(path);
    if path.is_empty() {
        return Ok(Some("sqlite://".into()));
    }
    let path = crate::expand_home(folder::decode(path));
    Ok(Some(folder::to_url(&path)?.replacen("file", "sqlite", 1)))
}

#[cfg(all(test, unix))]
mod tests {
    use crate::StoreAddress;

    #[test]
    fn each_spelling_names_the_same_file() {
        let here = std::env::current_dir().unwrap().join("a b.db");
        for (text, path) in [
            ("sqlite:///var/a%20b.db", "/var/a b.db".as_ref()),
            ("SQLite3:////var/a b.db?mode=rwc", "/var/a b.db".as_ref()),
            ("jdbc:sqlite:/var/../a@b.db", "/var/../a@b.db".as_ref()),
            ("sqlite:a b.db", &*here),
            ("sqlite://./a b.db", &*here),
        ] {
            assert_eq!(StoreAddress::parse(text).unwrap().sqlite_file().unwrap(), path, "{text}");
        }
        for (text, cause) in [("sqlite::memory:", "not shared"), ("sqlite:///a?vfs=x", "`vfs`")] {
            let error = StoreAddress::parse(text).unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }
    }
}
