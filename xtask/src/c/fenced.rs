//! Runs the examples of fenced transactions in C and Java against a rival in Python.

use std::ffi::OsString;

use anyhow::Result;

use super::{
    install,
    toolchain::{C, SANITISED, clean, compiled, pkg_config, prefix},
};
use crate::{
    python,
    report::Report,
    servers,
    setup::{JAVA, JDBC_DRIVER},
    shell::{root, run},
};

const C_EXAMPLE: &str = "bindings-c/client/examples/fenced.c";
const JAVA_EXAMPLE: &str = "bindings-c/client/examples/java/Deposit.java";
const RIVAL: &str = "bindings-c/client/tests/fenced_rival.py";

pub(crate) fn steps(report: &mut Report) {
    report.step("ffi: the C client", || {
        clean()?;
        install::client_of_the_tests(&prefix())
    });
    report.step("ffi: fenced transactions on libpq", || against_rival(on_libpq));
    report.step("ffi: fenced transactions in Java", || against_rival(in_java));
}

/// `example` returns the example's command for a database's URL and port.
fn against_rival(example: fn(&str, u16) -> Result<Vec<OsString>>) -> Result<()> {
    let (server, url) = servers::start("postgres")?;
    let mut rival = python::program(&root().join(RIVAL))?;
    run(rival.arg(&url).args(example(&url, server.port())?))
}

fn on_libpq(url: &str, _: u16) -> Result<Vec<OsString>> {
    let libraries = pkg_config(&["--libs", "tenure-client", "libpq"])?;
    let program = compiled("gcc", &[&C[..], &SANITISED].concat(), C_EXAMPLE, &libraries)?;
    Ok(vec![program.into(), url.into(), url.into()])
}

fn in_java(url: &str, port: u16) -> Result<Vec<OsString>> {
    Ok(vec![
        JAVA.program()?.into(),
        "--enable-native-access=ALL-UNNAMED".into(),
        format!("-Djava.library.path={}", prefix().join("lib").display()).into(),
        format!("--class-path={JDBC_DRIVER}").into(),
        root().join(JAVA_EXAMPLE).into(),
        url.into(),
        format!("jdbc:postgresql://127.0.0.1:{port}/postgres?user=postgres").into(),
    ])
}
