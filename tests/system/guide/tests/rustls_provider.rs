//! An application that uses rustls's default provider beside the crate `tenure`.

use std::panic::catch_unwind;

use anyhow::{Context as _, Result};
use rustls::ClientConfig;
use tenure_guide::page;

#[test]
#[expect(deprecated, reason = "applications and their libraries still call it")]
fn the_documented_line_cures_the_documented_panic() -> Result<()> {
    let panic = catch_unwind(ClientConfig::builder).err().context("rustls does not panic")?;
    let message = panic.downcast_ref::<String>().context("the panic has no text")?;
    let headline = message.trim().lines().next().context("the panic's text is empty")?;

    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    assert!(catch_unwind(ClientConfig::builder).is_ok());

    let remedy =
        include_str!("rustls_provider.rs").lines().find(|line| line.starts_with("    let _ ="));
    let remedy = remedy.context("this test has no remedy")?.trim();
    for path in ["adapters/tokio/README.md", "docs/guide/troubleshooting.md"] {
        let text = page(path)?;
        let (_, below) =
            text.split_once(headline).with_context(|| format!("{path}: {headline}"))?;
        assert!(below.contains(remedy), "{path}: {remedy}");
    }
    Ok(())
}
