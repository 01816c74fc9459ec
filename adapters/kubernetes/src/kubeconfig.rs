//! Reads kubeconfigs by the rules of `kubectl`, where those of `kube` are stricter. It blocks.

use std::{
    env,
    path::{self, Path, PathBuf},
};

use kube_client::config::{Kubeconfig, KubeconfigError};
use serde_json::Value;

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

pub(crate) fn read(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
    let unreadable = |error| KubeconfigError::ReadConfig(error, path.into());
    let absolute = path::absolute(path).map_err(unreadable)?;
    let folder = absolute.parent().unwrap_or(&absolute);
    let normalised = serde_json::to_value(Kubeconfig::read_from(&absolute)?).and_then(|mut all| {
        normalise(&mut all, folder);
        for (list, key) in [("clusters", "cluster"), ("users", "user"), ("contexts", "context")] {
            let entries = all.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten();
            entries.filter_map(|it| it.get_mut(key)).for_each(|it| normalise(it, folder));
        }
        serde_json::from_value(all)
    });
    normalised.map_err(|error| unreadable(error.into()))
}

/// Removes empty settings, joins the lines of Base64, and finds a plugin relative to `folder`.
fn normalise(section: &mut Value, folder: &Path) {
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
        let Value::String(text) = value else { return true };
        if key.ends_with("-data") {
            text.retain(|c| !c.is_ascii_whitespace());
        }
        // `kube` requires `cluster`, and has turned each empty path into the folder.
        key == "cluster" || !text.is_empty() && Path::new(text) != folder
    });
}
