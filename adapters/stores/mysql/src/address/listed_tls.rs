//! The TLS settings in the option files of the `mysql` and `mariadb` clients.

use std::collections::BTreeMap;

use tenure_store::{ConnectError, TlsFile};

/// The options that are read. MariaDB accepts any unambiguous start of a name.
const NAMES: [&str; 14] = [
    "ssl",
    "ssl-ca",
    "ssl-capath",
    "ssl-cert",
    "ssl-cipher",
    "ssl-crl",
    "ssl-crlpath",
    "ssl-fp",
    "ssl-fplist",
    "ssl-key",
    "ssl-mode",
    "ssl-verify-server-cert",
    "tls-ciphersuites",
    "tls-version",
];

/// The last value of each option that the files set.
#[derive(Default)]
pub(super) struct ListedTls(BTreeMap<&'static str, Listed>);

/// An option's value, with its file and line.
pub(super) struct Listed {
    pub(super) value: String,
    pub(super) origin: String,
}

impl ListedTls {
    /// Records an option if it is about TLS. `name` is in lower case, with hyphens.
    pub(super) fn set(&mut self, name: &str, value: Option<String>, origin: &str) {
        let negated = ["skip-", "disable-"].iter().find_map(|prefix| name.strip_prefix(prefix));
        let start = negated.or_else(|| name.strip_prefix("enable-")).unwrap_or(name);
        let Some(name) = full_name(start) else { return };

        let value = if matches!(name, "ssl" | "ssl-verify-server-cert") {
            let is_on = value.is_none_or(|value| !is_false(&value)) != negated.is_some();
            is_on.to_string()
        } else {
            value.unwrap_or_default()
        };
        if value.is_empty() {
            self.0.remove(name);
            return;
        }

        // In MariaDB, a later TLS option undoes `skip-ssl`.
        if value != "false" && self.flag("ssl") == Some(false) {
            self.0.remove("ssl");
        }
        self.0.insert(name, Listed { value, origin: origin.into() });
    }

    pub(super) fn get(&self, name: &str) -> Option<&Listed> {
        self.0.get(name)
    }

    /// Returns the value of `ssl` or `ssl-verify-server-cert`.
    pub(super) fn flag(&self, name: &str) -> Option<bool> {
        Some(self.get(name)?.value == "true")
    }

    /// Returns the CA, the client certificate and its key, which may be in the certificate's file.
    pub(super) fn files(&self) -> [Option<TlsFile>; 3] {
        let file = |name| {
            let Listed { value, origin } = self.get(name)?;
            Some(TlsFile::new(format!("`{name}` in {origin}"), value))
        };
        [file("ssl-ca"), file("ssl-cert"), file("ssl-key").or_else(|| file("ssl-cert"))]
    }

    /// Refuses an option that asks for a protection that the client library lacks.
    pub(super) fn refuse_unsupported(&self, has_ca: bool) -> Result<(), ConnectError> {
        for (name, Listed { value, origin }) in &self.0 {
            let is_unsupported = match *name {
                // Trusting only the CA file is stricter.
                "ssl-capath" => !has_ca,
                // No older version is ever used.
                "tls-version" => !value.to_ascii_lowercase().contains("tlsv1.2"),
                "ssl-cipher" | "ssl-crl" | "ssl-crlpath" | "ssl-fp" | "ssl-fplist"
                | "tls-ciphersuites" => true,
                _ => false,
            };
            if is_unsupported {
                return Err(ConnectError::Invalid(format!(
                    "{origin}: Tenure does not support this `{name}`: remove it, or give the \
                     address its own password or password_file, so that no option file is read"
                )));
            }
        }
        Ok(())
    }
}

/// Returns the option that is called `start`, or the only one whose name starts with it.
fn full_name(start: &str) -> Option<&'static str> {
    // A name is listed before those that it is the start of.
    let mut names = NAMES.into_iter().filter(|name| name.starts_with(start));
    let first = names.next()?;
    (first == start || names.next().is_none()).then_some(first)
}

fn is_false(value: &str) -> bool {
    ["0", "off", "false"].iter().any(|word| value.eq_ignore_ascii_case(word))
}
