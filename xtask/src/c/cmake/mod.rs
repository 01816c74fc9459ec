//! The files that let CMake's `find_package` find an installed library.

use anyhow::Result;

use super::library::Library;

/// Returns each file's path below the prefix, and its text. `shared` is the shared library's path
/// below the prefix, and `private` has the linker options that the static library needs.
pub(crate) fn files(
    library: &Library,
    shared: &str,
    private: &str,
) -> Result<[(String, String); 2]> {
    let name = library.name;
    let config = include_str!("config.cmake.in")
        .replace("@NAME@", name)
        .replace("@SHARED@", shared)
        .replace("@PRIVATE@", &link_items(private));
    let version = include_str!("config-version.cmake.in").replace("@VERSION@", &library.version()?);
    Ok([("config", config), ("config-version", version)]
        .map(|(kind, text)| (format!("lib/cmake/{name}/{name}-{kind}.cmake"), text)))
}

/// Converts linker options into a CMake list. CMake would take a framework's name for a library, so
/// it stays in one item with `-framework`. It would take `/option` for a path, so that becomes
/// `-option`.
fn link_items(options: &str) -> String {
    let items = options.split_whitespace().collect::<Vec<_>>().join(";");
    items.replace("-framework;", "-framework ").replace("/defaultlib:", "-defaultlib:")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_of_macos_and_windows_become_link_items() {
        assert_eq!(link_items("-framework Security -lc\n"), "-framework Security;-lc");
        assert_eq!(link_items("ws2_32.lib /defaultlib:msvcrt"), "ws2_32.lib;-defaultlib:msvcrt");
    }
}
