//! Lists a crate's public items from rustdoc's JSON, by the paths that users write.
//!
//! A compatible change only adds lines. So whatever may not grow, such as the variants of an
//! exhaustive enum or the required methods of a trait, is also listed whole on one line.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{
    aliases,
    signature::{elements, function, path, tagged, text, ty},
};

/// The auto traits that callers rely on.
const AUTO_TRAITS: [&str; 3] = ["Send", "Sync", "Unpin"];

/// The JSON of each of our crates, by name.
pub(super) type Crates = BTreeMap<String, Value>;

/// Returns one line for each public item of the crate in `json`.
pub(super) fn of<'j>(json: &'j Value, crates: &'j Crates) -> BTreeSet<String> {
    let mut listing = Listing { json, crates, lines: BTreeSet::new() };
    let root = listing.get(&json["root"]);
    listing.members(&root["inner"]["module"]["items"], "");
    listing.lines.iter().flat_map(|line| aliases::spellings(line)).collect()
}

/// The listing of one crate, while it is being collected.
struct Listing<'j> {
    json: &'j Value,
    crates: &'j Crates,
    lines: BTreeSet<String>,
}

impl<'j> Listing<'j> {
    fn get(&self, id: &Value) -> &'j Value {
        &self.json["index"][id.to_string()]
    }

    /// Lists the items with these IDs, and follows any that are re-exports.
    fn members(&mut self, ids: &Value, prefix: &str) {
        for id in elements(ids) {
            let item = self.get(id);
            let import = &item["inner"]["use"];
            if import.is_null() {
                self.item(item, &format!("{prefix}{}", text(&item["name"])));
                continue;
            }
            let name = text(&import["name"]);
            let item = self.get(&import["id"]);
            if import["is_glob"] == true {
                self.members(&item["inner"]["module"]["items"], prefix);
                self.glob_of_crate(text(&import["source"]), prefix);
            } else if item.is_null() {
                self.lines.insert(format!("{prefix}{name}: re-export"));
                self.follow(&import["id"], &format!("{prefix}{name}"));
            } else {
                self.item(item, &format!("{prefix}{name}"));
            }
        }
    }

    /// Lists the names that `pub use source::*` exports, if that is another of our crates. The
    /// items are described in that crate's listing.
    fn glob_of_crate(&mut self, source: &str, prefix: &str) {
        let Some(home) = self.crates.get(source) else { return };
        let get = |id: &Value| &home["index"][id.to_string()];
        for item in elements(&get(&home["root"])["inner"]["module"]["items"]).map(get) {
            let name = item["name"].as_str().unwrap_or_else(|| text(&item["inner"]["use"]["name"]));
            self.lines.insert(format!("{prefix}{name}: re-export"));
        }
    }

    /// Lists an item that is re-exported from another of our crates, to which it may have moved.
    fn follow(&mut self, id: &Value, name: &str) {
        let summary = &self.json["paths"][id.to_string()];
        let Some(home) = self.crates.get(text(&summary["path"][0])) else { return };
        let mut paths = home["paths"].as_object().into_iter().flatten();
        let same =
            |other: &Value| other["path"] == summary["path"] && other["kind"] == summary["kind"];
        if let Some((id, _)) = paths.find(|(_, other)| same(other)) {
            let importer = std::mem::replace(&mut self.json, home);
            self.item(&home["index"][id], name);
            self.json = importer;
        }
    }

    /// Lists `item` under the path `name`, with its members and implementations.
    fn item(&mut self, item: &Value, name: &str) {
        let (kind, inner) = tagged(&item["inner"]);
        let prefix = format!("{name}::");
        let exhaustive = !item["attrs"].to_string().contains("non_exhaustive");
        let description = match kind {
            "" => return,
            "module" => {
                self.members(&inner["items"], &prefix);
                kind.to_owned()
            }
            "struct" | "variant" => {
                let (shape, fields) = tagged(&inner["kind"]);
                let ids = fields.get("fields").unwrap_or(fields);
                self.members(ids, &prefix);
                let private =
                    fields["has_stripped_fields"] == true || elements(ids).any(Value::is_null);
                if exhaustive && !private && elements(ids).count() > 0 {
                    self.list_on_one_line(name, shape, ids, |_| true);
                }
                kind.to_owned()
            }
            "enum" => {
                self.members(&inner["variants"], &prefix);
                if exhaustive {
                    self.list_on_one_line(name, "exhaustive", &inner["variants"], |_| true);
                }
                kind.to_owned()
            }
            "trait" => {
                self.members(&inner["items"], &prefix);
                self.list_on_one_line(name, "requires", &inner["items"], is_required);
                kind.to_owned()
            }
            "function" => function(inner),
            "struct_field" => ty(inner),
            "constant" | "assoc_const" | "static" | "type_alias" => {
                format!("{kind} {}", ty(&inner["type"]))
            }
            _ => kind.to_owned(),
        };
        self.lines.insert(format!("{name}: {description}"));
        for id in elements(&inner["impls"]) {
            self.implementation(&self.get(id)["inner"]["impl"], name);
        }
    }

    /// Adds one line with the names of all `ids` that `keep` accepts. A new member changes that
    /// line, and so counts as an incompatible change.
    fn list_on_one_line(
        &mut self,
        name: &str,
        label: &str,
        ids: &Value,
        keep: impl Fn(&Value) -> bool,
    ) {
        let items = elements(ids).map(|id| self.get(id)).filter(|item| keep(item));
        let names: Vec<_> = items.map(|item| text(&item["name"])).collect();
        self.lines.insert(format!("{name}: {label} {{{}}}", names.join(", ")));
    }

    /// Lists the members of an inherent `impl` block, or the trait that the block implements.
    fn implementation(&mut self, block: &Value, name: &str) {
        if block["trait"].is_null() {
            return self.members(&block["items"], &format!("{name}::"));
        }
        let implemented = path(&block["trait"]);
        let internal = ["Structural", "TrivialClone"].iter().any(|part| implemented.contains(part));
        let relied_on = block["is_synthetic"] != true || AUTO_TRAITS.contains(&&*implemented);
        if relied_on && !internal && block["blanket_impl"].is_null() && block["is_negative"] != true
        {
            self.lines.insert(format!("{name}: impl {implemented}"));
        }
    }
}

/// Returns whether a trait's member is listed as required. The releases' listings count every
/// documented constant as required, but cannot have a hidden one.
fn is_required(member: &Value) -> bool {
    let is_hidden = member["attrs"].to_string().contains("doc(hidden)");
    let has_value = !member["inner"]["assoc_const"]["value"].is_null();
    let has_body = member["inner"]["function"]["has_body"] == true;
    !(has_body || is_hidden && has_value)
}
