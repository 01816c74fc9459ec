//! Sets the repository's URL in the text of each kind of manifest, and leaves the rest of it as it is.

use anyhow::{Context as _, Result};
use regex_lite::Regex;
use toml::Table;

use super::url::RepositoryUrl;

pub(super) fn cargo_workspace(text: &str, url: &RepositoryUrl) -> Result<String> {
    with_toml_key(text, "workspace.package", "repository", &format!("\"{url}\""))
}

pub(super) fn cargo_member(text: &str) -> Result<String> {
    with_toml_key(text, "package", "repository.workspace", "true")
}

pub(super) fn python(text: &str, url: &RepositoryUrl) -> Result<String> {
    let mut text = text.to_owned();
    if !text.contains("[project.urls]") {
        let tools = text.find("\n[tool.").context("it has no table of a tool")?;
        text.insert_str(tools, "\n[project.urls]\n");
    }
    with_toml_key(&text, "project.urls", "Repository", &format!("\"{url}\""))
}

/// `folder` is the package's folder in the repository.
pub(super) fn npm(text: &str, url: &RepositoryUrl, folder: &str) -> Result<String> {
    let field = format!(
        r#"  "repository": {{
    "type": "git",
    "url": "git+{url}.git",
    "directory": "{folder}"
  }},
"#
    );
    let earlier = Regex::new(r#"(?m)^  "repository": (\{[^}]*\}|".*"),\r?\n"#)?;
    let text = insert_before(&earlier.replace(text, ""), "  \"license\":", &field)?;
    serde_json::from_str::<serde_json::Value>(&text)?;
    Ok(text)
}

pub(super) fn nuget(text: &str, url: &RepositoryUrl) -> Result<String> {
    let properties = format!(
        "    <PackageProjectUrl>{url}</PackageProjectUrl>
    <RepositoryUrl>{url}</RepositoryUrl>
    <RepositoryType>git</RepositoryType>
"
    );
    let earlier = Regex::new(r"(?m)^ *<(PackageProjectUrl|RepositoryUrl|RepositoryType)>.*\n")?;
    insert_before(&earlier.replace_all(text, ""), "    <PackageTags>", &properties)
}

/// Renames the module in `go.mod`, in imports, and in the arguments of `go mod edit`.
pub(super) fn go(text: &str, old: &str, new: &str) -> Result<String> {
    let old = regex_lite::escape(old);
    let mut text = text.to_owned();
    for (before, after) in [
        (r"^module ", r"\r?$"),
        (r#"^(?:import |\t)(?:\w+ )?""#, r#"(?:/[^"\n]+)?"\r?$"#),
        ("-require ", "@"),
        ("-replace ", "="),
    ] {
        let place = Regex::new(&format!("(?m)({before}){old}({after})"))?;
        text = place.replace_all(&text, format!("${{1}}{new}${{2}}")).into_owned();
    }
    Ok(text)
}

/// Replaces the line of `key` in `table`, or adds one after the table's last value.
fn with_toml_key(text: &str, table: &str, key: &str, value: &str) -> Result<String> {
    let header = format!("[{table}]");
    let mut lines: Vec<&str> = text.split_inclusive('\n').collect();
    let start = lines.iter().position(|line| line.trim_end() == header);
    let start = start.with_context(|| format!("it has no table {header}"))?;
    let length = lines[start + 1..].iter().take_while(|line| !line.starts_with('[')).count();
    let body = &lines[start..=start + length];

    let line = format!("{key} = {value}\n");
    let has_key = |line: &&str| line.split_once('=').is_some_and(|(name, _)| name.trim() == key);
    if let Some(index) = body.iter().position(has_key) {
        lines[start + index] = &line;
    } else {
        let is_content = |line: &&str| !line.trim().is_empty() && !line.starts_with('#');
        let last = body.iter().rposition(is_content).unwrap_or_default();
        lines.insert(start + last + 1, &line);
    }

    let text = lines.concat();
    toml::from_str::<Table>(&text).with_context(|| format!("`{key}` does not fit into it"))?;
    Ok(text)
}

fn insert_before(text: &str, line_start: &str, lines: &str) -> Result<String> {
    let split = text.split_once(&format!("\n{line_start}"));
    let (before, after) = split.with_context(|| format!("it has no {}", line_start.trim()))?;
    Ok(format!("{before}\n{lines}{line_start}{after}"))
}
