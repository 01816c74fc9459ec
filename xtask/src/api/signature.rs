//! Prints the types and signatures of rustdoc's JSON, without lifetimes, modules or argument names.

use serde_json::Value;

/// Prints a function's signature, such as `async fn(&Self, u32) -> bool`.
pub(super) fn function(function: &Value) -> String {
    let qualifiers: String = ["const", "async", "unsafe"]
        .into_iter()
        .filter(|word| function["header"][format!("is_{word}")] == true)
        .map(|word| format!("{word} "))
        .collect();
    let inputs = joined(&function["sig"]["inputs"], ", ", |input| ty(&input[1]));
    let output = &function["sig"]["output"];
    let output = if output.is_null() { String::new() } else { format!(" -> {}", ty(output)) };
    format!("{qualifiers}fn({inputs}){output}")
}

/// Prints a type.
pub(super) fn ty(value: &Value) -> String {
    let (kind, inner) = tagged(value);
    let mutable = if inner["is_mutable"] == true { "mut " } else { "" };
    match kind {
        "resolved_path" => path(inner),
        "generic" | "primitive" => text(inner).to_owned(),
        "borrowed_ref" => format!("&{mutable}{}", ty(&inner["type"])),
        "raw_pointer" => format!("*{mutable}{}", ty(&inner["type"])),
        "tuple" => format!("({})", joined(inner, ", ", ty)),
        "slice" => format!("[{}]", ty(inner)),
        "array" => format!("[{}; {}]", ty(&inner["type"]), text(&inner["len"])),
        "impl_trait" => {
            format!("impl {}", joined(inner, " + ", |bound| path(&bound["trait_bound"]["trait"])))
        }
        "dyn_trait" => {
            format!("dyn {}", joined(&inner["traits"], " + ", |bound| path(&bound["trait"])))
        }
        "qualified_path" => format!("{}::{}", ty(&inner["self_type"]), text(&inner["name"])),
        other => other.to_owned(),
    }
}

/// Prints the last segment of a path with its type arguments, such as `Option<u32>`.
pub(super) fn path(path: &Value) -> String {
    let name = text(&path["path"]).rsplit("::").next().unwrap_or_default();
    let arguments = &path["args"]["angle_bracketed"];
    let types = joined(&arguments["args"], ", ", |argument| ty(&argument["type"]))
        + &joined(&arguments["constraints"], ", ", |bound| {
            ty(&bound["binding"]["equality"]["type"])
        });
    if types.is_empty() { name.to_owned() } else { format!("{name}<{types}>") }
}

/// Rustdoc calls a type `self` where `use path::Type::{self}` has imported it. This puts in the name
/// from the crate's table of `paths`.
pub(super) fn resolve_self_imports(value: &mut Value, paths: &Value) {
    if text(&value["path"]).rsplit("::").next() == Some("self") {
        value["path"] =
            joined(&paths[value["id"].to_string()]["path"], "::", |it| text(it).into()).into();
    }
    if let Some(object) = value.as_object_mut() {
        object.values_mut().for_each(|child| resolve_self_imports(child, paths));
    } else if let Some(array) = value.as_array_mut() {
        array.iter_mut().for_each(|child| resolve_self_imports(child, paths));
    }
}

/// Splits an enum value, which rustdoc writes as `{"kind": inner}`, into those two parts.
pub(super) fn tagged(value: &Value) -> (&str, &Value) {
    let entry = value.as_object().and_then(|object| object.iter().next());
    entry.map_or(("", &Value::Null), |(kind, inner)| (kind, inner))
}

pub(super) fn elements(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn joined(list: &Value, separator: &str, print: impl Fn(&Value) -> String) -> String {
    let parts: Vec<_> = elements(list).map(print).filter(|part| !part.is_empty()).collect();
    parts.join(separator)
}
