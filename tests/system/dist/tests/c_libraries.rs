//! The C examples, built against the unpacked libraries.

use std::process::Command;

use tenure_servers::{output, redis, url};

use crate::release::{self, Unpacked};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Linking {
    Shared,
    Static,
}

/// Compiles an example with the options that pkg-config gives, and returns the command to run it.
fn compiled(unpacked: &Unpacked, source: &str, module: &str, linking: Linking) -> Command {
    let mut pkg_config = Command::new("pkg-config");
    pkg_config
        .env("PKG_CONFIG_LIBDIR", unpacked.path("lib/pkgconfig"))
        .env_remove("PKG_CONFIG_PATH");
    if linking == Linking::Static {
        pkg_config.arg("--static");
    }
    let mut options = output(pkg_config.args(["--cflags", "--libs", module])).unwrap();

    let mut program = Command::new(unpacked.path(module));
    match linking {
        Linking::Shared => {
            program.env("LD_LIBRARY_PATH", unpacked.path("lib"));
        }
        Linking::Static => {
            let name = module.replace('-', "_");
            options = options.replace(&format!("-l{name}"), &format!("-l:lib{name}.a"));
        }
    }

    let mut gcc = Command::new("gcc");
    gcc.arg(release::source(source)).arg("-o").arg(unpacked.path(module));
    output(gcc.args(options.split_whitespace())).unwrap();
    program
}

#[test]
#[ignore = "needs the release files"]
fn both_libraries_take_a_lock_shared_and_static() {
    let unpacked = Unpacked::c_libraries();
    let server = redis::start(&[]).unwrap();
    for linking in [Linking::Shared, Linking::Static] {
        let source = "bindings-c/client/examples/hold.c";
        let mut client = compiled(&unpacked, source, "tenure-client", linking);
        let stdout =
            output(client.args([&url("redis", &[server.port()]), "nightly", "0"])).unwrap();
        assert!(
            stdout.starts_with("acquired with token") && stdout.ends_with("released"),
            "{stdout}"
        );

        let mut sans_io = compiled(&unpacked, "bindings-c/examples/redis.c", "tenure", linking);
        let stdout = output(sans_io.args([&server.port().to_string(), "nightly", "1"])).unwrap();
        assert!(stdout.contains("token"), "{stdout}");
    }
}

#[test]
#[ignore = "needs the release files"]
fn cmake_finds_both_libraries_shared_and_static() {
    let unpacked = Unpacked::c_libraries();
    let server = redis::start(&[]).unwrap();
    let build = unpacked.path("build");
    let mut cmake = Command::new("cmake");
    cmake.arg("-S").arg(release::source("bindings-c/tests/find-package")).arg("-B").arg(&build);
    cmake.arg(format!("-DCMAKE_PREFIX_PATH={}", unpacked.path("").display()));
    output(cmake.arg(format!("-DVERSION={}", release::VERSION))).unwrap();
    output(Command::new("cmake").arg("--build").arg(&build)).unwrap();

    let port = server.port().to_string();
    let url = url("redis", &[server.port()]);
    for name in ["tenure", "tenure_static", "tenure_client", "tenure_client_static"] {
        let store = if name.contains("client") { &url } else { &port };
        let stdout = output(Command::new(build.join(name)).args([store, name, "0"])).unwrap();
        assert!(stdout.starts_with("acquired with token"), "{name}: {stdout}");
    }
}

#[test]
#[ignore = "needs the release files"]
fn the_shared_libraries_need_no_more_than_glibc_2_28() {
    let unpacked = Unpacked::c_libraries();
    for name in ["libtenure.so", "libtenure_client.so"] {
        let mut readelf = Command::new("readelf");
        readelf.args(["--wide", "--dyn-syms", "--dynamic"]).arg(unpacked.path("lib").join(name));
        let listing = output(&mut readelf).unwrap();

        // A symbol without a version would be one that the old glibc lacked at link time.
        let needed = listing.lines().filter(|line| line.contains("GLOBAL DEFAULT  UND"));
        let (unwinder, needed): (Vec<_>, Vec<_>) = needed.partition(|it| it.contains(" _Unwind_"));
        // An unwinder of its own would crash when a thread exits inside the library.
        assert!(!unwinder.is_empty() && listing.contains("[libgcc_s.so.1]"), "{name}: {listing}");

        let minor = |line: &str| {
            let (_, version) = line.split_once("@GLIBC_2.").expect(line);
            version.split(['.', ' ']).next().unwrap().parse::<u32>().unwrap()
        };
        let newest = needed.into_iter().map(minor).max().unwrap();
        assert!(newest <= 28, "{name} needs glibc 2.{newest}");
        assert!(listing.contains(&format!("soname: [{name}.")), "{name} has no soname");
        assert!(name == "libtenure.so" || listing.contains("NODELETE"), "{name} can be unloaded");
    }
}
