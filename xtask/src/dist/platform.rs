//! The targets that release files are built for.

use std::env::consts::{ARCH, OS};

use anyhow::{Context as _, Result, ensure};

/// A Rust target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Platform {
    arch: &'static str,
    pub(super) system: System,
}

/// An operating system and its C library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum System {
    Musl,
    Glibc,
    MacOs,
    Windows,
}

pub(super) const X86_64_MUSL: Platform = Platform { arch: "x86_64", system: System::Musl };
pub(super) const X86_64_GLIBC: Platform = Platform { arch: "x86_64", system: System::Glibc };
pub(super) const AARCH64_MUSL: Platform = Platform { arch: "aarch64", system: System::Musl };

pub(super) const KNOWN: [Platform; 7] = [
    X86_64_MUSL,
    X86_64_GLIBC,
    AARCH64_MUSL,
    Platform { arch: "aarch64", system: System::Glibc },
    Platform { arch: "x86_64", system: System::MacOs },
    Platform { arch: "aarch64", system: System::MacOs },
    Platform { arch: "x86_64", system: System::Windows },
];

impl Platform {
    pub(super) fn named(triple: &str) -> Result<Self> {
        KNOWN.into_iter().find(|known| known.triple() == triple).with_context(|| {
            let known = KNOWN.map(Self::triple).join(", ");
            format!("unknown target `{triple}`; the targets are {known}")
        })
    }

    /// Returns this machine's platform, if it is a known Linux or macOS.
    pub(super) fn unix_host() -> Option<Self> {
        KNOWN
            .into_iter()
            .find(|it| it.runs_here() && matches!(it.system, System::Glibc | System::MacOs))
    }

    pub(super) fn triple(self) -> String {
        let rest = match self.system {
            System::Musl => "unknown-linux-musl",
            System::Glibc => "unknown-linux-gnu",
            System::MacOs => "apple-darwin",
            System::Windows => "pc-windows-msvc",
        };
        format!("{}-{rest}", self.arch)
    }

    pub(super) fn arch(self) -> &'static str {
        self.arch
    }

    /// Returns the target of the command that this platform's users get, if there is one.
    pub(super) fn of_the_command(self) -> Option<Self> {
        match self.system {
            System::Musl | System::Glibc => Some(Self { system: System::Musl, ..self }),
            System::MacOs => Some(self),
            System::Windows => None,
        }
    }

    pub(super) fn runs_here(self) -> bool {
        self.arch == ARCH && self.os() == OS
    }

    /// Fails if the platform has another operating system than this machine, which lacks its SDK.
    pub(super) fn ensure_buildable(self) -> Result<()> {
        let triple = self.triple();
        let os = self.os();
        ensure!(os == OS, "the files for {triple} can only be built on {os}, and this is {OS}");
        Ok(())
    }

    fn os(self) -> &'static str {
        match self.system {
            System::Musl | System::Glibc => "linux",
            System::MacOs => "macos",
            System::Windows => "windows",
        }
    }
}
