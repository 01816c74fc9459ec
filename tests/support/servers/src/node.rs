//! Servers that run on Node.js.

use std::{env, path::PathBuf, process::Command};

/// The packages of `package.json`, as `cargo xtask setup` installs them: in the target folder, from which
/// tests run too.
const PACKAGES: &str = "tools/servers/node_modules";

/// Runs a script of one of the packages.
pub(crate) fn script(path: &str) -> Command {
    let exe = env::current_exe().unwrap_or_default();
    let packages =
        exe.ancestors().map(|folder| folder.join(PACKAGES)).find(|folder| folder.exists());
    // Not there, Node.js says so.
    let packages = packages.unwrap_or_else(|| PathBuf::from("run `cargo xtask setup` for this"));
    let mut node = Command::new("node");
    node.arg(packages.join(path));
    node
}
