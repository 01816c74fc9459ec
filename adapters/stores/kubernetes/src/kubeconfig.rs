//! Reads kubeconfigs by the rules of `kubectl`, where those of the `kube` crate are stricter. These
//! functions block.

use std::{
    env, fs,
    path::{self, Path, PathBuf},
};

use kube_client::config::{Kubeconfig, KubeconfigError};
use serde_json::Value;
use serde_saphyr::options::DuplicateKeyPolicy;
use tenure_store::{ConnectError, FileText};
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
        merged.merge(read(path)?).map_err(|error| unusable_file(path, &cause(&error)))
    })
}

pub(crate) fn default_path() -> Option<PathBuf> {
    Some(env::home_dir()?.join(".kube/config"))
}

/// Reads one kubeconfig.
pub(crate) fn read(path: &Path) -> Result<Kubeconfig, ConnectError> {
    let contents = fs::read(path)
        .map_err(|error| unusable_file(path, &format!("failed to read it: {error}")))?;
    let absolute = path::absolute(path).unwrap_or_else(|_| path.into());
    let folder = absolute.parent().unwrap_or(&absolute);
    parse(&contents, folder).map_err(|cause| unusable_file(path, &cause))
}

/// Converts an error that belongs to no single file.
pub(crate) fn unusable(error: KubeconfigError) -> ConnectError {
    ConnectError::Invalid(format!("cannot use the kubeconfig: {}", cause(&error)))
}

fn unusable_file(path: &Path, cause: &str) -> ConnectError {
    let file = server_text(&path.display().to_string(), []);
    ConnectError::Invalid(format!("cannot use the kubeconfig {file}: {cause}"))
}

fn cause(error: &KubeconfigError) -> String {
    server_text(&error.to_string(), [])
}

/// Parses each YAML document without types, normalises it, and merges the documents. A parser's
/// error is never passed on, because it quotes the file, which has secrets.
fn parse(contents: &[u8], folder: &Path) -> Result<Kubeconfig, String> {
    let FileText { text, is_malformed, .. } = FileText::decode(contents);
    if is_malformed {
        let mut lines = (1..).zip(text.lines());
        let damaged = lines.find(|(_, line)| line.contains(char::REPLACEMENT_CHARACTER));
        return Err(malformed(damaged.map(|(number, _)| number)));
    }

    let options = serde_saphyr::options! { duplicate_keys: DuplicateKeyPolicy::LastWins };
    let documents: Vec<Value> = serde_saphyr::from_multiple_with_options(&text, options)
        .map_err(|error| malformed(line_of_syntax_error(&text, &error)))?;

    let mut merged = Kubeconfig::default();
    for mut document in documents {
        normalise_document(&mut document, folder);
        let next =
            serde_json::from_value(document).map_err(|_| malformed(line_of_wrong_type(&text)))?;
        merged = merged.merge(next).map_err(|error| cause(&error))?;
    }
    Ok(merged)
}

fn malformed(line: Option<u64>) -> String {
    match line {
        Some(line) => format!("it is malformed at line {line}"),
        None => "it is malformed".into(),
    }
}

fn line_of_syntax_error(text: &str, error: &serde_saphyr::Error) -> Option<u64> {
    let line = error.location()?.line();

    // For a line that is indented with a tab, the parser names the value before it.
    if error.to_string().contains("while scanning a plain scalar, found a tab") {
        let mut later_lines = (1..).zip(text.lines()).filter(|(number, _)| *number > line);
        let with_tab = later_lines.find(|(_, text)| text.trim_start_matches(' ').starts_with('\t'));
        return Some(with_tab.map_or(line, |(number, _)| number));
    }
    Some(line)
}

/// Untyped values have no positions, so this checks `text` itself against the types.
fn line_of_wrong_type(text: &str) -> Option<u64> {
    // With `no_schema`, a number without quotes is not a string, as to `kubectl`.
    let options =
        serde_saphyr::options! { duplicate_keys: DuplicateKeyPolicy::LastWins, no_schema: true };
    let error = serde_saphyr::from_multiple_with_options::<Kubeconfig>(text, options).err()?;
    Some(error.location()?.line())
}

fn normalise_document(document: &mut Value, folder: &Path) {
    normalise(document, folder);
    for (list, key) in [("clusters", "cluster"), ("users", "user"), ("contexts", "context")] {
        let entries = document.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten();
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

    use super::*;

    /// A kubeconfig in the form that `kubectl` writes.
    const WRITTEN: &str = "\
apiVersion: v1
clusters:
- cluster:
    extensions:
    - extension:
        port: 1
      name: cluster_info
    insecure-skip-tls-verify: true
    server: https://127.0.0.1:6443
  name: arn:aws:eks:eu-west-1:012345678901:cluster/a
contexts:
- context:
    cluster: infinity
    namespace: \"2024\"
    user: nan
  name: inf
current-context: inf
kind: Config
preferences: {}
users:
- name: nan
  user:
    exec:
      args:
      - --port
      - \"0080\"
      command: aws
      env: null
      interactiveMode: IfAvailable
      provideClusterInfo: false
    token: 0123e456ab
";

    fn settings(contents: impl AsRef<[u8]>) -> Result<Value, String> {
        parse(contents.as_ref(), "/folder".as_ref()).map(|it| serde_json::to_value(it).unwrap())
    }

    #[test]
    fn the_settings_are_those_of_kube_however_the_file_was_saved() {
        let marked = format!("\u{feff}{}", WRITTEN.replace('\n', "\r\n"));
        let files: [Vec<u8>; _] = [
            WRITTEN.into(),
            WRITTEN.replace("\nusers:", "\n---\nusers:").into(),
            format!("---\n{WRITTEN}---\n# The end\n").into(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            marked.into(),
        ];
        let expected = serde_json::to_value(Kubeconfig::from_yaml(WRITTEN).unwrap()).unwrap();
        for (index, contents) in files.iter().enumerate() {
            assert_eq!(settings(contents).as_ref(), Ok(&expected), "{index}");
        }
    }

    #[test]
    fn a_file_without_settings_is_valid() {
        let expected = serde_json::to_value(Kubeconfig::default()).unwrap();
        for text in ["", "\n", "# Nothing\n", "clusters: null\nusers:\n"] {
            assert_eq!(settings(text).as_ref(), Ok(&expected), "{text}");
        }
    }

    #[test]
    fn a_number_does_not_become_another_password() {
        let text = "users:\n- name: a\n  user:\n    password: 1.50\n";
        assert_eq!(settings(text).unwrap_err(), "it is malformed at line 4");
    }

    #[test]
    fn an_empty_password_is_kept() {
        let mut user = json!({"username": "me", "password": "", "token": ""});
        normalise(&mut user, "/folder".as_ref());
        assert_eq!(user, json!({"username": "me", "password": ""}));
    }
}
