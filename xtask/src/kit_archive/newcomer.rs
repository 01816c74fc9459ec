//! Follows the quick start of the kit's README, and runs its program beside `tenure run`.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use tenure_servers::{Server, redis, until, url};

use crate::{
    dist,
    shell::{self, command, output, run, target},
};

/// The exit code of `tenure run -n` if the lock is held.
const EXIT_BUSY: i32 = 75;

/// Builds the README's program as C and as C++, with no Rust on the `PATH`, and runs it.
pub(super) fn follow_readme(kit: &Path) -> Result<()> {
    let readme = fs::read_to_string(kit.join("README.md"))?;
    let source = first_block(&readme, "c")?;
    let example = fs::read_to_string(kit.join("examples/hold.c"))?;
    ensure!(source == example, "the README's program is not examples/hold.c");

    shell::build(&["tenure"])?;
    let programs = tempfile::tempdir()?;
    dist::link_all_programs_but_rust(programs.path())?;

    for (language, file) in [("C", "hold.c"), ("CXX", "hold.cpp")] {
        let project = tempfile::tempdir()?;
        let lists = first_block(&readme, "cmake")?.replace("hold.c", file);
        let lists = lists.replace("project(hold C)", &format!("project(hold {language})"));
        fs::write(project.path().join("CMakeLists.txt"), lists)?;
        fs::write(project.path().join(file), source)?;
        run(command("cp").arg("-R").arg(kit).arg(project.path().join("tenure")))?;

        let build = first_block(&readme, "sh")?.lines().next().context("no build command")?;
        let mut sh = command("sh");
        output(sh.args(["-c", build]).env("PATH", programs.path()).current_dir(&project))?;
        excludes_the_command(&project.path().join("build/hold")).context(language)?;
    }
    Ok(())
}

fn first_block<'a>(page: &'a str, language: &str) -> Result<&'a str> {
    let start = page.split_once(&format!("```{language}\n"));
    let block = start.and_then(|(_, rest)| rest.split_once("```"));
    Ok(block.with_context(|| format!("the README has no block in {language}"))?.0)
}

/// Checks that `program` and `tenure run` exclude each other, in both orders.
fn excludes_the_command(program: &Path) -> Result<()> {
    let server = redis::start(&[])?;
    let state = tempfile::tempdir()?;
    let rival = |script| tenure_run(&server, state.path(), script);

    // The command holds the lock, and the program must wait for it.
    let mut holder =
        rival("echo held; cat").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let mut lines = BufReader::new(holder.stdout.take().context("no output")?).lines();
    ensure!(lines.next().is_some(), "the command got no lock");
    redis::cli(&server, &["CONFIG", "RESETSTAT"])?;

    let mut hold = command("timeout");
    hold.arg("120").arg(program).arg(server.port().to_string());
    let mut hold = hold.stdout(Stdio::piped()).spawn()?;
    // The script that acquires reads the time left only if the lock is busy.
    until("the program finds the lock busy", || {
        Ok(redis::cli(&server, &["INFO", "commandstats"])?.contains("cmdstat_pttl"))
    })?;
    ensure!(holder.wait()?.success(), "the command lost its lock");

    // After the command's release, the program gets the next token.
    let mut steps = BufReader::new(hold.stdout.take().context("no output")?).lines();
    let first = steps.next().context("the program got no lock")??;
    let token: u64 = redis::cli(&server, &["GET", "__tenure:1:token"])?.parse()?;
    ensure!(first == format!("step 0 with token {token}"), "the program printed {first}");

    // The program is paused, so it cannot finish before the command has tried. `timeout` leads its
    // process group.
    let signal = |name| run(command("kill").args([name, "--", &format!("-{}", hold.id())]));
    signal("-STOP")?;
    let refused = rival("true").status();
    signal("-CONT")?;
    ensure!(refused?.code() == Some(EXIT_BUSY), "the command ran beside the program");

    // The program does the other nine of its ten steps, and releases the lock.
    ensure!(steps.count() == 9 && hold.wait()?.success(), "the program did not finish its work");
    let next: u64 = output(&mut rival("echo $TENURE_TOKEN"))?.trim().parse()?;
    ensure!(next > token, "the token {next} does not follow {token}");
    Ok(())
}

fn tenure_run(server: &Server, state: &Path, script: &str) -> Command {
    let mut tenure = command(target().join("debug/tenure"));
    tenure.env("TENURE_STORE", url("redis", &[server.port()])).env("XDG_STATE_HOME", state);
    tenure.args(["run", "-q", "-n", "--ttl=1h", "nightly", "-c", script]);
    tenure
}
