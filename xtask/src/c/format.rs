//! How Linux and macOS name a shared library.

use anyhow::Result;

use super::library::Library;

/// The file format of a shared library.
#[derive(Clone, Copy)]
pub(crate) enum Format {
    Elf,
    MachO,
}

impl Format {
    pub(super) const HOST: Self = if cfg!(target_os = "macos") { Self::MachO } else { Self::Elf };

    pub(crate) fn extension(self) -> &'static str {
        match self {
            Self::Elf => "so",
            Self::MachO => "dylib",
        }
    }

    /// Returns the file name with the ABI version. A program asks the loader for this name, and so
    /// gets the ABI that it was built for.
    pub(crate) fn versioned_name(self, library: &Library) -> Result<String> {
        let name = library.name;
        let abi = library.number("ABI_VERSION")?;
        Ok(match self {
            Self::Elf => format!("lib{name}.so.{abi}"),
            Self::MachO => format!("lib{name}.{abi}.dylib"),
        })
    }

    /// Returns the option of rustc that writes that name into the library.
    pub(crate) fn name_option(self, library: &Library) -> Result<String> {
        let name = self.versioned_name(library)?;
        Ok(match self {
            Self::Elf => format!("-Clink-arg=-Wl,-soname,{name}"),
            Self::MachO => format!("-Clink-arg=-Wl,-install_name,@rpath/{name}"),
        })
    }
}
