//! Compiles the kit's socket port for lwIP, and checks which symbols the object refers to.

use anyhow::{Result, ensure};

use super::files::source_folder;
use crate::shell::{command, output, run};

/// A C compiler, and the symbol through which its C library's `errno` is read.
#[derive(Clone, Copy)]
pub(crate) struct Toolchain {
    compiler: &'static str,
    errno: &'static str,
}

pub(in crate::c) const GLIBC: Toolchain = Toolchain { compiler: "gcc", errno: "__errno_location" };
pub(crate) const NEWLIB: Toolchain = Toolchain { compiler: "arm-none-eabi-gcc", errno: "__errno" };

const LWIP_FUNCTIONS: [&str; 10] = [
    "lwip_close",
    "lwip_connect",
    "lwip_fcntl",
    "lwip_getsockopt",
    "lwip_inet_pton",
    "lwip_poll",
    "lwip_recv",
    "lwip_send",
    "lwip_setsockopt",
    "lwip_socket",
];

/// Checks that the port calls lwIP's functions, and reads the `errno` that those set.
pub(crate) fn compile_with_each_errno(toolchain: Toolchain) -> Result<()> {
    for (setting, errno) in [
        ("-DLWIP_PROVIDE_ERRNO", "errno"),
        ("-DLWIP_ERRNO_STDINCLUDE", toolchain.errno),
        ("-DLWIP_ERRNO_INCLUDE=<errno.h>", toolchain.errno),
        ("-ULWIP_PROVIDE_ERRNO", toolchain.errno),
    ] {
        for ipv6 in ["-DLWIP_IPV6=0", "-DLWIP_IPV6=1"] {
            let symbols = undefined_symbols(toolchain, [setting, ipv6])?;
            let errnos: Vec<_> = symbols.lines().filter(|name| name.contains("errno")).collect();
            ensure!(errnos == [errno], "with {setting}, it reads {errnos:?} instead of {errno}");
            for function in LWIP_FUNCTIONS {
                let is_called = symbols.lines().any(|name| name == function);
                ensure!(is_called, "with {setting} {ipv6}, it does not call {function}");
            }
        }
    }
    Ok(())
}

fn undefined_symbols(toolchain: Toolchain, settings: [&str; 2]) -> Result<String> {
    let build = tempfile::tempdir()?;
    let object = build.path().join("socket.o");

    let mut gcc = command(toolchain.compiler);
    gcc.args(["-Wall", "-Wextra", "-Werror", "-DTENURE_LOCK_LWIP"]).args(settings);
    // The test's options come first, because Debian's turn the POSIX names off. With `-isystem`, a
    // redefined error number would give no warning.
    gcc.args(["-Itests/lwip", "-I/usr/include/lwip", "-Iinclude", "-I../include"]);
    gcc.args(["-c", "src/tenure_lock_socket.c", "-o"]).arg(&object);
    run(gcc.current_dir(source_folder()))?;

    output(command("nm").args(["--undefined-only", "-j"]).arg(object))
}
