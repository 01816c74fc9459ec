//! The README's locks in the shell and in Rust, on a real Redis.
//!
//! Each runs as printed, and again with long work and a time limit. The limit gives the same stop
//! signal as failed renewals, but after one second and with a grace period of a minute, so the
//! result does not depend on the machine's speed.

use anyhow::{Context as _, Result, bail};
use tenure::blocking;
use tenure_guide::{Shell, markdown, page};
use tenure_servers::{redis, url};

const README: &str = "README.md";
const REDIS: &str = "redis://127.0.0.1:6379";

/// A new block fails this test until it has a test of its own.
#[test]
fn every_block_is_run_by_a_test() -> Result<()> {
    let tested = [
        // `xtask/src/readme.rs`
        ("Tenure", "sh"),
        // This file
        ("Shell", "sh"),
        // `bindings-python/tests/test_front_page.py`
        ("Python", "python"),
        // `bindings-wasm/tests/front-page.test.mjs`
        ("JavaScript", "js"),
        // This file
        ("Rust", "rust"),
        // `bindings-python/tests/test_front_page.py`
        ("Why you may need a fence", "python"),
    ];

    let blocks = markdown::blocks(&page(README)?);
    let examples = blocks.iter().filter(|block| block.language != "text");
    let found: Vec<_> = examples.map(|block| (&*block.heading, &*block.language)).collect();
    assert_eq!(found, tested);
    Ok(())
}

/// The README says that these programs wait for each other.
#[test]
fn all_languages_take_the_same_lock() -> Result<()> {
    for block in markdown::blocks(&page(README)?) {
        if ["Shell", "Python", "JavaScript", "Rust"].contains(&&*block.heading) {
            assert!(block.code.contains(REDIS), "{}", block.heading);
            assert!(block.code.contains("nightly"), "{}", block.heading);
        }
    }
    Ok(())
}

#[test]
fn the_shell_example_acquires_and_releases() -> Result<()> {
    let server = redis::start(&[])?;
    let url = url("redis", &[server.port()]);
    let shell = Shell::for_page(README, &[(REDIS, url.clone())])?;

    let printed = shell.run(&shell_example()?)?;
    let token = last_token(&server)?;
    assert_eq!(printed, format!("working with token {token}\n"));
    assert!(next_token(&url)? > token);
    Ok(())
}

#[test]
fn the_shell_example_stops_at_its_signal() -> Result<()> {
    let server = redis::start(&[])?;
    let shell = Shell::for_page(README, &[(REDIS, url("redis", &[server.port()]))])?;

    // A slow shell may not have set its trap after one second, so it gets a second try.
    for limit in ["61s", "90s"] {
        let options = format!("--ttl 600s --grace 60s --at-most {limit}");
        let script =
            shell_example()?.replace("--ttl 30s", &options).replace("sleep 2", "sleep 100");
        let printed = shell.run(&format!("{} || echo exit $?", script.trim()))?;
        if printed.ends_with("told to stop\nexit 124\n") {
            return Ok(());
        }
    }
    bail!("the example does not report its stop signal")
}

/// Each program is private to its module, so each module also has the test that calls it.
mod rust {
    /// Replaces the program's address.
    static URL: std::sync::OnceLock<String> = std::sync::OnceLock::new();

    include!(concat!(env!("OUT_DIR"), "/readme.rs"));

    #[test]
    fn acquires_and_releases() -> anyhow::Result<()> {
        let server = super::redis::start(&[])?;
        let url = URL.get_or_init(|| super::url("redis", &[server.port()]));

        main()?;
        let token = super::last_token(&server)?;
        assert!(super::next_token(url)? > token);
        Ok(())
    }
}

mod rust_with_a_limit {
    /// Replaces the program's address.
    static URL: std::sync::OnceLock<String> = std::sync::OnceLock::new();

    include!(concat!(env!("OUT_DIR"), "/readme_stopped.rs"));

    #[test]
    fn stops_at_its_signal() -> anyhow::Result<()> {
        let server = super::redis::start(&[])?;
        URL.get_or_init(|| super::url("redis", &[server.port()]));

        assert_eq!(main().unwrap_err().to_string(), "told to stop");
        Ok(())
    }
}

fn shell_example() -> Result<String> {
    let mut blocks = markdown::blocks(&page(README)?).into_iter();
    Ok(blocks.find(|block| block.heading == "Shell").context("no shell example")?.code)
}

/// Returns the token of the server's last grant, and fails if there was none.
fn last_token(server: &tenure_servers::Server) -> Result<u64> {
    Ok(redis::cli(server, &["GET", "__tenure:1:token"])?.parse()?)
}

/// Acquires the examples' lock, which must be free, and returns its token.
fn next_token(url: &str) -> Result<u64> {
    let lock = blocking::Lock::new(blocking::connect(url)?, "nightly")?;
    Ok(lock.try_acquire()?.token().get())
}
