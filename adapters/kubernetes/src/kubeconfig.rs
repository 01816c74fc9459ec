//! Reads kubeconfigs by the rules of `kubectl`, where those of the `kube` crate are stricter. These
//! functions block.

use std::{
    env, fs, io,
    path::{self, Path, PathBuf},
};

use kube_client::config::{Kubeconfig, KubeconfigError};
use serde_json::Value;
use serde_saphyr::{Options, options::DuplicateKeyPolicy};
use tenure_store::ConnectError;
use tenure_support::server_text;

/// The settings whose values are paths.
const FILES: [&str; 4] = ["certificate-authority", "client-certificate", "client-key", "tokenFile"];

/// Merges the files in `KUBECONFIG` that exist, or reads the default file.
pub(crate) fn read_default() -> Result<Kubeconfig, ConnectError> {
    let list = env::var_os("KUBECONFIG").unwrap_or_default();
    let mut paths: Vec<_> =
        env::split_paths(&list).filter(|it| !it.as_os_str().is_empty()).collect();
    if paths.is_empty() {
        paths.push(default_path().ok_or_else(|| unusable(KubeconfigError::FindPath))?);
    }
    // If all are missing, the error names the first.
    if paths.iter().any(|path| path.exists()) {
        paths.retain(|path| path.try_exists().unwrap_or(true));
    }
    paths.iter().try_fold(Kubeconfig::default(), |merged, path| {
        merged.merge(read(path)?).map_err(|error| unusable_file(path, &error))
    })
}

pub(crate) fn default_path() -> Option<PathBuf> {
    Some(env::home_dir()?.join(".kube/config"))
}

/// Reads one kubeconfig.
pub(crate) fn read(path: &Path) -> Result<Kubeconfig, ConnectError> {
    parse(path).map_err(|error| unusable_file(path, &error))
}

/// Converts an error that belongs to no single file.
pub(crate) fn unusable(error: KubeconfigError) -> ConnectError {
    ConnectError::Invalid(format!("cannot use the kubeconfig: {}", cause(&error)))
}

/// Converts an error of the file at `path`.
fn unusable_file(path: &Path, error: &KubeconfigError) -> ConnectError {
    let file = server_text(&path.display().to_string(), []);
    let cause = match malformed_line(path, error) {
        Some(line) => format!("it is malformed at line {line}"),
        None => cause(error),
    };
    ConnectError::Invalid(format!("cannot use the kubeconfig {file}: {cause}"))
}

fn cause(error: &KubeconfigError) -> String {
    if let KubeconfigError::Parse(_) = error {
        // The parser quotes the file, which has secrets.
        "it is malformed".into()
    } else if let KubeconfigError::ReadConfig(error, _) = error {
        format!("failed to read it: {error}")
    } else {
        server_text(&error.to_string(), [])
    }
}

/// Returns the number of the line that has caused `error`, if there is one.
fn malformed_line(path: &Path, error: &KubeconfigError) -> Option<u64> {
    if let KubeconfigError::ReadConfig(error, _) = error
        && error.kind() == io::ErrorKind::InvalidData
    {
        return first_line_without_utf8(&read_again(path)?);
    }
    let KubeconfigError::Parse(strict) = error else { return None };

    let line =
        read_again(path).and_then(|bytes| line_of_syntax_error(str::from_utf8(&bytes).ok()?));
    line.or_else(|| Some(strict.location()?.line()))
}

/// Parses `text` again, because `kube` may have stopped at a repeated key, which is no fault.
fn line_of_syntax_error(text: &str) -> Option<u64> {
    let syntax = serde_saphyr::from_multiple_with_options::<Value>(text, last_key_wins());
    let error = syntax.err()?;
    let line = error.location()?.line();

    // For a line that is indented with a tab, the parser names the value before it.
    if error.to_string().contains("while scanning a plain scalar, found a tab") {
        let mut later_lines = (1..).zip(text.lines()).filter(|(number, _)| *number > line);
        let with_tab = later_lines.find(|(_, text)| text.trim_start_matches(' ').starts_with('\t'));
        return Some(with_tab.map_or(line, |(number, _)| number));
    }
    Some(line)
}

fn first_line_without_utf8(bytes: &[u8]) -> Option<u64> {
    let mut lines = (1..).zip(bytes.split(|byte| *byte == b'\n'));
    lines.find(|(_, line)| str::from_utf8(line).is_err()).map(|(number, _)| number)
}

/// Converts a kubeconfig to untyped JSON, normalises that, and converts it back. If that fails, the
/// result of `kube`'s own strict parser is returned.
fn parse(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
    let absolute = path::absolute(path).unwrap_or_else(|_| path.into());
    let folder = absolute.parent().unwrap_or(&absolute);
    let strict = Kubeconfig::read_from(&absolute);
    let untyped = match &strict {
        Ok(kubeconfig) => serde_json::to_value(kubeconfig).ok(),
        Err(_) => read_untyped(&absolute),
    };
    let Some(mut all) = untyped else { return strict };

    normalise(&mut all, folder);
    for (list, key) in [("clusters", "cluster"), ("users", "user"), ("contexts", "context")] {
        let entries = all.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten();
        for section in entries.filter_map(|entry| entry.get_mut(key)) {
            normalise(section, folder);
            // `kube` requires the key `cluster` even in an unused context.
            if key == "context"
                && let Some(context) = section.as_object_mut()
            {
                context.entry("cluster").or_insert_with(|| "".into());
            }
        }
    }
    serde_json::from_value(all).or(strict)
}

/// Reads a file that `kube` has refused.
fn read_untyped(path: &Path) -> Option<Value> {
    let text = String::from_utf8(read_again(path)?).ok()?;
    serde_saphyr::from_str_with_options(&text, last_key_wins()).ok()
}

/// Returns the bytes at `path`, unless that is a pipe, which can be read only once.
fn read_again(path: &Path) -> Option<Vec<u8>> {
    if path.is_file() { fs::read(path).ok() } else { None }
}

fn last_key_wins() -> Options {
    serde_saphyr::options! { duplicate_keys: DuplicateKeyPolicy::LastWins }
}

/// Removes empty settings, joins the lines of Base64, and resolves paths against `folder`.
fn normalise(section: &mut Value, folder: &Path) {
    if let Some(plugin) = section.get_mut("exec") {
        normalise(plugin, folder);
    }
    if let Some(Value::String(command)) = section.pointer_mut("/exec/command")
        && command.contains(path::is_separator)
        && let beside = folder.join(&command)
        // Otherwise it stays relative to the working directory.
        && beside.exists()
    {
        *command = beside.display().to_string();
    }
    let Some(settings) = section.as_object_mut() else { return };
    settings.retain(|key, value| {
        let Value::String(text) = value else { return !value.is_null() };
        if key.ends_with("-data") {
            text.retain(|c| !c.is_ascii_whitespace());
        } else if FILES.contains(&key.as_str()) {
            *text = folder.join(&text).display().to_string();
        }
        // Drop empty settings, including an empty path, which now equals `folder`. An empty
        // password is kept, because it is a valid login together with a user name.
        key == "password" || (!text.is_empty() && Path::new(text) != folder)
    });
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn an_empty_password_is_kept() {
        let mut user = json!({"username": "me", "password": "", "token": ""});
        super::normalise(&mut user, "/folder".as_ref());
        assert_eq!(user, json!({"username": "me", "password": ""}));
    }
}
