//! Runs one section of `cases.tsv`, whose header describes the format.

use std::{fs, os::unix::fs::PermissionsExt as _, path::PathBuf};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::support::{Home, exit, stderr, stdout};

/// Every password contains this.
pub(super) const PASSWORD: &str = "zqxj";

/// Users whose passwords contain a character that is reserved in URLs.
pub(super) fn users() -> impl Iterator<Item = (&'static str, String)> {
    let marks = [("at", "@"), ("colon", ":"), ("slash", "/"), ("hash", "#"), ("percent", "%")];
    let marks = marks.into_iter().chain([("question", "?"), ("escape", "%41")]);
    let marked = marks.map(|(user, mark)| (user, format!("{PASSWORD}{mark}{PASSWORD}")));
    marked.chain([("app", PASSWORD.to_owned())])
}

/// A home folder with the certificates and password files that the rows of `cases.tsv` refer to.
pub(super) struct Table {
    home: Home,
}

impl Table {
    /// Creates a home folder with `ca.pem`, `server.pem` and `server.key` for 127.0.0.1, and
    /// `password`.
    pub(super) fn new() -> Self {
        let table = Self { home: Home::new() };
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, "server");
        let key = KeyPair::generate().unwrap();
        // The servers run as other users, so everyone may read the certificates and the key.
        table.write("ca.pem", &ca.pem(), 0o644);
        table.write("server.pem", &params.signed_by(&key, &ca).unwrap().pem(), 0o644);
        table.write("server.key", &key.serialize_pem(), 0o644);
        table.write("password", &format!("{PASSWORD}\n"), 0o600);
        table.write("spaced", &format!("{PASSWORD} \n"), 0o600);
        fs::set_permissions(table.home.folder.path(), fs::Permissions::from_mode(0o755)).unwrap();
        table
    }

    pub(super) fn path(&self, name: &str) -> String {
        self.home.folder.path().join(name).display().to_string()
    }

    pub(super) fn write(&self, name: &str, content: &str, mode: u32) {
        let path = PathBuf::from(self.path(name));
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, content).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    }

    /// Runs `tenure store init` on `url`.
    pub(super) fn init(&self, url: &str) {
        let init = self.home.output(["store", "init", url]);
        assert!(init.status.success(), "{}", stderr(&init));
    }

    /// Holds a lock through the section's first address, and tries each row.
    pub(super) fn check(&self, section: &str, placeholders: &[(&str, &dyn ToString)]) {
        let fill = |text: &str| {
            let common = [
                ("{dir}", self.home.folder.path().to_str().unwrap()),
                ("{pw}", PASSWORD),
                (r"\r", "\r"),
                (r"\n", "\n"),
                (r"\s", " "),
            ];
            let text =
                common.iter().fold(text.to_owned(), |text, (from, to)| text.replace(from, to));
            placeholders.iter().fold(text, |text, (name, value)| {
                text.replace(&format!("{{{name}}}"), &value.to_string())
            })
        };

        // The section's first row is the canonical spelling of the address.
        let lines = include_str!("cases.tsv").lines();
        let lines = lines.skip_while(|line| *line != format!("[{section}]")).skip(1);
        let mut rows = lines.take_while(|line| !line.is_empty());
        let clean = fill(rows.next().unwrap());
        self.init(&clean);

        // Hold the lock, so that an address which leads to the same lock finds it busy.
        let hold = [
            "run",
            "--ttl",
            "10m",
            "--store",
            &clean,
            "n",
            "--",
            "sh",
            "-c",
            "echo; exec sleep 1000",
        ];
        let mut holder = self.home.start(hold);
        holder.line();

        let wrong: Vec<_> = rows.filter_map(|row| self.try_row(row, fill)).collect();
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }

    /// Tries to take the held lock through the row's address. Returns a description of the result
    /// if it is not the expected one.
    #[expect(clippy::unwrap_in_result, reason = "a malformed row must fail the test")]
    fn try_row(&self, row: &str, fill: impl Fn(&str) -> String) -> Option<String> {
        let mut columns = row.split('\t').map(fill);
        let address = columns.next().unwrap();
        let expected = columns.next().unwrap();
        let mut command = self.home.tenure(["run", "-n", "n", "--", "true"]);
        command.current_dir(self.path("")).env("HOME", self.path("")).env("TENURE_STORE", address);
        for variable in columns {
            let (name, value) = variable.split_once('=').unwrap();
            command.env(name, value);
        }
        let output = command.output().unwrap();

        // "same" means that the address leads to the held lock, and "other" to a different one.
        let (result, words) = expected.split_once(' ').unwrap_or((&expected, ""));
        let code = match result {
            "same" => exit::BUSY,
            "other" => 0,
            code => code.parse().unwrap(),
        };
        let text = stdout(&output) + &stderr(&output);
        let is_expected = output.status.code() == Some(code) && text.contains(words);
        if is_expected && !text.contains(PASSWORD) {
            return None;
        }
        Some(format!("{row}\n    {}: {text}", output.status))
    }
}
