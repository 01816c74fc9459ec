//! Builds the C libraries, and installs them with their headers, pkg-config and CMake files.

#[cfg(unix)]
use std::os::unix::fs::symlink;
#[cfg(windows)]
use std::os::windows::fs::symlink_file as symlink;
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, bail, ensure};

use super::{
    cmake,
    format::Format,
    library::{CLIENT, Library, SANS_IO},
};
use crate::shell::{cargo, run, run_build, selection, target};

/// What a program must link besides a static library: the output of `--print native-static-libs`.
pub(super) const STATIC: &str = "-lgcc_s -lutil -lrt -lpthread -lm -ldl -lc";

/// A cargo profile.
#[derive(Clone, Copy)]
pub(super) enum Profile {
    Debug,
    Release,
}

/// Installs below `prefix` what the command-line `options` select: by default, both libraries.
pub(super) fn with_options(prefix: &Path, options: &[&str]) -> Result<()> {
    let (profile, client, features) = parse(options)?;
    SANS_IO.install(prefix, profile, &[])?;
    if client {
        CLIENT.install(prefix, profile, &features)?;
    }
    Ok(())
}

/// Like [`with_options`], for the client alone.
/// Returns the cargo options for its features.
pub(crate) fn client<'a>(prefix: &Path, options: &[&'a str]) -> Result<Vec<&'a str>> {
    let (profile, client, features) = parse(options)?;
    ensure!(client, "this needs the client: leave out --no-client");
    CLIENT.install(prefix, profile, &features)?;
    Ok(features)
}

/// Returns the profile, whether the client is wanted, and the cargo options for its features.
fn parse<'a>(mut options: &[&'a str]) -> Result<(Profile, bool, Vec<&'a str>)> {
    let (mut profile, mut client, mut features) = (Profile::Release, true, Vec::new());
    while let [option, rest @ ..] = options {
        options = rest;
        match (*option, rest) {
            ("--debug", _) => profile = Profile::Debug,
            ("--no-client", _) => client = false,
            ("--features", [list, rest @ ..]) => {
                features = vec!["--no-default-features", "--features", *list];
                options = rest;
            }
            _ => bail!("invalid option `{option}`: use --debug, --no-client or --features LIST"),
        }
    }
    Ok((profile, client, features))
}

/// Installs the shared library that cargo builds for the client's tests. In a suite that has run the
/// workspace's tests, this builds nothing.
pub(crate) fn client_of_the_tests(prefix: &Path) -> Result<()> {
    let mut build = cargo(["test", "--locked", "--no-run", "--test", "client_header"]);
    run_build(build.args(selection(&[format!("--package={}", CLIENT.package)])))?;
    CLIENT.copy_shared(Format::HOST, prefix, &target().join("debug/deps"), STATIC)
}

impl Library {
    /// Builds the shared and the static library with more `cargo_options`, and installs them.
    pub(super) fn install(
        &self,
        prefix: &Path,
        profile: Profile,
        cargo_options: &[&str],
    ) -> Result<()> {
        let built = profile.folder();
        let needed = built.join(format!("{}.native-libs", self.artifact));
        let mut build = self.build(profile, "cdylib,staticlib");
        build.args(cargo_options).arg("--").arg(Format::HOST.name_option(self)?);
        run(build.arg(format!("--print=native-static-libs={}", needed.display())))?;
        self.copy_shared(Format::HOST, prefix, &built, fs::read_to_string(needed)?.trim())?;
        let archive = prefix.join(format!("lib/lib{}.a", self.name));
        fs::copy(built.join(format!("{}.a", self.artifact)), archive)?;
        Ok(())
    }

    /// Returns the command that builds the library as these crate types.
    pub(super) fn build(&self, profile: Profile, crate_types: &str) -> Command {
        let mut build = cargo(["rustc", "--package", self.package, "--lib", "--locked"]);
        build.args(["--crate-type", crate_types]);
        if matches!(profile, Profile::Release) {
            build.arg("--release");
        }
        build
    }

    /// Installs the header, the pkg-config and CMake files, and the shared library in the folder `built`.
    fn copy_shared(
        &self,
        format: Format,
        prefix: &Path,
        built: &Path,
        private: &str,
    ) -> Result<()> {
        let Self { name, artifact, .. } = self;
        let (include, lib) = (prefix.join("include"), prefix.join("lib"));
        let (versioned, extension) = (format.versioned_name(self)?, format.extension());
        for folder in [&include, &lib.join("pkgconfig"), &lib.join("cmake").join(name)] {
            fs::create_dir_all(folder).with_context(|| format!("cannot create {folder:?}"))?;
        }
        fs::copy(self.header(), include.join(format!("{name}.h")))?;
        let shared = built.join(format!("{artifact}.{extension}"));
        replace(&lib.join(&versioned), |place| fs::copy(shared, place).map(drop))?;
        replace(&lib.join(format!("lib{name}.{extension}")), |place| symlink(&versioned, place))?;
        for (path, text) in cmake::files(self, &format!("lib/{versioned}"), private)? {
            fs::write(prefix.join(path), text)?;
        }
        let pkg_config = lib.join(format!("pkgconfig/{}.pc", self.module()));
        Ok(fs::write(pkg_config, self.pkg_config(private)?)?)
    }
}

impl Profile {
    fn folder(self) -> PathBuf {
        target().join(match self {
            Self::Debug => "debug",
            Self::Release => "release",
        })
    }
}

/// Creates a new file instead of overwriting the old one, which a running program may have mapped.
fn replace(file: &Path, create: impl FnOnce(&Path) -> std::io::Result<()>) -> Result<()> {
    if file.symlink_metadata().is_ok() {
        fs::remove_file(file)?;
    }
    Ok(create(file)?)
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn a_library_is_installed_under_the_name_that_the_loader_asks_for() -> Result<()> {
        for (format, plain, versioned, option) in [
            (Format::Elf, "libtenure_client.so", "libtenure_client.so.1", "-soname,"),
            (
                Format::MachO,
                "libtenure_client.dylib",
                "libtenure_client.1.dylib",
                "-install_name,@rpath/",
            ),
        ] {
            assert_eq!(format.name_option(&CLIENT)?, format!("-Clink-arg=-Wl,{option}{versioned}"));
            let (built, prefix) = (tempfile::tempdir()?, tempfile::tempdir()?);
            fs::write(built.path().join(plain), "code")?;
            CLIENT.copy_shared(format, prefix.path(), built.path(), "")?;
            let lib = prefix.path().join("lib");
            assert_eq!(fs::read_link(lib.join(plain))?, Path::new(versioned));
            assert_eq!(fs::read_to_string(lib.join(plain))?, "code");
            let cmake = lib.join("cmake/tenure_client/tenure_client-config.cmake");
            assert!(fs::read_to_string(cmake)?.contains(versioned));
        }
        Ok(())
    }
}
