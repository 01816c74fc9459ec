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
    private_sqlite::read_static_library,
};
use crate::{
    build_tools::{self, ARCHIVER, C_COMPILER, OPENSSL, Tool},
    shell::{cargo, run, run_build, selection, target},
};

/// What a program must link besides a static library: the output of `--print native-static-libs`.
pub(super) const STATIC: &str = "-lgcc_s -lutil -lrt -lpthread -lm -ldl -lc";

/// A cargo profile.
#[derive(Clone, Copy)]
pub(super) enum Profile {
    Debug,
    Release,
}

/// What the command line selects: by default, both libraries, with the default stores.
pub(crate) struct Options<'a> {
    profile: Profile,
    has_client: bool,
    features: Option<&'a str>,
}

/// Runs `cargo xtask c install`.
pub(super) fn with_options(prefix: &Path, options: &[&str]) -> Result<()> {
    let options = Options::parse(options)?;
    build_tools::require(&options.tools())?;

    SANS_IO.install(prefix, options.profile, &[])?;
    if options.has_client {
        client(prefix, &options)?;
    }
    Ok(())
}

/// Installs only the client.
pub(crate) fn client(prefix: &Path, options: &Options<'_>) -> Result<()> {
    ensure!(options.has_client, "this needs the client: leave out --no-client");
    CLIENT.install(prefix, options.profile, &options.cargo_features())
}

impl<'a> Options<'a> {
    pub(crate) fn parse(mut arguments: &[&'a str]) -> Result<Self> {
        let mut options = Self { profile: Profile::Release, has_client: true, features: None };
        while let [option, rest @ ..] = arguments {
            arguments = rest;
            match (*option, rest) {
                ("--debug", _) => options.profile = Profile::Debug,
                ("--no-client", _) => options.has_client = false,
                ("--features", [list, rest @ ..]) => {
                    options.features = Some(list);
                    arguments = rest;
                }
                _ => {
                    bail!("invalid option `{option}`: use --debug, --no-client or --features LIST")
                }
            }
        }
        Ok(options)
    }

    /// Returns what the build needs besides Rust.
    pub(crate) fn tools(&self) -> Vec<Tool> {
        let mut tools = vec![C_COMPILER];
        if self.has_client {
            // TLS and SQLite have C code.
            tools.push(ARCHIVER);
            if self.features.is_some_and(|list| list.contains("sqlserver")) {
                tools.push(OPENSSL);
            }
        }
        tools
    }

    /// Returns the cargo options for the client's features.
    pub(crate) fn cargo_features(&self) -> Vec<&'a str> {
        self.features
            .map_or_else(Vec::new, |list| vec!["--no-default-features", "--features", list])
    }
}

/// Installs the client's shared library from a debug build. In a suite that has built the
/// workspace, this builds nothing.
pub(crate) fn client_of_the_tests(prefix: &Path) -> Result<()> {
    // A test brings in the features that the tests enable.
    let mut build = cargo(["build", "--locked", "--lib", "--test", "client_header"]);
    run_build(build.args(selection(&[format!("--package={}", CLIENT.package)])))?;
    CLIENT.copy_shared(Format::HOST, prefix, &Profile::Debug.folder(), STATIC)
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
        fs::write(archive, read_static_library(&built.join(format!("{}.a", self.artifact)))?)?;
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

    /// Installs the header, the pkg-config and CMake files, and the shared library from the folder
    /// `built`. `private` has the linker options that only the static library needs.
    fn copy_shared(
        &self,
        format: Format,
        prefix: &Path,
        built: &Path,
        private: &str,
    ) -> Result<()> {
        let Self { name, artifact, .. } = self;
        let include = prefix.join("include");
        let lib = prefix.join("lib");
        let versioned = format.versioned_name(self)?;
        let extension = format.extension();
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
    fn library_is_installed_under_its_versioned_name() -> Result<()> {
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
            let built = tempfile::tempdir()?;
            let prefix = tempfile::tempdir()?;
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
