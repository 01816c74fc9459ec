//! HTTP requests to servers on this host.

use std::process::Command;

use anyhow::{Result, ensure};

/// Runs `curl` with `args`, and returns the body of a successful response.
pub(crate) fn curl(args: &[&str]) -> Result<String> {
    let mut curl = Command::new("curl");
    curl.args(["-q", "--noproxy", "*", "-sS", "--fail-with-body", "--insecure", "-m", "60"]);
    let output = curl.args(args).output()?;
    let [body, error] =
        [output.stdout, output.stderr].map(|it| String::from_utf8_lossy(&it).into_owned());
    ensure!(output.status.success(), "{error}{body}");
    Ok(body)
}
