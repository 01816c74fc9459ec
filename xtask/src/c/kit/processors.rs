//! The processors that the kit has an object for, and the C compiler that links each.

use std::{fs, path::Path};

use anyhow::{Context as _, Result, ensure};

use super::files::{object_path, source_folder};
use crate::shell::{command, output, root};

pub(crate) const LINUX: &str = "x86_64-unknown-linux-gnu";

/// A C compiler, and the options that select its C library.
type Toolchain = (&'static str, &'static str);

const ARM: Toolchain = ("arm-none-eabi-gcc", "-mthumb --specs=nano.specs --specs=nosys.specs");
const RISC_V: Toolchain =
    ("riscv64-unknown-elf-gcc", "--specs=picolibc.specs -Wl,--defsym=__flash_size=1M");

/// Each Rust target, with its toolchain and the options for one of its processors.
const DEVICES: [(&str, Toolchain, &str); 7] = [
    ("thumbv6m-none-eabi", ARM, "-mcpu=cortex-m0plus"),
    ("thumbv7m-none-eabi", ARM, "-mcpu=cortex-m3"),
    ("thumbv7em-none-eabi", ARM, "-mcpu=cortex-m4"),
    ("thumbv7em-none-eabihf", ARM, "-mcpu=cortex-m4 -mfloat-abi=hard"),
    ("thumbv8m.main-none-eabi", ARM, "-mcpu=cortex-m33"),
    ("thumbv8m.main-none-eabihf", ARM, "-mcpu=cortex-m33 -mfloat-abi=hard"),
    ("riscv32imc-unknown-none-elf", RISC_V, "-march=rv32imc -mabi=ilp32"),
];

const LOCK_PREFIX: &str = "tenure_redis_lock_";
const OTHER_EXPORTS: [&str; 8] = [
    "tenure_abi_version",
    "tenure_fence_admit",
    "tenure_fence_admit_in_order",
    "tenure_fence_highest",
    "tenure_fence_init",
    "tenure_fence_install",
    "tenure_set_panic_hook",
    "tenure_version",
];

/// Returns the Rust target of each object.
pub(crate) fn triples() -> Vec<&'static str> {
    DEVICES.iter().map(|(triple, ..)| *triple).chain([LINUX]).collect()
}

/// Checks each object's exports, and links a test program with each device's object.
pub(crate) fn link_each(kit: &Path) -> Result<()> {
    for triple in triples() {
        exports_only_the_lock(&kit.join(object_path(triple))).context(triple)?;
    }

    let guide = fs::read_to_string(root().join("docs/guide/firmware-c.md"))?;
    for (triple, (compiler, library), processor) in DEVICES {
        ensure!(guide.contains(&format!("`{triple}`")), "the guide's table lacks {triple}");
        let build = tempfile::tempdir()?;
        let mut cmake = command("cmake");
        cmake.arg("-S").arg(source_folder().join("tests/link")).arg("-B").arg(build.path());
        cmake.args([
            "-DCMAKE_SYSTEM_NAME=Generic",
            "-DCMAKE_TRY_COMPILE_TARGET_TYPE=STATIC_LIBRARY",
        ]);
        cmake.arg(format!("-DCMAKE_C_COMPILER={compiler}"));
        cmake.arg(format!("-DCMAKE_C_FLAGS={processor} {library}"));
        cmake.arg(format!("-DTENURE_RUST_TARGET={triple}"));
        cmake.arg(format!("-DTENURE_KIT={}", kit.display()));
        output(&mut cmake)?;
        output(command("cmake").arg("--build").arg(build.path())).context(triple)?;
    }
    Ok(())
}

fn exports_only_the_lock(object: &Path) -> Result<()> {
    let symbols =
        output(command("nm").args(["--extern-only", "--defined-only", "-j"]).arg(object))?;
    let mut others: Vec<_> =
        symbols.lines().filter(|name| !name.starts_with(LOCK_PREFIX)).collect();
    others.sort_unstable();
    ensure!(others == OTHER_EXPORTS, "besides the lock, the object defines {others:?}");
    Ok(())
}
