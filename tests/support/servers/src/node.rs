//! Servers that run on Node.js.

use std::{env, path::PathBuf, process::Command};

/// Where `cargo xtask setup` installs the packages of `package.json`. It is relative to the target
/// folder, which also contains the test programs.
const PACKAGES: &str = "tools/servers/node_modules";

/// Returns the command that runs a script of one of the packages.
pub(crate) fn script(path: &str) -> Command {
    let exe = env::current_exe().unwrap_or_default();
    let packages =
        exe.ancestors().map(|folder| folder.join(PACKAGES)).find(|folder| folder.exists());
    // If the packages are missing, Node.js prints this path in its error.
    let packages = packages.unwrap_or_else(|| PathBuf::from("run `cargo xtask setup` for this"));
    let mut node = Command::new("node");
    node.arg(packages.join(path));
    node
}
