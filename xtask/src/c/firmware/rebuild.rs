//! Inserts a panic into a copy of the Rust source. Checks that CMake then rebuilds the firmware,
//! and that the firmware's panic hook runs.

use std::{fs, path::Path, time::Duration};

use anyhow::{Result, ensure};

use super::{
    modem::{ACQUIRE, Device},
    project::{Project, folder},
};
use crate::shell::{root, source_files};

/// The file, and the function in it, into which the panic is inserted.
const FILE: &str = "bindings-c/src/version.rs";
const FUNCTION: &str = "fn tenure_version() -> u32 {";

/// The modes of `panic.c`.
const NO_HOOK: u32 = 0;
const HOOK: u32 = 1;
const REMOVED_HOOK: u32 = 2;

pub(super) fn with_a_panic() -> Result<()> {
    let copy = folder().join("source copy");
    let source = fs::read_to_string(root().join(FILE))?;
    ensure!(source.contains(FUNCTION), "{FILE} lacks `{FUNCTION}`");
    let planted = format!("{FUNCTION} assert!(core::hint::black_box(false));");
    for generator in ["Unix Makefiles", "Ninja"] {
        // Without the panic, the firmware exits normally, and a second build does nothing.
        update(&copy)?;
        let project = Project::configure(&copy, &format!("with {generator}"), generator)?;
        let firmware = project.build("app")?;
        project.exports_only_its_api()?;
        call(&firmware, HOOK)?.reports("exited")?;
        let linked = firmware.metadata()?.modified()?;
        ensure!(project.build("app")?.metadata()?.modified()? == linked, "linked needlessly");

        // With the panic, only an installed hook reports it. The firmware is silent afterwards.
        fs::write(copy.join(FILE), source.replace(FUNCTION, &planted))?;
        project.build("app")?;
        for mode in [HOOK, NO_HOOK, REMOVED_HOOK] {
            let device = call(&firmware, mode)?;
            if mode == HOOK {
                device.reports("panicked")?;
            }
            device.stays_silent(Duration::from_millis(500))?;
        }
    }
    Ok(())
}

/// Starts the firmware in `mode`, and waits until it calls the function that may panic.
fn call(firmware: &Path, mode: u32) -> Result<Device> {
    let device = Device::start(firmware, None)?;
    device.send(ACQUIRE, mode, &[])?;
    device.reports("calling")?;
    Ok(device)
}

/// Replaces the copy of the repository. Only [`FILE`] gets a new time, so that cargo rebuilds
/// little.
fn update(copy: &Path) -> Result<()> {
    if copy.exists() {
        fs::remove_dir_all(copy)?;
    }
    for file in source_files()?.iter().filter(|file| root().join(file).is_file()) {
        let from = root().join(file);
        let to = copy.join(file);
        fs::create_dir_all(to.parent().unwrap_or(copy))?;
        fs::copy(&from, &to)?;
        if file != FILE {
            fs::File::open(to)?.set_modified(from.metadata()?.modified()?)?;
        }
    }
    Ok(())
}
