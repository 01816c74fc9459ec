//! Makes the SQLite in a static library private, by renaming its symbols.
//!
//! A linker would otherwise merge it with the application's copy. Tenure runs SQLite on threads with
//! their own descriptor tables, so a merged copy would close and write to the wrong files.

use std::{fs, path::Path};

use anyhow::{Context as _, Result};
use memchr::memmem;

const PUBLIC: &[u8; 8] = b"sqlite3_";
/// It has the same length, and sorts to the same place in an archive's index. So names can be
/// replaced in place in every format, without a tool that knows the target.
const PRIVATE: &[u8; 8] = b"sqliteT_";

/// Returns the static library in `file` as users get it.
pub(crate) fn read_static_library(file: &Path) -> Result<Vec<u8>> {
    let mut library = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    let matches = memmem::find_iter(&library, PUBLIC);
    let symbols: Vec<_> = matches.filter(|start| is_symbol(&library, *start)).collect();

    for start in symbols {
        library[start..][..PRIVATE.len()].copy_from_slice(PRIVATE);
    }
    Ok(library)
}

/// Returns whether a lower-case name that ends with NUL begins at `start`. Names in the crate
/// `libsqlite3_sys` do not count.
fn is_symbol(library: &[u8], start: usize) -> bool {
    let (before, text) = library.split_at(start);
    let end = text.iter().find(|byte| !matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
    end == Some(&0) && !before.ends_with(b"lib")
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use crate::shell::{command, output};

    const SOURCES: [(&str, &str); 4] = [
        ("ours.c", r#"const char *sqlite3_libversion(void) { return "our sqlite3_x()"; }"#),
        ("theirs.c", r#"const char *sqlite3_libversion(void) { return "theirs"; }"#),
        (
            "client.c",
            "const char *sqlite3_libversion(void);
             const char *client(void) { return sqlite3_libversion(); }",
        ),
        (
            "main.c",
            r#"#include <stdio.h>
               const char *sqlite3_libversion(void), *client(void);
               int main(void) { printf("%s, %s", client(), sqlite3_libversion()); }"#,
        ),
    ];

    #[test]
    fn each_side_calls_its_own_copy_in_either_order() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let run = |program, args: &[&str]| output(command(program).args(args).current_dir(&folder));
        for (name, source) in SOURCES {
            fs::write(folder.path().join(name), source)?;
            run("cc", &["-c", "-ffunction-sections", name])?;
        }
        run("ar", &["rcs", "libclient.a", "client.o", "ours.o"])?;
        run("ar", &["rcs", "libtheirs.a", "theirs.o"])?;

        let client = folder.path().join("libclient.a");
        fs::write(&client, read_static_library(&client)?)?;

        for [first, second] in [["libclient.a", "libtheirs.a"], ["libtheirs.a", "libclient.a"]] {
            run("cc", &["main.o", first, second, "-o", "main"])?;
            assert_eq!(
                output(&mut command(folder.path().join("main")))?,
                "our sqlite3_x(), theirs"
            );
        }
        Ok(())
    }
}
