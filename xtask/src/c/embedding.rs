//! Tests that the example drivers and `tenure run` exclude each other, with a login, a database and a
//! prefix.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use tenure_servers::redis;

use super::{
    parallel::{Test, test},
    toolchain::{C, SANITISED, compiled, folder, pkg_config},
    wasm,
};
use crate::{
    setup,
    shell::{self, command, root, target},
};

/// The exit code of `tenure run -n` if the lock is held.
const EXIT_BUSY: i32 = 75;

/// Returns one test for the C driver and one for the Python host of the WebAssembly module.
pub(super) fn beside_the_command() -> Result<[Test; 2]> {
    // Edit the C driver's arguments: the user, the password, the database, the prefix and the flag
    // `clock_tokens`, which has no effect. Each string is followed by its length.
    let default_options = r#""", 0, "", 0, 0, "", 0, 0"#;
    let options = r#""app", 3, "secret", 6, 2, "shop:", 5, 1"#;
    let source = edited("driver.c", &[(default_options, options)])?;
    let flags = [&C[..], &SANITISED].concat();
    let library = pkg_config(&["--libs", "tenure"])?;
    let c = command(compiled("gcc", &flags, &source.to_string_lossy(), &library)?);

    // Give the Python host the same settings.
    let options = r#"put(b"app", BUFFER + 100), put(b"secret", BUFFER + 200), put(b"shop:", BUFFER + 300), 2"#;
    let edits = [("(0, 0), (0, 0), (0, 0), 0", options), ("*prefix, 0", "*prefix, 1")];
    let mut host = command(setup::python()?);
    host.arg(edited("driver.py", &edits)?).arg(wasm::path());

    Ok([("the C driver", c), ("the WebAssembly host", host)].map(|(name, driver)| {
        test(format!("{name} and the command exclude each other"), move || exclude(&driver))
    }))
}

/// Copies an example, applies each `(old, new)` replacement, and returns the copy's path.
fn edited(name: &str, edits: &[(&str, &str)]) -> Result<PathBuf> {
    let copy = folder().join(name);
    if !copy.exists() {
        let mut text = fs::read_to_string(root().join("examples/embedding").join(name))?;
        for (old, new) in edits {
            ensure!(text.contains(old), "{name} lacks {old}");
            text = text.replace(old, new);
        }
        fs::write(&copy, text)?;
    }
    Ok(copy)
}

/// Checks that `driver` and `tenure run` exclude each other, and that the driver stops on a loss.
fn exclude(driver: &Command) -> Result<()> {
    let server = redis::start(&[])?;
    redis::cli(&server, &["ACL", "SETUSER", "app", "on", ">secret", "~shop:*", "&*", "+@all"])?;
    redis::cli(&server, &["ACL", "SETUSER", "default", "-@scripting"])?;
    let port = server.port().to_string();
    let state = tempfile::tempdir()?;
    let run = |script: &str| {
        let mut run = command(target().join("debug/tenure"));
        run.env("TENURE_STORE", format!("redis://app:secret@127.0.0.1:{port}/2?prefix=shop:"));
        run.env("XDG_STATE_HOME", state.path())
            .args(["run", "-q", "-n", "--ttl=1h", "job", "-c", script]);
        run.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()
    };

    // The command holds the lock, and the driver waits for it.
    let mut holder = run("echo held; cat")?;
    ensure!(lines(&mut holder)?.next().is_some(), "the command got no lock");
    let counter = || redis::cli(&server, &["-n", "2", "GET", "shop:__tenure:1:token"]);
    let commands_token = counter()?;
    redis::cli(&server, &["CONFIG", "RESETSTAT"])?;

    // The driver's arguments are the port, the TTL in ms, the number of steps and the lock's name.
    let mut driver = shell::under("timeout", &["120"], driver)
        .args([&port, "12000", "1", "job"])
        .stdout(Stdio::piped())
        .spawn()?;

    // The script that acquires reads the time left only if the lock is busy.
    tenure_servers::until("the driver finds the lock busy", || {
        Ok(redis::cli(&server, &["INFO", "commandstats"])?.contains("cmdstat_pttl"))
    })?;

    ensure!(counter()? == commands_token, "the driver got a token beside the command");

    // `wait` closes the command's input, which ends its job. The driver then gets the lock.
    ensure!(holder.wait()?.success(), "the command lost its lock");
    let mut output = lines(&mut driver)?;
    let first = output.next().context("the driver got no lock")?;
    let token: u64 = first.trim_start_matches("step job ").parse()?;
    ensure!(token > commands_token.parse()?, "{token} does not follow {commands_token}");
    ensure!(token.to_string() == counter()?, "{token} is not the token that was granted");
    ensure!(run("true")?.wait()?.code() == Some(EXIT_BUSY), "the command ran beside the driver");

    // The driver must stop when its lock disappears.
    redis::cli(&server, &["FLUSHALL"])?;
    ensure!(output.last() == Some(format!("stop job {token}")), "the driver did not stop");
    ensure!(driver.wait()?.code() == Some(1), "the driver did not fail after its loss");
    Ok(())
}

fn lines(child: &mut Child) -> Result<impl Iterator<Item = String> + use<>> {
    Ok(BufReader::new(child.stdout.take().context("no output")?).lines().map_while(Result::ok))
}
