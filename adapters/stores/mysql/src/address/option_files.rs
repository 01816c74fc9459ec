//! Reads the login and the TLS settings from the `mysql` client's option files, such as `~/.my.cnf`.

use std::{
    fs, io,
    path::{self, Path, PathBuf},
};

use tenure_store::FileText;

use super::listed_tls::ListedTls;

/// Looks up a variable. An empty one counts as unset.
pub(super) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Longer files are not read.
const MAX_LEN: u64 = 1 << 20;
/// The most files that are read, which bounds files that include each other.
const MAX_FILES: usize = 256;
/// How many skipped files or lines an error mentions.
const MAX_SKIPPED_SHOWN: usize = 3;
/// The groups of an option file that apply to the client.
const GROUPS: [&str; 5] = ["client", "client-server", "client-mariadb", "mysql", "mariadb-client"];

/// Where the client looks for its options.
#[derive(Clone)]
pub(super) struct OptionFiles {
    /// The files, in the order in which the client reads them.
    paths: Vec<PathBuf>,
    home: Option<PathBuf>,
    /// Each group is also read with this after its name.
    suffix: String,
}

/// The login that has been found so far, and the state of reading the files.
#[derive(Default)]
pub(super) struct Login {
    pub(super) user: Option<String>,
    pub(super) password: Option<String>,
    pub(super) tls: ListedTls,
    /// The file and line of the password.
    origin: Option<String>,
    /// What was skipped, and why. It is no error, since the login may not need these files.
    skipped: Vec<String>,
    /// The chain of includes that is being read. The current file is last.
    open: Vec<PathBuf>,
    /// How many files have been opened.
    files: usize,
}

impl OptionFiles {
    pub(super) fn new(env: Environment<'_>) -> Self {
        let folder = |variable| path::absolute(env(variable)?).ok();
        let home = folder("HOME");
        let folders = [
            Some("/etc".into()),
            Some("/etc/mysql".into()),
            folder("MYSQL_HOME"),
            folder("MARIADB_HOME"),
        ];
        let paths = folders.iter().flatten().map(|folder| folder.join("my.cnf"));
        let paths = paths.chain(home.iter().map(|home| home.join(".my.cnf"))).collect();
        let suffix = env("MARIADB_GROUP_SUFFIX").or_else(|| env("MYSQL_GROUP_SUFFIX"));
        Self { paths, home, suffix: suffix.unwrap_or_default().to_ascii_lowercase() }
    }

    /// Reads the files. The last value counts.
    pub(super) fn read(&self) -> Login {
        let mut login = Login::default();
        for path in self.paths.iter().filter(|path| path.exists()) {
            self.include(path, &mut login);
        }
        login
    }

    /// Says what the files hold for `user`, as clauses to append to an error.
    pub(super) fn explain(&self, user: Option<&str>) -> String {
        let login = self.read();
        let password = match &login.origin {
            None => "no option file, such as ~/.my.cnf, has a password".to_owned(),
            Some(origin) if login.is_for(user) => format!("the password is from {origin}"),
            Some(origin) => format!("the password in {origin} is for another user"),
        };
        let mut text = format!("; {password}");
        for skipped in login.skipped.iter().take(MAX_SKIPPED_SHOWN) {
            text.push_str("; skipped ");
            text.push_str(skipped);
        }
        text
    }

    /// Reads the file at `path` into `login`, unless that file is already being read.
    fn include(&self, path: &Path, login: &mut Login) {
        let in_home = self.home.as_ref().zip(path.strip_prefix("~").ok());
        let path = in_home.map_or_else(|| path.to_owned(), |(home, rest)| home.join(rest));
        if login.open.contains(&path) {
            return;
        }
        login.files += 1;
        let contents = if login.files > MAX_FILES && !login.open.is_empty() {
            Err(io::Error::other("too many files are included"))
        } else {
            contents(&path)
        };
        match contents {
            Ok(contents) => {
                login.open.push(path.clone());
                self.parse(&path, &FileText::decode(&contents).text, login);
                login.open.pop();
            }
            Err(error) => login.skipped.push(format!("{}: {error}", path.display())),
        }
    }

    fn parse(&self, path: &Path, text: &str, login: &mut Login) {
        // Whether the current group is one of the client's. `None` outside any group.
        let mut applies = None;
        for (line, number) in text.lines().zip(1..) {
            let line = line.trim_start();
            let origin = format!("{}, line {number}", path.display());
            if line.is_empty() || line.starts_with(['#', ';']) {
                continue;
            }
            if let Some(directive) = line.strip_prefix('!') {
                for path in included(directive.trim()) {
                    self.include(&path, login);
                }
            } else if let Some(header) = line.strip_prefix('[') {
                applies = header.split_once(']').map(|(group, _)| self.has_group(group.trim()));
            } else if applies == Some(true) {
                let option = without_comment(line);
                match option.split_once('=') {
                    Some((name, text)) => login.set(name, Some(value(text)), &origin),
                    None => login.set(option, None, &origin),
                }
            }
            if applies.is_none() && !line.starts_with('!') {
                login.skipped.push(format!("{origin}: expected a group, such as [client]"));
                applies = Some(false);
            }
        }
    }

    fn has_group(&self, name: &str) -> bool {
        let name = name.to_ascii_lowercase();
        let mut suffixes = GROUPS.iter().filter_map(|group| name.strip_prefix(group));
        suffixes.any(|suffix| suffix.is_empty() || suffix == self.suffix)
    }
}

impl Login {
    /// Returns whether the password is meant for `user`: the files name that user, or none.
    pub(super) fn is_for(&self, user: Option<&str>) -> bool {
        self.user.is_none() || self.user.as_deref() == user
    }

    /// Records an option if it is the user, the password or about TLS. MariaDB accepts any
    /// unambiguous start of an option's name, and MySQL has the alias `password1`.
    fn set(&mut self, name: &str, value: Option<String>, origin: &str) {
        let name = name.trim().to_ascii_lowercase().replace('_', "-");
        let name = name.trim_start_matches("loose-");
        if name.starts_with("us") && "user".starts_with(name) {
            self.user = value.or_else(|| self.user.take());
        } else if name.starts_with("pas") && "password1".starts_with(name) {
            // Without a value, the client would prompt for it.
            if let Some(password) = value {
                self.set_password(password, origin);
            }
        } else {
            self.tls.set(name, value, origin);
        }
    }

    fn set_password(&mut self, mut password: String, origin: &str) {
        // With its invalid bytes replaced, it is another password. It still overrides earlier ones.
        if password.contains(char::REPLACEMENT_CHARACTER) {
            self.skipped.insert(0, format!("{origin}: the password is not in UTF-8"));
            password.clear();
        }
        self.origin = (!password.is_empty()).then(|| origin.into());
        self.password = Some(password);
    }
}

fn contents(path: &Path) -> io::Result<Vec<u8>> {
    match fs::metadata(path)? {
        file if !file.is_file() => Err(io::Error::other("it is not a regular file")),
        file if file.len() > MAX_LEN => Err(io::Error::other("it is longer than 1 MiB")),
        file if is_public(&file) => Err(io::Error::other("every user can write it")),
        _ => fs::read(path),
    }
}

/// Returns the files that an `include` or `includedir` directive names.
fn included(directive: &str) -> Vec<PathBuf> {
    let Some(folder) = directive.strip_prefix("includedir") else {
        return Vec::from_iter(directive.strip_prefix("include").map(|path| path.trim().into()));
    };
    let entries = fs::read_dir(folder.trim()).into_iter().flatten().flatten();
    let mut paths: Vec<_> = entries.map(|entry| entry.path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "cnf"));
    paths.sort();
    paths
}

/// Cuts a line at the first `#` outside quotes, which may open anywhere in it.
fn without_comment(line: &str) -> &str {
    let mut chars = line.char_indices();
    while let Some((at, first)) = chars.find(|(_, c)| matches!(c, '#' | '"' | '\'')) {
        if first == '#' {
            return &line[..at];
        }
        // Skip to the closing quote. A backslash escapes the next character.
        while let Some((_, '\\')) = chars.find(|(_, c)| [first, '\\'].contains(c)) {
            chars.next();
        }
    }
    line
}

/// Removes escapes, and quotes that enclose the whole value.
fn value(text: &str) -> String {
    let text = text.trim();
    let unquoted =
        ['"', '\''].iter().find_map(|&quote| text.strip_prefix(quote)?.strip_suffix(quote));
    let mut chars = unquoted.unwrap_or(text).chars();
    let mut value = String::new();
    while let Some(c) = chars.next() {
        let escaped = if c == '\\' { chars.next() } else { None };
        match escaped {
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
    value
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a home folder with this `.my.cnf`, and its files without the system's.
    fn home(text: impl AsRef<[u8]>) -> (tempfile::TempDir, OptionFiles) {
        let home = tempfile::tempdir().unwrap();
        fs::write(home.path().join(".my.cnf"), text).unwrap();
        fs::write(home.path().join("my.cnf"), "[client]\nuser=shared").unwrap();
        fs::write(home.path().join("more"), "[client]\npassword=more").unwrap();
        let mut files = OptionFiles::new(&|name| match name {
            "HOME" | "MARIADB_HOME" => Some(home.path().display().to_string()),
            "MYSQL_GROUP_SUFFIX" => Some("_Prod".into()),
            _ => None,
        });
        files.paths.retain(|path| path.starts_with(home.path()));
        (home, files)
    }

    #[test]
    fn names_groups_and_directives_are_those_of_the_client() {
        for (text, expected) in [
            ("[Client]\nUser = a\nPASSWORD = b", "a b"),
            ("[client]\nloose_user=a\nLoose-Password=b\npassword", "a b"),
            ("[client]\nuse=a\npass=b\nu=c\npa=c\npassword2=c\nusername=c", "a b"),
            ("\u{feff}[client]\npassword1=b", "shared b"),
            ("[client_prod]\npassword=b\n[client_test]\npassword=c", "shared b"),
            ("[client]\npassword=b\n[mysqld\nuser=c", "shared b"),
            ("[client]\n!include ~/.my.cnf\n! include ~/more\nuser=a", "a more"),
        ] {
            let Login { user, password, .. } = home(text).1.read();
            assert_eq!(
                [user, password].map(Option::unwrap_or_default).join(" "),
                expected,
                "{text}"
            );
        }
    }

    #[test]
    fn a_password_is_the_same_however_the_file_was_saved() {
        let marked = "\u{feff}[client]\r\npassword=p\u{e4}ss\r\n";
        let files: [Vec<u8>; _] = [
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            [marked.as_bytes(), b"# Z\xfcrich\n"].concat(),
        ];
        for contents in files {
            assert_eq!(home(contents).1.read().password.unwrap(), "p\u{e4}ss");
        }
    }

    #[test]
    fn a_password_with_invalid_bytes_is_not_used_and_its_line_is_named() {
        let (_home, files) = home(b"[client]\npassword=earlier\npassword=p\xe4ss\n");
        assert_eq!(files.read().password.unwrap(), "");

        let explanation = files.explain(Some("shared"));
        assert!(explanation.ends_with("line 3: the password is not in UTF-8"), "{explanation}");
    }

    #[test]
    fn values_are_those_of_the_client() {
        for (text, expected) in [
            (r#""a"b""#, r#"a"b"#),
            ("'a'b # c", "'a'b"),
            ("'ab", "'ab"),
            ("a'b#c", "a'b#c"),
            (r"'a\'#b' # c", "a'#b"),
            (r"a\#b", r"a\"),
            (r"a\x;b\s", r"a\x;b "),
        ] {
            let login = home(format!("[client]\npassword = {text}\n")).1.read();
            assert_eq!(login.password.unwrap(), expected, "{text}");
        }
    }
}
