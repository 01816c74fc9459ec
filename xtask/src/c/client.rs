//! Compiles and runs the test programs of the C client, the library that does its own I/O.
//!
//! The *core cases* are the part of the behaviour suite that `behaviour.c` implements.

use std::path::Path;

use anyhow::{Result, ensure};
use tenure_servers::{redis, zookeeper};

use super::{
    format::Format,
    library::CLIENT,
    parallel::{self, Test, passes, test},
    toolchain::{C, CPP, SANITISED, compiled, pkg_config, pkg_config_static, prefix},
};
use crate::{
    servers,
    shell::{command, output},
};

pub(super) const BEHAVIOUR: &str = "bindings-c/client/tests/behaviour.c";
pub(super) const HOSTILE: &str = "bindings-c/client/tests/hostile.c";
pub(super) const COMPLETIONS: &str = "bindings-c/client/tests/completions.c";
const ADMIN: &str = "bindings-c/client/tests/admin.c";
const WRAPPER: &str = "bindings-c/client/tests/wrapper.cpp";
const DAILY: &str = "bindings-c/client/examples/daily.c";
const PROCESS: &str = "bindings-c/client/tests/process.c";

/// Raises ZooKeeper's limit on session timeouts. The default is below the longest grace period of
/// the cases.
const LONG_SESSIONS: &str = "maxSessionTimeout=60000";

/// Returns the shared library's tests. The sanitisers see the C code, and the library's heap and
/// leaks.
pub(super) fn shared() -> Result<Vec<Test>> {
    let libraries = pkg_config(&["--libs", "tenure", "tenure-client"])?;
    let sanitised = [&C[..], &SANITISED].concat();
    let behaviour = compiled("gcc", &sanitised, BEHAVIOUR, &libraries)?;
    let hostile = compiled("gcc", &sanitised, HOSTILE, &libraries)?;
    // ASan's allocator can deadlock in the child of a process with threads.
    let process = compiled("gcc", &C, PROCESS, &libraries)?;
    let daily = compiled("gcc", &sanitised, DAILY, &libraries)?;
    let completions = compiled("gcc", &sanitised, COMPLETIONS, &libraries)?;
    let admin = compiled("gcc", &sanitised, ADMIN, &libraries)?;
    let cpp = [&CPP[..], &SANITISED, &["-std=c++20"]].concat();
    let wrapper = compiled("g++", &cpp, WRAPPER, &libraries)?;

    let mut tests = without_a_server(&behaviour, &hostile, &completions);
    for (name, program) in [("completions", completions.clone()), ("administration", admin.clone())]
    {
        tests.push(test(format!("{name} in memory"), move || {
            run_program(&program, &["memory://test"])
        }));
    }
    for (name, program) in
        [("completions", completions), ("administration", admin), ("the C++ header", wrapper)]
    {
        tests.push(test(format!("{name} on redis"), move || {
            let (_server, url) = servers::start("redis")?;
            run_program(&program, &[&url])
        }));
    }
    tests.push(test("the example of a scheduled job", move || runs_once_a_day(&daily)));
    tests.extend(["redis", "postgres", "etcd"].map(|server| on_server(&behaviour, server, "")));
    tests.push(test("signals, fork and exit", move || run_process_tests(&process)));
    tests.push(test("the client exports only its header", exports_only_its_header));
    Ok(tests)
}

/// Checks that one program can link both static libraries, in either order.
pub(super) fn linked_statically() -> Result<()> {
    for order in [["tenure", "tenure-client"], ["tenure-client", "tenure"]] {
        let program = compiled("gcc", &C, PROCESS, &pkg_config_static(&order)?)?;
        let needed = output(command("readelf").arg("--dynamic").arg(&program))?;
        ensure!(!needed.contains("[libtenure"), "not linked statically: {needed}");
        run_process_tests(&program)?;
    }
    Ok(())
}

/// Checks that the static library neither defines nor needs a symbol of an application's SQLite.
pub(super) fn hides_its_sqlite() -> Result<()> {
    let library = prefix().join("lib/libtenure_client.a");
    let symbols = output(command("readelf").args(["--syms", "--wide"]).arg(library))?;
    let global = symbols.lines().filter(|line| !line.contains(" LOCAL "));
    let names: Vec<_> = global.filter_map(|line| line.split_whitespace().last()).collect();
    ensure!(names.contains(&"tenure_client_connect"), "readelf lists no symbols");

    let public: Vec<_> = names.iter().filter(|name| name.starts_with("sqlite3")).collect();
    ensure!(public.is_empty(), "the static library has {public:?}");
    Ok(())
}

/// Runs the core cases on some stores that [`shared`] leaves out. This uses the static library,
/// from which a linker takes only the objects that something refers to.
pub(super) fn on_more_stores() -> Result<()> {
    let libraries = pkg_config_static(&["tenure-client"])?;
    let behaviour = compiled("gcc", &[&C[..], &SANITISED].concat(), BEHAVIOUR, &libraries)?;
    let stores = [
        ("redis", "?queue=fair"),
        ("postgres", "+advisory"),
        ("mariadb", ""),
        ("zookeeper", ""),
        ("azurite", ""),
        ("cosmos", ""),
    ];
    let tests = stores.map(|(server, variant)| on_server(&behaviour, server, variant));
    let sasl = test("the core cases on zookeeper with SASL", move || with_sasl(&behaviour));
    parallel::all(tests.into_iter().chain([sasl]))
}

/// Tests SASL, because ZooKeeper's client finds the mechanism in a list that the linker collects.
fn with_sasl(behaviour: &Path) -> Result<()> {
    let provider = "authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider";
    let users = "Server { org.apache.zookeeper.server.auth.DigestLoginModule required \
                 user_app=\"secret\"; };";
    let server = zookeeper::ZooKeeper::with(&[LONG_SESSIONS, provider])
        .file("jaas.conf", users)
        .option("-Djava.security.auth.login.config=jaas.conf")
        .start()?;
    let url = format!("zookeeper://app:secret@127.0.0.1:{}?auth=sasl", server.port());
    run_program(behaviour, &[&url])
}

/// Returns the tests that need only the file store.
pub(super) fn without_a_server(behaviour: &Path, hostile: &Path, completions: &Path) -> Vec<Test> {
    let [behaviour, hostile, completions] = [behaviour, hostile, completions].map(Path::to_owned);
    vec![
        // The argument is the number of random calls.
        test("hostile calls", move || in_a_folder(&hostile, &["8000"])),
        test("the core cases on a folder", move || in_a_folder(&behaviour, &[])),
        test("completions on a folder", move || in_a_folder(&completions, &[])),
    ]
}

/// Checks that the library exports only the header's functions. Any other symbol could collide with
/// one of the host program's.
fn exports_only_its_header() -> Result<()> {
    let library = prefix().join("lib/libtenure_client.so");
    let header = CLIENT.header();
    let dynamic = output(command("readelf").arg("--dynamic").arg(&library))?;
    ensure!(
        dynamic.contains(&Format::Elf.versioned_name(&CLIENT)?) && dynamic.contains("NODELETE"),
        "{dynamic}"
    );

    let header = std::fs::read_to_string(header)?;
    let symbols = output(command("nm").args(["-D", "--defined-only", "-j"]).arg(&library))?;
    // The linker marks the ends of some sections.
    let is_marker = |symbol: &str| symbol.starts_with("__start_") || symbol.starts_with("__stop_");
    let is_declared = |symbol: &str| header.contains(&format!("{symbol}("));
    let others: Vec<_> =
        symbols.lines().filter(|symbol| !is_marker(symbol) && !is_declared(symbol)).collect();
    ensure!(others.is_empty(), "besides the header's functions, the library exports {others:?}");
    Ok(())
}

/// Returns the test of the core cases on a server. `variant` is a suffix for the URL's scheme, such
/// as `+advisory`, or a query.
fn on_server(behaviour: &Path, server: &'static str, variant: &'static str) -> Test {
    let behaviour = behaviour.to_owned();
    test(format!("the core cases on {server}{variant}"), move || {
        let (_server, url) = if server == "zookeeper" {
            let started = zookeeper::start(&[LONG_SESSIONS])?;
            let url = tenure_servers::url(server, &[started.port()]);
            (started, url)
        } else {
            servers::start(server)?
        };
        let url = if variant.starts_with('+') {
            url.replacen(':', &format!("{variant}:"), 1)
        } else {
            url + variant
        };
        run_program(&behaviour, &[&url])
    })
}

fn runs_once_a_day(daily: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let start = || output(command(daily).arg(folder.path()).arg("backup"));
    let first = start()?;
    let second = start()?;
    // The second start prints nothing, or another period if midnight has passed in between.
    ensure!(first.starts_with("backup for") && first != second, "{first:?}, then {second:?}");
    Ok(())
}

/// Runs the program that checks that the library leaves its host's signals, forks and exit alone.
fn run_process_tests(process: &Path) -> Result<()> {
    let server = redis::start(&["--requirepass", "secret"])?;
    let url = |password| format!("redis://:{password}@127.0.0.1:{}", server.port());
    run_program(process, &[&url("secret"), &url("hunter2")])
}

fn in_a_folder(program: &Path, args: &[&str]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    run_program(program, &[&[&*folder.path().to_string_lossy()], args].concat())
}

fn run_program(program: &Path, args: &[&str]) -> Result<()> {
    passes(command("timeout").args(["--signal=KILL", "300"]).arg(program).args(args))
}
