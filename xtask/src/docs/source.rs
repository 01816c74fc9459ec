//! Pages for the source files and folders that the manual links to, so that the site needs no
//! repository.

use std::{collections::BTreeSet, fs};

use anyhow::{Context as _, Result};

use super::page;
use crate::shell::root;

/// Returns a page with the text of a file, or with the list of a folder.
pub(super) fn page(path: &str, files: &BTreeSet<String>) -> Result<String> {
    if !root().join(path).is_dir() {
        let bytes = fs::read(root().join(path)).with_context(|| format!("reading {path}"))?;
        let Ok(text) = String::from_utf8(bytes) else {
            return Ok(format!("# `{path}`\n\nThis binary file is only in the repository.\n"));
        };
        // The code fence has six backticks, so that a shorter one in the file does not end it.
        return Ok(format!(
            "# `{path}`\n\n``````{}\n{}\n``````\n",
            language(path),
            text.trim_end()
        ));
    }

    // A folder's page links to its files, and names its subfolders.
    let own = page::chapter(path);
    let link = |file| format!("- [`{file}`]({})\n", page::relative(&own, &page::chapter(file)));
    let links: String = files_in(path, files).map(|file| link(file)).collect();
    let below = files.iter().filter_map(|file| file.strip_prefix(path)?.strip_prefix('/'));
    let folders = below.filter_map(|file| Some(file.split_once('/')?.0));
    let folders: BTreeSet<_> = folders.map(|name| format!("- `{path}/{name}/`\n")).collect();
    Ok(format!("# `{path}/`\n\n{links}{}", String::from_iter(folders)))
}

/// Returns the text files that are directly in `folder`.
pub(super) fn files_in<'a>(
    folder: &'a str,
    files: &'a BTreeSet<String>,
) -> impl Iterator<Item = &'a String> {
    let is_text = |file| !page::is_image(file) && fs::read_to_string(root().join(file)).is_ok();
    files.iter().filter(move |file| page::folder(file) == folder && is_text(file))
}

fn language(file: &str) -> &str {
    match file.rsplit_once('.').map_or("", |(_, extension)| extension) {
        "rs" => "rust",
        "h" => "c",
        "hpp" => "cpp",
        "mjs" => "js",
        known @ ("c" | "cpp" | "cs" | "go" | "js" | "py" | "sh" | "sql" | "toml" | "ts"
        | "yaml") => known,
        _ => "text",
    }
}
