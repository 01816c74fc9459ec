//! The Rust and shell examples of the last release's docs, as documentation tests.
//!
//! `cargo xtask released-docs` takes the pages from git, and names the file that includes them in
//! `TENURE_RELEASED_PAGES`. In any other run, this crate has no tests.

use anyhow::Result;
use tenure_guide::{Shell, markdown, page};
use tenure_servers::{postgres, redis, url};

#[cfg(tenure_released_docs)]
include!(env!("TENURE_RELEASED_PAGES"));

/// The addresses that the examples use.
const POSTGRES: &str = "postgres://app@127.0.0.1:5432/app";
const REDIS: &str = "redis://127.0.0.1:6379";

/// What the examples expect in their database.
const TABLES: &str =
    "CREATE TABLE orders (id int, due bigint, paid bigint); INSERT INTO orders VALUES (7, 100, 0)";

/// Runs the shell blocks of the page at the absolute `path` in order, and compares their output with
/// what the page shows. Blocks that run `cargo` are left out.
///
/// # Errors
///
/// A server does not start, or a block fails or prints something else.
pub fn run_shell_examples(path: &str) -> Result<()> {
    let mut blocks = markdown::blocks(&page(path)?);
    blocks.retain(|block| block.language == "sh" && !block.code.starts_with("cargo "));
    let uses = |address| blocks.iter().any(|block| block.code.contains(address));

    let mut servers = Vec::new();
    let mut addresses = Vec::new();
    if uses(REDIS) {
        let server = redis::start(&[])?;
        addresses.push((REDIS, url("redis", &[server.port()])));
        servers.push(server);
    }
    if uses(POSTGRES) {
        let server = postgres::start(&[])?;
        addresses.push((POSTGRES, url("postgres", &[server.port()])));
        servers.push(server);
    }

    let shell = Shell::for_page(path, &addresses)?;
    if uses(POSTGRES) {
        shell.run(&format!("tenure store init {POSTGRES}\npsql {POSTGRES} -c '{TABLES}'"))?;
    }
    blocks.iter().try_for_each(|block| shell.check(block))
}
