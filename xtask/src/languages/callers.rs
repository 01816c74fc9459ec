//! Builds the Go and .NET programs of the benchmark with many callers.

use std::{path::Path, process::Command};

use anyhow::Result;

use super::{
    dotnet,
    go_toolchain::{WORK_FOLDER, tool},
};
use crate::{
    c::install,
    shell::{command, run},
};

/// Returns the name of each language, and the command that runs its program on a release build of
/// the C client, which is installed in `folder`.
pub(crate) fn build(folder: &Path) -> Result<[(&'static str, Command); 2]> {
    install::client(folder, &install::Options::parse(&["--features", "redis"])?)?;
    let libraries = folder.join("lib");

    let go_program = folder.join("callers");
    let mut go = tool("go")?;
    go.args(["build", "-o"]).arg(&go_program).arg("./internal/callers");
    // Go's cache would keep what pkg-config said about the other prefix.
    go.env("GOCACHE", WORK_FOLDER.emptied("release-cache")?);
    run(go.env("PKG_CONFIG_PATH", libraries.join("pkgconfig")))?;

    let mut programs = [("Go", command(go_program)), (".NET", dotnet::optimised_callers()?)];
    for (_, program) in &mut programs {
        program.env("LD_LIBRARY_PATH", &libraries);
    }
    Ok(programs)
}
