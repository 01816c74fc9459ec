//! The login in the option files of the `mysql` client.

use std::{
    fs,
    path::{self, Path, PathBuf},
};

/// Looks up a variable. An empty one counts as unset.
pub(super) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Longer files are not read.
const MAX_LEN: u64 = 1 << 20;
/// Bounds files that include each other.
const MAX_FILES: usize = 64;
const GROUPS: [&str; 5] = ["client", "client-server", "client-mariadb", "mysql", "mariadb-client"];

#[derive(Default)]
pub(super) struct Login {
    pub(super) user: Option<String>,
    pub(super) password: Option<String>,
    files: usize,
}

/// Returns the files in the client's order.
pub(super) fn paths(env: Environment<'_>) -> Vec<PathBuf> {
    let global = ["/etc/my.cnf", "/etc/mysql/my.cnf"].map(PathBuf::from);
    let within = |variable, name| path::absolute(PathBuf::from(env(variable)?).join(name)).ok();
    let own = [within("MYSQL_HOME", "my.cnf"), within("HOME", ".my.cnf")];
    global.into_iter().chain(own.into_iter().flatten()).collect()
}

impl Login {
    /// Reads the files. The last value counts.
    pub(super) fn read(paths: &[PathBuf]) -> Self {
        let mut login = Self::default();
        paths.iter().for_each(|path| login.include(path));
        login
    }

    fn include(&mut self, path: &Path) {
        self.files += 1;
        let usable =
            |file: fs::Metadata| file.is_file() && file.len() <= MAX_LEN && !is_public(&file);
        if self.files > MAX_FILES || !fs::metadata(path).is_ok_and(usable) {
            return;
        }
        let text = fs::read(path).unwrap_or_default();
        let mut applies = false;
        for line in String::from_utf8_lossy(&text).lines().map(str::trim) {
            if let Some(folder) = line.strip_prefix("!includedir") {
                let entries = fs::read_dir(folder.trim()).into_iter().flatten().flatten();
                let mut paths: Vec<_> = entries.map(|entry| entry.path()).collect();
                paths.retain(|path| path.extension().is_some_and(|extension| extension == "cnf"));
                paths.sort();
                paths.iter().for_each(|path| self.include(path));
            } else if let Some(path) = line.strip_prefix("!include") {
                self.include(Path::new(path.trim()));
            } else if let Some((group, _)) = line.strip_prefix('[').and_then(|l| l.split_once(']'))
            {
                applies = GROUPS.iter().any(|known| known.eq_ignore_ascii_case(group.trim()));
            } else if let Some((name, text)) = line.split_once('=').filter(|_| applies) {
                match name.trim() {
                    "user" => self.user = Some(value(text)),
                    "password" => self.password = Some(value(text)),
                    _ => {}
                }
            }
        }
    }
}

/// Removes a comment, quotes and escapes.
fn value(text: &str) -> String {
    let text = text.trim();
    let quote = text.chars().next().filter(|c| matches!(c, '"' | '\''));
    let mut chars = text.chars().skip(usize::from(quote.is_some()));
    let mut value = String::new();
    while let Some(c) = chars.next().filter(|c| *c != quote.unwrap_or('#')) {
        match (c == '\\').then(|| chars.next()).flatten() {
            None => value.push(c),
            Some('s') => value.push(' '),
            Some('t') => value.push('\t'),
            Some('n') => value.push('\n'),
            Some('r') => value.push('\r'),
            Some('b') => value.push('\x08'),
            Some(escaped @ ('\\' | '"' | '\'')) => value.push(escaped),
            Some(other) => value.extend([c, other]),
        }
    }
    if quote.is_some() { value } else { value.trim_end().to_owned() }
}

/// The client ignores a file that every user can write.
#[cfg(unix)]
fn is_public(file: &fs::Metadata) -> bool {
    std::os::unix::fs::MetadataExt::mode(file) & 0o002 != 0
}

#[cfg(not(unix))]
const fn is_public(_: &fs::Metadata) -> bool {
    false
}
