//! The environment variables, as the AWS tools understand them.

use std::{
    collections::HashMap,
    env, fmt,
    path::{Path, PathBuf},
};

use reqsign_core::Env;

pub(crate) const PROFILE: &str = "AWS_PROFILE";
pub(crate) const CONFIG_FILE: &str = "AWS_CONFIG_FILE";
pub(crate) const CREDENTIALS_FILE: &str = "AWS_SHARED_CREDENTIALS_FILE";

/// A copy of the environment, in which an empty variable counts as unset.
#[derive(Clone)]
pub(crate) struct Variables {
    values: HashMap<String, String>,
    home: Option<PathBuf>,
}

impl Variables {
    pub(crate) fn of_process() -> Self {
        let values = env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
            .map(|(name, value)| (if cfg!(windows) { name.to_uppercase() } else { name }, value));
        Self::new(values.collect(), env::home_dir())
    }

    pub(crate) fn new(mut values: HashMap<String, String>, home: Option<PathBuf>) -> Self {
        // An empty path of a file is kept, because it turns the default file off.
        values.retain(|name, value| {
            !value.is_empty() || name == CONFIG_FILE || name == CREDENTIALS_FILE
        });
        let mut variables = Self { values, home };
        let aliases =
            [(PROFILE, "AWS_DEFAULT_PROFILE"), ("AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN")];
        for (name, alias) in aliases {
            let value = variables.var(name).or_else(|| variables.var(alias));
            variables = variables.with(name, value.as_deref());
        }
        variables
    }

    /// Replaces a variable, if there is a `value`.
    pub(crate) fn with(mut self, name: &str, value: Option<&str>) -> Self {
        if let Some(value) = value {
            self.values.insert(name.into(), value.into());
        }
        self
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// Returns the file that the variable `name` names, or else `default`. Returns `None` if the
    /// variable is set but empty.
    pub(super) fn path(&self, name: &str, default: &str) -> Option<PathBuf> {
        let path = self.expand(self.get(name).unwrap_or(default));
        if path.is_empty() {
            return None;
        }
        match Path::new(&path).strip_prefix("~") {
            Ok(rest) => Some(self.home.as_ref()?.join(rest)),
            Err(_) => Some(path.into()),
        }
    }

    /// Replaces each `$NAME` and `${NAME}` that is set.
    fn expand(&self, text: &str) -> String {
        let mut parts = text.split('$');
        let mut expanded = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let end = part.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
            let braced = part.strip_prefix('{').and_then(|rest| rest.split_once('}'));
            let (name, rest) = braced.unwrap_or_else(|| part.split_at(end.unwrap_or(part.len())));
            match self.values.get(name) {
                Some(value) => expanded.extend([value.as_str(), rest]),
                None => expanded.extend(["$", part]),
            }
        }
        expanded
    }
}

impl Env for Variables {
    fn var(&self, name: &str) -> Option<String> {
        self.get(name).map(Into::into)
    }

    fn vars(&self) -> HashMap<String, String> {
        self.values.clone()
    }

    fn home_dir(&self) -> Option<PathBuf> {
        self.home.clone()
    }
}

/// Hides the values, which include secrets.
impl fmt::Debug for Variables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Variables(..)")
    }
}
