//! The examples in C, C++, Go and C#, which are compiled but not run.

use std::{fs, path::Path};

use anyhow::Result;

use super::example::Example;
use crate::{
    languages::{dotnet, go, newcomer},
    shell::{command, output, run},
};

const C_PROGRAMS: [&str; 7] = [
    "bindings-c/client/examples/cpp/hold.cpp",
    "bindings-c/client/examples/daily.c",
    "bindings-c/client/examples/hold.c",
    "bindings-c/examples/postgres.c",
    "bindings-c/examples/redis.c",
    "bindings-c/kit/examples/hold.c",
    "examples/embedding/driver.c",
];

/// The folders of the current headers.
const INCLUDES: [&str; 3] =
    ["-Ibindings-c/include", "-Ibindings-c/client/include", "-Ibindings-c/kit/include"];

pub(super) fn c(release: &Path) -> Result<Vec<Example>> {
    let libpq = output(command("pkg-config").args(["--cflags", "libpq"]))?;
    let compile = |program: &str| {
        let mut gcc = command("gcc");
        if program.ends_with(".cpp") {
            gcc.arg("-std=c++20");
        }
        gcc.args(["-fsyntax-only", "-Wall", "-Werror"]).args(INCLUDES);
        Example::of(program, run(gcc.args(libpq.split_whitespace()).arg(release.join(program))))
    };
    Ok(C_PROGRAMS.map(compile).into())
}

pub(super) fn go(release: &Path) -> Result<Vec<Example>> {
    let folder = release.join("bindings-go");
    let examples = folder.join("examples");
    fs::create_dir(examples.join("readme"))?;
    fs::write(
        examples.join("readme/main.go"),
        newcomer::first_block(&folder.join("README.md"), "go")?,
    )?;
    go::init_module(&examples)?;

    let compile = |name| Example::of(name, go::vet(&examples.join(name)));
    Ok(["readme", "hold", "postgres"].map(compile).into())
}

pub(super) fn dotnet(release: &Path) -> Result<Vec<Example>> {
    let folder = release.join("bindings-dotnet");
    let block = |page| newcomer::first_block(&folder.join(page), "csharp");
    let file = |path| fs::read_to_string(folder.join(path));

    let programs = [
        ("readme", vec![block("README.md")?]),
        ("hosting", vec![block("hosting.md")?]),
        (
            "examples",
            vec![file("examples/Hold/Program.cs")?, file("examples/Postgres/Payments.cs")?],
        ),
    ];
    Ok(programs.map(|(name, sources)| Example::of(name, dotnet::compile(&sources))).into())
}
