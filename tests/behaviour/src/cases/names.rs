//! Lock names: any bytes are valid, and different names are different locks.

use anyhow::{Context as _, Result};
use tenure::Inspection;
use tenure::{LockName, Store as _};

use crate::{
    case::cases,
    fixture::{Fixture, acquire, ensure_excludes, release},
};

cases![
    names_of_any_bytes_are_locks,
    names_that_differ_are_different_locks,
    a_lock_can_be_looked_at,
];

/// Returns names that a store might mishandle. Each contains `own`, the case's unique name.
fn names(own: &str) -> Vec<Vec<u8>> {
    let mut names: Vec<Vec<u8>> = [
        "nightly",
        "NIGHTLY",
        "Nightly",
        " nightly",
        "nightly ",
        "night ly",
        "a/b/c",
        "/a",
        "a/",
        "//",
        "..",
        ".",
        "../../etc/passwd",
        "%2e%2e",
        "{tag}",
        "{}",
        "}{",
        "*",
        "?",
        "[a]",
        "\\",
        "'",
        "\"",
        "`",
        "--",
        ";",
        "#",
        "$1",
        ":name",
        "%s",
        "\t",
        "\n",
        "\r\n",
        "ü",
        "u\u{308}",
        "日本",
        "🔒",
        "\u{202e}",
        "ß",
        "SS",
        "ss",
        "İ",
        "i",
        "I",
        "ı",
    ]
    .iter()
    .map(|name| format!("{name}{own}").into_bytes())
    .collect();
    names.push([b"\0", own.as_bytes()].concat());
    names.push([b"\xff\xfe", own.as_bytes()].concat());

    // Two long names that differ only in their last byte.
    let mut long = own.as_bytes().to_vec();
    long.resize(4096, b'x');
    names.push(long.clone());
    long.pop();
    long.push(b'y');
    names.push(long);
    names
}

async fn names_of_any_bytes_are_locks(fixture: &Fixture) -> Result<()> {
    let (client, other) = (fixture.client().await?, fixture.client().await?);
    // A name of one byte cannot be unique. Other runs may use it, but not at the same time.
    for name in names(fixture.name()).into_iter().chain([b"~".to_vec()]) {
        let escaped_name = || name.escape_ascii().to_string();
        let one = fixture.builder(client.clone(), &name).build()?;
        let guard = acquire(&one).await.with_context(escaped_name)?;
        ensure_excludes(&guard, &fixture.builder(other.clone(), &name).build()?)
            .await
            .with_context(escaped_name)?;
        release(guard).await.with_context(escaped_name)?;
    }
    Ok(())
}

async fn names_that_differ_are_different_locks(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let mut guards = Vec::new();
    for name in names(fixture.name()) {
        let lock = fixture.builder(client.clone(), &name).build()?;
        let guard = acquire(&lock).await;
        guards.push(guard.with_context(|| name.escape_ascii().to_string())?);
    }
    for guard in guards {
        release(guard).await?;
    }
    Ok(())
}

async fn a_lock_can_be_looked_at(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let name = LockName::new(fixture.name())?;
    let before = client.inspect(&name).await?;
    anyhow::ensure!(before == Inspection::Free, "{before:?}");
    let guard = acquire(&fixture.lock().await?).await?;
    let during = client.inspect(&name).await?;
    anyhow::ensure!(matches!(during, Inspection::Held { .. }), "{during:?}");
    release(guard).await?;
    let after = client.inspect(&name).await?;
    anyhow::ensure!(after == Inspection::Free, "{after:?}");
    Ok(())
}
