//! Reads kubeconfigs by the rules of `kubectl`, where those of the `kube` crate are stricter. These
//! functions block.

use std::{
    env, fs,
    path::{self, Path, PathBuf},
};

use kube_client::config::{Kubeconfig, KubeconfigError};
use serde_json::Value;
use serde_saphyr::options::DuplicateKeyPolicy;

/// The settings whose values are paths.
const FILES: [&str; 4] = ["certificate-authority", "client-certificate", "client-key", "tokenFile"];

/// Merges the files in `KUBECONFIG` that exist, or reads the default file.
pub(crate) fn read_default() -> Result<Kubeconfig, KubeconfigError> {
    let list = env::var_os("KUBECONFIG").unwrap_or_default();
    let mut paths: Vec<_> =
        env::split_paths(&list).filter(|it| !it.as_os_str().is_empty()).collect();
    if paths.is_empty() {
        paths.push(default_path().ok_or(KubeconfigError::FindPath)?);
    }
    // If all are missing, the error names the first.
    if paths.iter().any(|path| path.exists()) {
        paths.retain(|path| path.try_exists().unwrap_or(true));
    }
    paths.iter().try_fold(Kubeconfig::default(), |merged, path| merged.merge(read(path)?))
}

pub(crate) fn default_path() -> Option<PathBuf> {
    Some(env::home_dir()?.join(".kube/config"))
}

/// Reads one kubeconfig. It is converted to untyped JSON, normalised, and converted back. If that
/// fails, the result of `kube`'s own strict parser is returned.
pub(crate) fn read(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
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

/// Reads a file that `kube` has refused. If a key is repeated, its last value counts.
fn read_untyped(path: &Path) -> Option<Value> {
    if !path.is_file() {
        return None;
    }
    let text = fs::read_to_string(path).ok()?;
    let options = serde_saphyr::options! { duplicate_keys: DuplicateKeyPolicy::LastWins };
    serde_saphyr::from_str_with_options(&text, options).ok()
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
