//! Runs shell examples as a reader would, in a temporary home folder.

use std::{
    env, fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;

use crate::{
    PAGES,
    markdown::{Block, blocks},
    page,
};

/// Returns each page of the guide with those of its shell blocks that do, or do not, need a server.
/// Blocks that run `cargo` are left out, because they install from the network.
///
/// # Errors
///
/// A page cannot be read.
pub fn shell_examples(need_server: bool) -> Result<Vec<(&'static str, Vec<Block>)>> {
    let examples = |path| {
        let mut blocks = blocks(&page(path)?);
        blocks.retain(|block| {
            block.language == "sh"
                && !block.code.starts_with("cargo ")
                && server_addresses(&block.code).next().is_some() == need_server
        });
        Ok((path, blocks))
    };
    PAGES.iter().copied().filter(|path| path.starts_with("docs/guide/")).map(examples).collect()
}

fn server_addresses(script: &str) -> impl Iterator<Item = &str> {
    let words = script.split([' ', '\n', '=', '"', '\'']);
    words.filter(|word| word.contains("://") && !word.starts_with("file://"))
}

/// A shell with `tenure` on its path, whose home and working folder are temporary.
#[derive(Debug)]
pub struct Shell {
    home: TempDir,
    /// Each server address that examples may use, and the test server's address that replaces it.
    servers: Vec<(&'static str, String)>,
}

impl Shell {
    /// Prepares the folder with the programs and files that the examples on `path` refer to. A
    /// block whose first line is a comment such as `-- pay-order.sql` is saved under that name.
    ///
    /// # Errors
    ///
    /// The command has not been built, or the folder cannot be written.
    pub fn for_page(path: &str, servers: &[(&'static str, String)]) -> Result<Self> {
        let home = TempDir::new()?;
        symlink(tenure_servers::built::command()?, home.path().join("tenure"))?;

        // Stand-ins for the programs that examples run. They only check that they got a token.
        for program in ["backup.sh", "scheduler"] {
            let program = home.path().join(program);
            fs::write(&program, "#!/bin/sh\ntest \"$TENURE_TOKEN\" -gt 0\n")?;
            fs::set_permissions(&program, fs::Permissions::from_mode(0o700))?;
        }

        for block in blocks(&page(path)?) {
            let name = block.code.lines().next().and_then(|line| line.strip_prefix("-- "));
            if let Some(name) = name.filter(|name| !name.contains([' ', '/'])) {
                fs::write(home.path().join(name), &block.code)?;
            }
        }
        Ok(Self { home, servers: servers.to_vec() })
    }

    /// Runs `block`, and compares its output with what the page shows.
    ///
    /// # Errors
    ///
    /// The block fails, or prints something else.
    pub fn check(&self, block: &Block) -> Result<()> {
        let Block { heading, code, output, .. } = block;
        let printed = self.run(code).with_context(|| format!("under \"{heading}\""))?;
        let matches = output.as_ref().is_none_or(|expected| *expected == printed);
        ensure!(matches, "under \"{heading}\": expected {output:?}, but got {printed:?}");
        Ok(())
    }

    /// Runs `script` with `sh -e`, and returns its standard output.
    ///
    /// # Errors
    ///
    /// The script fails, or names a server that the test did not start.
    pub fn run(&self, script: &str) -> Result<String> {
        for address in server_addresses(script) {
            let known = self.servers.iter().any(|(example, _)| *example == address);
            ensure!(known, "no test server stands in for {address}");
        }

        let script = self
            .servers
            .iter()
            .fold(script.to_owned(), |script, (example, real)| script.replace(example, real));

        let home = self.home.path();
        let output = Command::new("sh")
            .args(["-ec", &script])
            .current_dir(home)
            .env_clear()
            .env("PATH", format!("{}:{}", home.display(), env::var("PATH")?))
            .env("HOME", home)
            .env("TMPDIR", home)
            .stdin(Stdio::null())
            .output()?;
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{script}\nended with {}:\n{errors}", output.status);
        Ok(String::from_utf8(output.stdout)?)
    }
}
