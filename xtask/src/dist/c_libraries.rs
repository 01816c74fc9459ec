//! The archive of both C libraries, shared and static, with headers, pkg-config and CMake files.

use std::fs;

use anyhow::Result;

use super::{
    archive::{Archive, Name},
    compiler::Compiler,
    licences,
    platform::{Platform, System, X86_64_GLIBC},
};
use crate::{
    c::{
        cmake,
        format::Format,
        library::{CLIENT, Library, SANS_IO},
        private_sqlite::read_static_library,
        wasm,
    },
    shell::run,
};

pub(super) fn name(platform: Platform) -> Name {
    Name::new("tenure-c", platform)
}

pub(super) fn build(platform: Platform) -> Result<()> {
    let compiler = Compiler::find(platform)?;
    let libraries = [SANS_IO, CLIENT];

    // `needed` has each library's linker options for static linking.
    let needed = libraries.iter().map(|library| compile(library, &compiler, platform.system));
    let needed = needed.collect::<Result<Vec<_>>>()?;

    let mut archive = Archive::create(name(platform))?;
    for (library, needed) in libraries.iter().zip(needed) {
        archive.file(&format!("include/{}.h", library.name), &library.header())?;
        let pkg_config = format!("lib/pkgconfig/{}.pc", library.module());
        archive.text(&pkg_config, &library.pkg_config(needed.trim())?)?;
        let shared = add_binaries(&mut archive, library, &compiler, platform.system)?;
        for (path, text) in cmake::files(library, &shared, &needed)? {
            archive.text(&path, &text)?;
        }
    }
    licences::add(&mut archive, "share/doc/tenure-c", CLIENT.package, platform)?;
    archive.finish()
}

/// Builds the archive of the sans-IO library as a WebAssembly module.
pub(super) fn build_wasm() -> Result<()> {
    let name = Name(format!("tenure-c-{}-{}", env!("CARGO_PKG_VERSION"), wasm::TARGET));
    let module = wasm::build()?;
    let mut archive = Archive::create(name)?;
    archive.file("lib/tenure.wasm", &module)?;
    archive.file("include/tenure.h", &SANS_IO.header())?;
    // List the licences of a native build, whose dependencies include those of the module.
    licences::add(&mut archive, "share/doc/tenure-c", SANS_IO.package, X86_64_GLIBC)?;
    archive.finish()
}

/// Builds the library, and returns the linker options that its static form needs.
fn compile(library: &Library, compiler: &Compiler, system: System) -> Result<String> {
    let needed = compiler.output("release").join(format!("{}.native-libs", library.artifact));
    let mut build = compiler.cargo_rustc()?;
    build.args(["--release", "--package", library.package, "--lib"]);
    build.args(["--crate-type=cdylib,staticlib", "--", "-Cstrip=symbols"]);
    build.arg(format!("--print=native-static-libs={}", needed.display()));
    build.args(compiler.system_unwinder()?);
    if let Some(format) = format_of(system) {
        build.arg(format.name_option(library)?);
    }
    run(&mut build)?;
    Ok(fs::read_to_string(needed)?)
}

/// Adds the shared and the static library, and returns the shared library's path in the archive.
fn add_binaries(
    archive: &mut Archive,
    library: &Library,
    compiler: &Compiler,
    system: System,
) -> Result<String> {
    let Library { name, artifact, .. } = library;
    let built = compiler.output("release");
    let Some(format) = format_of(system) else {
        // The import library names the DLL, which therefore keeps cargo's name.
        let stem = artifact.trim_start_matches("lib");
        let file = |extension| built.join(format!("{stem}.{extension}"));
        archive.executable(&format!("bin/{stem}.dll"), &file("dll"))?;
        archive.file(&format!("lib/{name}.lib"), &file("dll.lib"))?;
        archive.bytes(&format!("lib/{name}_static.lib"), &read_static_library(&file("lib"))?)?;
        return Ok(format!("bin/{stem}.dll"));
    };

    let versioned = format.versioned_name(library)?;
    let extension = format.extension();
    let file = |extension| built.join(format!("{artifact}.{extension}"));
    archive.executable(&format!("lib/{versioned}"), &file(extension))?;
    archive.symlink(&format!("lib/lib{name}.{extension}"), &versioned)?;
    archive.bytes(&format!("lib/lib{name}.a"), &read_static_library(&file("a"))?)?;
    Ok(format!("lib/{versioned}"))
}

/// Returns the format of shared libraries on `system`, or `None` for Windows.
fn format_of(system: System) -> Option<Format> {
    match system {
        System::Musl | System::Glibc => Some(Format::Elf),
        System::MacOs => Some(Format::MachO),
        System::Windows => None,
    }
}
