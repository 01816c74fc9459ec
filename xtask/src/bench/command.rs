//! Compares the run time of `tenure run NAME -- true` with that of flock(1).

use std::{ffi::OsStr, fmt::Write as _, process::Stdio};

use anyhow::Result;

use crate::{
    report::now,
    servers,
    shell::{cargo, command, run, success, target},
};

/// The number of runs of each command. It is odd, so that there is a median.
const RUNS: usize = 501;

/// Times each command, and appends a table of the medians to `figures`.
pub(super) fn compare(figures: &mut String) -> Result<()> {
    run(&mut cargo(["build", "--release", "--quiet", "--locked", "--package", "tenure-cli"]))?;
    let (_redis, url) = servers::start("redis")?;
    let tenure = target().join("release/tenure");
    let folder = tempfile::tempdir()?;

    let prepare = |program: &OsStr, arguments: &[&str], store: &str| {
        let mut command = command(program);
        command.args(arguments).current_dir(&folder).stdin(Stdio::null()).stdout(Stdio::null());
        command.env("TENURE_STORE", store).env("XDG_STATE_HOME", folder.path());
        // Cargo's library folders would slow down the start of every program.
        command.env_remove("LD_LIBRARY_PATH");
        command
    };
    let tenure = tenure.as_os_str();
    let job = ["run", "job", "--", "true"];
    let mut commands = [
        ("`flock FILE true`", prepare("flock".as_ref(), &["file", "true"], "")),
        ("`tenure run NAME -- true`, Redis", prepare(tenure, &job, &url)),
        ("`tenure run NAME -- true`, a folder", prepare(tenure, &job, "./locks")),
        ("`tenure --version`", prepare(tenure, &["--version"], "")),
    ];

    let mut millis = commands.each_ref().map(|_| Vec::new());
    for _ in 0..RUNS {
        for ((_, command), millis) in commands.iter_mut().zip(&mut millis) {
            let started = now();
            let status = command.status()?;
            millis.push(started.elapsed().as_secs_f64() * 1e3);
            success(command, status)?;
        }
    }
    let medians = millis.map(|mut millis| {
        millis.sort_by(f64::total_cmp);
        millis[RUNS / 2]
    });

    writeln!(figures, "| command | time | times flock's |\n|---|---|---|")?;
    for ((name, _), median) in commands.iter().zip(medians) {
        writeln!(figures, "| {name} | {median:.1} ms | {:.1} |", median / medians[0])?;
    }
    print!("{figures}");
    Ok(())
}
