//! libpq's password file, whose lines are `host:port:database:user:password`.

use std::{
    fs,
    path::{self, Path, PathBuf},
};

use crate::environment::Environment;

/// Longer files are not read.
const MAX_LEN: u64 = 1 << 20;

pub(super) struct PasswordFile(Vec<u8>);

impl PasswordFile {
    /// Returns the file that the option `passfile` or `PGPASSFILE` names, or else `~/.pgpass`.
    pub(super) fn path(option: Option<String>, env: Environment<'_>) -> Option<PathBuf> {
        let default = || {
            let (folder, name) = if cfg!(windows) {
                ("APPDATA", "postgresql/pgpass.conf")
            } else {
                ("HOME", ".pgpass")
            };
            Some(PathBuf::from(env(folder)?).join(name))
        };
        let path =
            option.or_else(|| env("PGPASSFILE")).map(tenure_store::expand_home).or_else(default);
        path::absolute(path?).ok()
    }

    /// As in libpq, a file counts as empty if it is missing or other users have access to it.
    pub(super) fn read(path: &Path) -> Self {
        let usable = fs::metadata(path)
            .is_ok_and(|file| file.is_file() && file.len() <= MAX_LEN && is_private(&file));
        Self(usable.then(|| fs::read(path).ok()).flatten().unwrap_or_default())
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
                let mut rest = line.strip_suffix(b"\r").unwrap_or(line);
                for wanted in [[host, alias], [&*port; 2], [database; 2], [user; 2]] {
                    let any = rest.starts_with(b"*:");
                    let (value, after) = field(rest);
                    if !any && !wanted.iter().any(|wanted| wanted.as_bytes() == value) {
                        return None;
                    }
                    rest = after?;
                }
                Some(field(rest).0)
            },
        )
    }
}

/// Returns the unescaped text before the next `:`, and what follows it.
fn field(text: &[u8]) -> (Vec<u8>, Option<&[u8]>) {
    let (mut value, mut bytes) = (Vec::new(), text.iter());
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
