//! libpq's password file, whose lines are `host:port:database:user:password`.

use std::{
    fs,
    path::{self, Path, PathBuf},
};

use tenure_store::FileText;

use crate::environment::Environment;

/// Longer files are not read.
const MAX_LEN: u64 = 1 << 20;

pub(super) struct PasswordFile(Vec<u8>);

impl PasswordFile {
    /// Returns the file that the option `passfile` or `PGPASSFILE` names, or else `~/.pgpass`.
    pub(super) fn path(option: Option<String>, env: Environment<'_>) -> Option<PathBuf> {
        if let Some(path) = option.or_else(|| env("PGPASSFILE")) {
            return path::absolute(tenure_store::expand_home(path)).ok();
        }

        let default = if cfg!(windows) {
            PathBuf::from(env("APPDATA")?).join("postgresql/pgpass.conf")
        } else {
            PathBuf::from(env("HOME")?).join(".pgpass")
        };
        path::absolute(default).ok()
    }

    /// As in libpq, a file counts as empty if it is missing or other users have access to it.
    pub(super) fn read(path: &Path) -> Self {
        let usable = fs::metadata(path)
            .is_ok_and(|file| file.is_file() && file.len() <= MAX_LEN && is_private(&file));
        if !usable {
            return Self(Vec::new());
        }
        Self::new(fs::read(path).unwrap_or_default())
    }

    /// PostgreSQL's passwords are bytes, so a file in an encoding such as Latin-1 stays as it is.
    fn new(contents: Vec<u8>) -> Self {
        let FileText { text, is_malformed, .. } = FileText::decode(&contents);
        if is_malformed { Self(contents) } else { Self(text.into_owned().into()) }
    }

    /// Returns the password of the first line that matches. A socket also matches `localhost`.
    pub(super) fn find(
        &self,
        host: &str,
        port: u16,
        database: &str,
        user: &str,
    ) -> Option<Vec<u8>> {
        let port = port.to_string();
        let alias = if host.starts_with('/') { "localhost" } else { host };
        self.0.split(|byte| *byte == b'\n').filter(|line| !line.starts_with(b"#")).find_map(
            |line| {
                let line = line.strip_suffix(b"\r").unwrap_or(line);
                let rest = match_field(line, &[host, alias])?;
                let rest = match_field(rest, &[&port])?;
                let rest = match_field(rest, &[database])?;
                let rest = match_field(rest, &[user])?;
                let (password, _) = field(rest);
                Some(password)
            },
        )
    }
}

/// Returns what follows the first field of `text`, if that field is `*` or one of `accepted`.
fn match_field<'a>(text: &'a [u8], accepted: &[&str]) -> Option<&'a [u8]> {
    let is_wildcard = text.starts_with(b"*:");
    let (value, rest) = field(text);
    let matches = is_wildcard || accepted.iter().any(|name| name.as_bytes() == value);
    if matches { rest } else { None }
}

/// Returns the unescaped text before the next `:`, and what follows it.
fn field(text: &[u8]) -> (Vec<u8>, Option<&[u8]>) {
    let mut value = Vec::new();
    let mut bytes = text.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b':' => return (value, Some(bytes.as_slice())),
            b'\\' => value.push(*bytes.next().unwrap_or(byte)),
            _ => value.push(*byte),
        }
    }
    (value, None)
}

#[cfg(unix)]
fn is_private(file: &fs::Metadata) -> bool {
    std::os::unix::fs::MetadataExt::mode(file) & 0o077 == 0
}

#[cfg(not(unix))]
const fn is_private(_: &fs::Metadata) -> bool {
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    fn password(contents: impl Into<Vec<u8>>) -> Vec<u8> {
        PasswordFile::new(contents.into()).find("db", 5432, "app", "me").unwrap()
    }

    #[test]
    fn a_password_is_the_same_however_the_file_was_saved() {
        let marked = "\u{feff}db:*:*:me:p\u{e4}ss\r\n";
        let utf16: Vec<_> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(password(marked), "p\u{e4}ss".as_bytes());
        assert_eq!(password(utf16), "p\u{e4}ss".as_bytes());
    }

    #[test]
    fn a_password_in_latin_1_keeps_its_bytes() {
        assert_eq!(password(b"db:*:*:me:p\xe4ss\n"), b"p\xe4ss");
    }
}
