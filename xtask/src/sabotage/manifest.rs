//! Adapts the project's manifests for the mutated copy of the code. Every crate in that copy
//! depends on the *switch*, a small crate that tells a mutant whether it is enabled.

use anyhow::{Context as _, Result};
use toml::{Table, Value};

/// The folder of the switch crate.
pub(super) const SWITCH: &str = "switch";

pub(super) const SWITCH_MANIFEST: &str = "\
[package]
name = \"tenure-sabotage\"
edition = \"2024\"
";

/// Returns the workspace's manifest with only these members and the switch.
pub(super) fn of_workspace(manifest: &str, members: &[&str]) -> Result<String> {
    let mut manifest: Table = toml::from_str(manifest)?;
    let workspace = table(&mut manifest, "workspace")?;
    workspace.remove("default-members");
    let members = members.iter().chain([&SWITCH]).map(|&member| Value::from(member)).collect();
    workspace.insert("members".into(), Value::Array(members));
    let path = Table::from_iter([("path".to_owned(), Value::from(SWITCH))]);
    table(workspace, "dependencies")?.insert("tenure-sabotage".into(), Value::Table(path));
    Ok(toml::to_string(&manifest)?)
}

/// Returns a member's manifest with a dependency on the switch.
pub(super) fn with_switch(manifest: &str) -> Result<String> {
    let mut manifest: Table = toml::from_str(manifest)?;
    let inherited = Table::from_iter([("workspace".to_owned(), Value::from(true))]);
    table(&mut manifest, "dependencies")?.insert("tenure-sabotage".into(), Value::Table(inherited));
    Ok(toml::to_string(&manifest)?)
}

/// Returns the manifest of the crate `tenure` without the store crates, which are not copied.
pub(super) fn without_stores(manifest: &str) -> Result<String> {
    let mut manifest: Table = toml::from_str(manifest)?;
    for part in ["features", "example", "dev-dependencies"] {
        manifest.remove(part);
    }

    remove_optional_dependencies(&mut manifest)?;
    for (_, target) in table(&mut manifest, "target")?.iter_mut() {
        if let Some(target) = target.as_table_mut() {
            remove_optional_dependencies(target)?;
        }
    }
    Ok(toml::to_string(&manifest)?)
}

fn remove_optional_dependencies(parent: &mut Table) -> Result<()> {
    table(parent, "dependencies")?.retain(|_, dependency| dependency.get("optional").is_none());
    Ok(())
}

fn table<'a>(parent: &'a mut Table, name: &str) -> Result<&'a mut Table> {
    let table = parent.get_mut(name).and_then(Value::as_table_mut);
    table.with_context(|| format!("the manifest has no table {name}"))
}
