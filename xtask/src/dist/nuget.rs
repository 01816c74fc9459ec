//! The NuGet packages, which contain the C client for each platform.

use std::{
    fs::{self, File},
    path::Path,
};

use anyhow::{Context as _, Result, ensure};
use flate2::read::GzDecoder;
use tempfile::tempdir;

use super::{
    c_libraries, folders, licences,
    platform::{KNOWN, Platform, System},
};
use crate::{
    build_tools,
    c::{install, library::CLIENT},
    languages::dotnet,
    report::Report,
    shell::target,
};

/// Packs the client of every C archive among the release files, wherever it was built.
pub(super) fn build() -> Result<()> {
    let exists = |platform: &Platform| c_libraries::name(*platform).path().exists();
    let platforms: Vec<_> = KNOWN.into_iter().filter(exists).collect();
    ensure!(!platforms.is_empty(), "there is no C archive yet: run `cargo xtask dist TARGET`");
    let unpacked = tempdir()?;
    let runtimes = tempdir()?;
    for platform in platforms {
        let name = c_libraries::name(platform);
        tar::Archive::new(GzDecoder::new(File::open(name.path())?))
            .unpack(&unpacked)
            .with_context(|| format!("cannot unpack {}", name.path().display()))?;
        add_runtime(runtimes.path(), platform, &unpacked.path().join(name.0), &[])?;
    }
    dotnet::pack(runtimes.path(), &folders::release())
}

/// Runs `cargo xtask dotnet pack`. The `options` are those of `cargo xtask c install`.
pub(crate) fn pack(options: &[&str]) -> Result<()> {
    let folder = target().join("nuget");
    pack_for_this_machine(&folder, options)?;
    println!("{}", folder.display());
    Ok(())
}

/// Runs the long suite's part `dotnet`.
pub(crate) fn install_step(report: &mut Report) {
    report.step("dotnet: the README's example in a new application", || {
        let packages = tempdir()?;
        pack_for_this_machine(packages.path(), &["--features", "redis"])?;
        dotnet::follow_readme(packages.path(), &[])
    });
}

fn pack_for_this_machine(folder: &Path, options: &[&str]) -> Result<()> {
    let platform = Platform::unix_host().context(
        "this needs 64-bit Linux or macOS; see TenureRuntimes in bindings-dotnet/README.md",
    )?;
    let options = install::Options::parse(options)?;
    let mut tools = options.tools();
    tools.push(build_tools::DOTNET);
    build_tools::require(&tools)?;

    let prefix = tempdir()?;
    let runtimes = tempdir()?;
    install::client(prefix.path(), &options)?;
    add_runtime(runtimes.path(), platform, prefix.path(), &options.cargo_features())?;
    dotnet::pack(runtimes.path(), folder)
}

/// Copies the client below `prefix` to where NuGet expects it, and adds its licences.
fn add_runtime(
    runtimes: &Path,
    platform: Platform,
    prefix: &Path,
    features: &[&str],
) -> Result<()> {
    let (system, folder, library) = match platform.system {
        System::Glibc => ("linux", "lib", "libtenure_client.so"),
        System::Musl => ("linux-musl", "lib", "libtenure_client.so"),
        System::MacOs => ("osx", "lib", "libtenure_client.dylib"),
        System::Windows => ("win", "bin", "tenure_client.dll"),
    };
    let arch = if platform.arch() == "x86_64" { "x64" } else { "arm64" };
    let native = runtimes.join(format!("{system}-{arch}/native"));
    fs::create_dir_all(&native)?;
    fs::copy(prefix.join(folder).join(library), native.join(library))
        .with_context(|| format!("cannot copy {library} for {}", platform.triple()))?;
    let licences = licences::third_party(CLIENT.package, platform, features)?;
    Ok(fs::write(runtimes.join(format!("LICENSE-THIRD-PARTY-{system}-{arch}")), licences)?)
}
