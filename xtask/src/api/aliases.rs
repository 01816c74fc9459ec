//! Lets the API check accept a renamed type that is still re-exported under its old name.
//!
//! [`annotate`] replaces each mention of a type with all of its public names, as in `New|Old`.
//! [`spellings`] then expands a signature into one line for each choice of names, so the released
//! spelling is among them.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::signature::text;

/// Separates the names of one type, as in `New|Old`.
const OR: &str = "|";

/// The names under which each item is re-exported, by its [`identity`].
type Names = BTreeMap<String, BTreeSet<String>>;

/// Rewrites each mention of a type or trait in rustdoc's JSON, so that it has all of its names.
pub(super) fn annotate(crates: &mut BTreeMap<String, Value>) {
    let mut names = Names::new();
    for json in crates.values() {
        for item in json["index"].as_object().into_iter().flat_map(|index| index.values()) {
            let import = &item["inner"]["use"];
            if let Some(identity) = identity(&json["paths"], &import["id"]) {
                names.entry(identity).or_default().insert(text(&import["name"]).to_owned());
            }
        }
    }

    for json in crates.values_mut() {
        let mut index = json["index"].take();
        annotate_mentions(&mut index, &json["paths"], &names);
        json["index"] = index;
    }
}

/// Expands each `New|Old` in `line`, and returns one line for each combination of names.
pub(super) fn spellings(line: &str) -> Vec<String> {
    let is_separator = |c: char| !(c.is_alphanumeric() || c == '_' || OR.contains(c));
    let mut lines = vec![String::new()];
    for piece in line.split_inclusive(is_separator) {
        let names = piece.trim_end_matches(is_separator);
        let separator = &piece[names.len()..];

        let mut longer = Vec::new();
        for start in &lines {
            longer.extend(names.split(OR).map(|name| format!("{start}{name}{separator}")));
        }
        lines = longer;
    }
    lines
}

/// Returns what identifies an item in every crate: its kind, and where it is defined.
fn identity(paths: &Value, id: &Value) -> Option<String> {
    let summary = paths.get(id.to_string())?;
    Some(format!("{} {}", summary["kind"], summary["path"]))
}

/// Replaces every type path in or below `value` with all public names of that type.
fn annotate_mentions(value: &mut Value, paths: &Value, names: &Names) {
    if let Some(written) = value["path"].as_str()
        && let Some(exported) = identity(paths, &value["id"]).and_then(|it| names.get(&it))
    {
        let mut all = exported.clone();
        all.extend(written.rsplit("::").next().map(String::from));
        value["path"] = Vec::from_iter(all).join(OR).into();
    }

    if let Some(object) = value.as_object_mut() {
        for child in object.values_mut() {
            annotate_mentions(child, paths, names);
        }
    } else if let Some(array) = value.as_array_mut() {
        for child in array {
            annotate_mentions(child, paths, names);
        }
    }
}
