//! Reads the AWS variables and the config and credentials files, as botocore does.
//!
//! The parsers of `reqsign` differ from it in indentation, capitals and quotes, which would
//! select another server or identity than the AWS CLI's.

mod ini;
mod variables;

use std::collections::BTreeMap;

use tenure_store::CredentialFile;

use self::ini::Section;
pub(crate) use self::{
    ini::Setting,
    variables::{CONFIG_FILE, CREDENTIALS_FILE, PROFILE, Variables},
};

const ENDPOINT_VARIABLES: [&str; 2] = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"];

/// The AWS variables, and the sections of both files by their normalised headers.
pub(crate) struct Settings {
    pub(crate) variables: Variables,
    /// The config file. Its profiles include the credentials file's settings, except for the access
    /// keys.
    config: BTreeMap<String, Section>,
    credentials: BTreeMap<String, Section>,
    /// Each file's path, with the reason if it could not be read.
    searched: Vec<String>,
}

impl Settings {
    /// Reads the files. One that cannot be opened counts as empty.
    pub(crate) fn read(variables: Variables) -> Result<Self, String> {
        let mut searched = Vec::new();
        let mut read = |name, default| {
            let Some(path) = variables.path(name, default) else { return Ok(Vec::new()) };
            let contents = CredentialFile::new(&path).read();
            let reason = contents.as_ref().err().map(|error| format!(" ({})", error.kind()));
            searched.push(format!("{}{}", path.display(), reason.unwrap_or_default()));
            let mut sections = ini::parse(&path, &contents.unwrap_or_default())?;
            for (_, section) in &mut sections {
                resolve_token(section);
            }
            Ok::<_, String>(sections)
        };

        let mut config = BTreeMap::new();
        for (header, section) in read(CONFIG_FILE, "~/.aws/config")? {
            if let Some(plain) = plain_header(&header) {
                config.insert(plain, section.clone());
            }
            // A name with a space or a backslash also works without quotes.
            if header != "profile default" {
                config.insert(header, section);
            }
        }

        // Merge each profile of the credentials file into the config file's, and let it take
        // precedence.
        let credentials = BTreeMap::from_iter(read(CREDENTIALS_FILE, "~/.aws/credentials")?);
        for (name, mut profile) in credentials.clone() {
            // The parts of an access key must come from one file.
            profile.0.retain(|setting| !setting.key.starts_with("aws_"));
            let header = profile_header(&name);
            profile.inherit(config.remove(&header).unwrap_or_default());
            config.insert(header, profile);
        }
        Ok(Self { variables, config, credentials, searched })
    }

    /// Fails if a profile is named that neither file has.
    pub(crate) fn require_profile(&self) -> Result<(), String> {
        match self.variables.get(PROFILE).filter(|name| !name.is_empty()) {
            Some(name) if !self.config.contains_key(&profile_header(name)) => Err(format!(
                "the profile `{name}` was not found in the AWS files: {}",
                if self.searched.is_empty() { "none".into() } else { self.searched.join(", ") }
            )),
            _ => Ok(()),
        }
    }

    /// Fails if invalid bytes in the selected profile's access key were replaced, which would make
    /// it another key.
    pub(crate) fn require_intact_key(&self) -> Result<(), String> {
        let parts = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"];
        for Setting { key, value, origin } in parts.iter().filter_map(|key| self.get(key)) {
            if value.contains(char::REPLACEMENT_CHARACTER) {
                return Err(format!("{origin}: {key} is not in UTF-8"));
            }
        }
        Ok(())
    }

    /// Returns a setting of the selected profile.
    pub(crate) fn get(&self, key: &str) -> Option<&Setting> {
        let name = self.variables.get(PROFILE).unwrap_or("default");
        let in_credentials = self.credentials.get(name).and_then(|profile| profile.get(key));
        in_credentials.or_else(|| self.config.get(&profile_header(name))?.get(key))
    }

    /// Selects another profile.
    pub(crate) fn select(&mut self, profile: &str) {
        self.variables = self.variables.clone().with(PROFILE, Some(profile));
    }

    /// Removes settings from the selected profile.
    pub(crate) fn remove(&mut self, keys: &[&str]) {
        let name = self.variables.get(PROFILE).unwrap_or("default");
        let sections = [self.credentials.get_mut(name), self.config.get_mut(&profile_header(name))];
        for Section(settings) in sections.into_iter().flatten() {
            settings.retain(|setting| !keys.contains(&setting.key.as_str()));
        }
    }

    pub(crate) fn region(&self) -> Option<Setting> {
        self.first(&["AWS_REGION", "AWS_DEFAULT_REGION"], "region")
    }

    pub(crate) fn endpoint(&self) -> Option<Setting> {
        self.first(&ENDPOINT_VARIABLES, "endpoint_url")
    }

    /// Returns whether the AWS tools are told to use Amazon S3 despite any endpoint.
    pub(crate) fn ignores_endpoints(&self) -> bool {
        self.first(&["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"], "ignore_configured_endpoint_urls")
            .is_some_and(|setting| setting.value.eq_ignore_ascii_case("true"))
    }

    /// Returns the S3 endpoint in the profile's `services` section, unless a variable overrides it.
    pub(crate) fn services_endpoint(&self) -> Option<&str> {
        if ENDPOINT_VARIABLES.iter().any(|name| self.variables.get(name).is_some()) {
            return None;
        }
        let header = format!("services {}", without_comment(&self.get("services")?.value));
        let lines = self.config.get(&header)?.get("s3")?.value.lines();
        let mut nested = lines.filter_map(|line| line.split_once('='));
        let (_, url) = nested.rfind(|(key, _)| key.trim().eq_ignore_ascii_case("endpoint_url"))?;
        Some(without_comment(url)).filter(|url| !url.is_empty())
    }

    /// Returns the config file and the credentials file in a form that `reqsign` reads correctly.
    pub(crate) fn plain_files(&self) -> [String; 2] {
        [&self.config, &self.credentials]
            .map(|file| file.iter().map(|(header, section)| section.to_text(header)).collect())
    }

    /// Returns the first of `variables` that is set, or else the profile's `key`.
    fn first(&self, variables: &[&str], key: &str) -> Option<Setting> {
        let variable = variables.iter().find_map(|&name| {
            let value = self.variables.get(name)?.into();
            Some(Setting { key: key.into(), value, origin: name.into() })
        });
        variable.or_else(|| self.get(key).cloned())
    }
}

/// Removes quotes and extra spaces from a header of the config file.
fn plain_header(header: &str) -> Option<String> {
    let [kind, name] = <[String; 2]>::try_from(shlex::split(header)?).ok()?;
    Some(if kind.starts_with("profile") { profile_header(&name) } else { format!("{kind} {name}") })
}

fn profile_header(name: &str) -> String {
    if name == "default" { name.into() } else { format!("profile {name}") }
}

/// Drops an empty session token, and accepts one under its older name.
fn resolve_token(section: &mut Section) {
    const KEY: &str = "aws_session_token";
    section.0.retain(|setting| setting.key != KEY || !setting.value.is_empty());
    if let Some(older) = section.get("aws_security_token").cloned() {
        section.inherit(Section(vec![Setting { key: KEY.into(), ..older }]));
    }
}

fn without_comment(value: &str) -> &str {
    value.split(['#', ';']).next().unwrap_or_default().trim()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the settings of a credentials file with these `contents`.
    fn of_credentials(contents: &[u8]) -> Settings {
        let sections = ini::parse("credentials".as_ref(), contents).unwrap();
        Settings {
            variables: Variables::of_process().with(PROFILE, Some("default")),
            config: BTreeMap::new(),
            credentials: BTreeMap::from_iter(sections),
            searched: Vec::new(),
        }
    }

    #[test]
    fn a_key_is_the_same_however_the_file_was_saved() {
        let marked = "\u{feff}[default]\r\naws_secret_access_key = s\u{e4}\r\n";
        let files: [Vec<u8>; _] = [
            marked.into(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            // Joined to a file with a comment and another profile's key in Latin-1.
            [b"# Z\xfcrich\n[other]\naws_secret_access_key = \xe4\n", marked.as_bytes()].concat(),
        ];
        for (index, contents) in files.iter().enumerate() {
            let settings = of_credentials(contents);
            assert_eq!(settings.get("aws_secret_access_key").unwrap().value, "s\u{e4}", "{index}");
            assert_eq!(settings.require_intact_key(), Ok(()), "{index}");
        }
    }

    #[test]
    fn a_key_with_invalid_bytes_is_refused_by_its_line() {
        let settings = of_credentials(b"[default]\naws_secret_access_key = s\xe4\n");
        let expected = "credentials, line 2: aws_secret_access_key is not in UTF-8";
        assert_eq!(settings.require_intact_key().unwrap_err(), expected);
    }
}
