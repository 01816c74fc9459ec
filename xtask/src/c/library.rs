//! The names, headers and versions of the two C libraries.

use std::{fs, path::PathBuf};

use anyhow::{Context as _, Result};

use crate::shell::root;

/// One of the two C libraries.
pub(crate) struct Library {
    /// The name of its header and its library files.
    pub(crate) name: &'static str,
    description: &'static str,
    folder: &'static str,
    pub(crate) package: &'static str,
    /// The name of the files that cargo builds, without an extension.
    pub(crate) artifact: &'static str,
}

pub(crate) const SANS_IO: Library = Library {
    name: "tenure",
    description: "Distributed locks with fencing tokens, without I/O",
    folder: "bindings-c",
    package: "tenure-c",
    artifact: "libtenure_c",
};

pub(crate) const CLIENT: Library = Library {
    name: "tenure_client",
    description: "Distributed locks with fencing tokens, on any store by URL",
    folder: "bindings-c/client",
    package: "tenure-c-client",
    artifact: "libtenure_client",
};

impl Library {
    /// Returns the name by which pkg-config knows the library.
    pub(crate) fn module(&self) -> String {
        self.name.replace('_', "-")
    }

    /// Returns the pkg-config file. `private` has the linker options that the static library needs.
    pub(crate) fn pkg_config(&self, private: &str) -> Result<String> {
        let Self { name, description, .. } = self;
        let module = self.module();
        let version = self.version()?;
        Ok(format!(
            "prefix=${{pcfiledir}}/../..\n\
             includedir=${{prefix}}/include\n\
             libdir=${{prefix}}/lib\n\n\
             Name: {module}\n\
             Description: {description}\n\
             Version: {version}\n\
             Cflags: -I${{includedir}}\n\
             Libs: -L${{libdir}} -l{name}\n\
             Libs.private: {private}\n"
        ))
    }

    pub(super) fn version(&self) -> Result<String> {
        let parts = ["MAJOR", "MINOR", "PATCH"].map(|part| self.number(&format!("VERSION_{part}")));
        Ok(parts.into_iter().collect::<Result<Vec<_>>>()?.join("."))
    }

    /// Returns the value of the header's constant that ends with `suffix`.
    pub(crate) fn number(&self, suffix: &str) -> Result<String> {
        let start = format!("#define {}_{suffix} ", self.name.to_uppercase());
        let header = fs::read_to_string(self.header())?;
        let value = header.lines().find_map(|line| line.strip_prefix(&start));
        Ok(value.with_context(|| format!("the header has no {start}"))?.to_owned())
    }

    pub(crate) fn header(&self) -> PathBuf {
        root().join(self.folder).join(format!("include/{}.h", self.name))
    }
}
