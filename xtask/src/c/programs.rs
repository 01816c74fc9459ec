//! The examples of both libraries, built for the tests.

use std::{path::Path, process::Command};

use anyhow::Result;

use super::{
    life::Program,
    stores::Address,
    toolchain::{C, CPP, SANITISED, compiled, pkg_config, pkg_config_static, with_libraries},
};
use crate::shell::command;

pub(super) const REDIS: &str = "bindings-c/examples/redis.c";
pub(super) const POSTGRES: &str = "bindings-c/examples/postgres.c";
pub(super) const HOLD: &str = "bindings-c/client/examples/hold.c";

/// Builds the sans-IO library's examples with each compiler.
pub(super) fn sans_io() -> Result<Vec<Program>> {
    let shared = pkg_config(&["--libs", "tenure"])?;
    let archive = pkg_config_static(&["tenure"])?;
    let libpq = pkg_config(&["--libs", "tenure", "libpq"])?;
    let sanitised = [&C[..], &SANITISED].concat();
    let cpp = [&CPP[..], &["-std=c++11"]].concat();

    let gcc = compiled("gcc", &C, REDIS, &shared)?;
    let on_redis = [
        ("gcc", command(&gcc)),
        ("gcc, under valgrind", valgrind(&gcc)),
        ("gcc, static", command(compiled("gcc", &C, REDIS, &archive)?)),
        ("gcc, sanitised", command(compiled("gcc", &sanitised, REDIS, &shared)?)),
        ("g++", command(compiled("g++", &cpp, REDIS, &shared)?)),
        ("clang", command(compiled("clang", &C, REDIS, &shared)?)),
        ("clang++", command(compiled("clang++", &cpp, REDIS, &shared)?)),
    ];
    let on_redis = on_redis.map(|(name, command)| Program::new(name, Address::RedisPort, command));
    let libpq = command(compiled("gcc", &sanitised, POSTGRES, &libpq)?);
    Ok(on_redis.into_iter().chain([Program::new("libpq", Address::Libpq, libpq)]).collect())
}

/// Builds the client's examples in C and C++.
pub(super) fn client() -> Result<Vec<Program>> {
    let shared = pkg_config(&["--libs", "tenure-client"])?;
    let c = compiled("clang", &C, HOLD, &shared)?;
    let cpp = [&CPP[..], &SANITISED, &["-std=c++20"]].concat();
    let cpp = compiled("g++", &cpp, "bindings-c/client/examples/cpp/hold.cpp", &shared)?;

    let programs = [("C client", c), ("C++ client", cpp)];
    Ok(programs
        .map(|(name, path)| Program::new(name, Address::RedisUrl, with_libraries(path)))
        .into())
}

fn valgrind(program: &Path) -> Command {
    let mut valgrind = command("valgrind");
    valgrind.args(["--quiet", "--error-exitcode=99", "--leak-check=full"]);
    valgrind.args(["--show-leak-kinds=all", "--errors-for-leak-kinds=all"]).arg(program);
    valgrind
}
