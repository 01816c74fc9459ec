//! The system packages that the tests need, by their Debian names.

use std::{path::Path, process::Command};

use anyhow::{Result, bail};

use self::Probe::{File, Library, Runs};
use crate::shell::{self, command, output, succeeds};

/// A package's name, and how to tell that it is installed.
pub(crate) type Package = (&'static str, Probe);

/// A test for whether a package is installed: a command succeeds, a file exists, or pkg-config
/// finds a library.
#[derive(Clone, Copy)]
pub(crate) enum Probe {
    Runs(&'static str, &'static [&'static str]),
    File(&'static str),
    Library(&'static str),
}

const VERSION: &[&str] = &["--version"];

pub(super) const REDIS: &[Package] = &[("redis-server", Runs("redis-server", VERSION))];
pub(super) const POSTGRES: &[Package] = &[
    ("postgresql", File("/usr/lib/postgresql")),
    ("pgbouncer", File("/usr/sbin/pgbouncer")),
    ("pgpool2", File("/usr/sbin/pgpool")),
];
pub(super) const PROCESS_TOOLS: &[Package] =
    &[("procps", File("/bin/ps")), ("tini", Runs("tini", VERSION))];
pub(super) const HAPROXY: &[Package] = &[("haproxy", File("/usr/sbin/haproxy"))];
pub(super) const IPROUTE: &[Package] = &[("iproute2", Runs("ip", &["-V"]))];
pub(super) const MARIADB: &[Package] = &[("mariadb-server", Runs("mariadbd", VERSION))];
pub(super) const GALERA: &[Package] =
    &[("galera-4", File("/usr/lib/galera/libgalera_smm.so")), ("rsync", Runs("rsync", VERSION))];
pub(super) const ETCD: &[Package] =
    &[("etcd-server", Runs("etcd", VERSION)), ("etcd-client", Runs("etcdctl", &["version"]))];
pub(super) const CURL: &[Package] = &[("curl", Runs("curl", VERSION))];
pub(crate) const JDBC_DRIVER: &str = "/usr/share/java/postgresql.jar";
pub(super) const POSTGRES_CLIENTS: &[Package] =
    &[("libpq-dev", Library("libpq")), ("libpostgresql-jdbc-java", File(JDBC_DRIVER))];
pub(super) const ZOOKEEPER: &[Package] = &[("zookeeper", File("/usr/share/java/zookeeper.jar"))];
pub(super) const CURATOR: &[Package] = &[
    ("default-jdk-headless", Runs("javac", &["-version"])),
    ("libcurator-recipes-java", File("/usr/share/java/curator-recipes.jar")),
];
pub(super) const OPENSSL: &[Package] =
    &[("pkg-config", Runs("pkg-config", VERSION)), ("libssl-dev", Library("openssl"))];
pub(super) const OPENSSL_COMMAND: &[Package] = &[("openssl", Runs("openssl", &["version"]))];
pub(super) const PYTHON: &[Package] =
    &[("python3-venv", Runs("python3", &["-c", "import ensurepip, venv"]))];
pub(super) const BINARYEN: &[Package] = &[("binaryen", Runs("wasm-opt", VERSION))];
pub(super) const RELEASE_CHECKS: &[Package] = &[
    ("qemu-user", Runs("qemu-aarch64", VERSION)),
    ("busybox-static", File("/usr/share/doc/busybox-static")),
    ("gcc", Runs("gcc", VERSION)),
    ("pkg-config", Runs("pkg-config", VERSION)),
];
pub(super) const BROWSER: &[Package] =
    &[("chromium", Runs("chromium", VERSION)), ("binaryen", Runs("wasm-opt", VERSION))];
pub(super) const FIREFOX: &[Package] = &[("firefox-esr", Runs("firefox-esr", VERSION))];
pub(super) const QEMU: &[Package] = &[("qemu-system-arm", Runs("qemu-system-arm", VERSION))];
pub(super) const CMAKE: &[Package] =
    &[("cmake", Runs("cmake", VERSION)), ("make", Runs("make", VERSION))];
pub(super) const C_FIRMWARE: &[Package] = &[
    ("ninja-build", Runs("ninja", VERSION)),
    ("gcc-arm-none-eabi", Runs("arm-none-eabi-gcc", VERSION)),
    (
        "libnewlib-arm-none-eabi",
        Runs("arm-none-eabi-gcc", &["--specs=nano.specs", "-E", "-xc", "-"]),
    ),
];
pub(super) const C_KIT_CHECKS: &[Package] = &[
    ("g++", Runs("g++", VERSION)),
    ("gcc-riscv64-unknown-elf", Runs("riscv64-unknown-elf-gcc", VERSION)),
    ("picolibc-riscv64-unknown-elf", File("/usr/lib/picolibc/riscv64-unknown-elf")),
    ("procps", File("/bin/kill")),
];
pub(super) const LWIP: &[Package] = &[("liblwip-dev", File("/usr/include/lwip"))];
pub(super) const WINE: &[Package] = &[
    ("wine", File("/usr/bin/wine")),
    ("wine64", File("/usr/lib/wine/wine64")),
    ("gcc-mingw-w64-x86-64-win32", Runs("x86_64-w64-mingw32-gcc-win32", VERSION)),
];
pub(super) const CGO: &[Package] =
    &[("gcc", Runs("gcc", VERSION)), ("pkg-config", Runs("pkg-config", VERSION))];
pub(super) const GO_DRIVERS: &[Package] = &[
    ("golang-github-lib-pq-dev", File("/usr/share/gocode/src/github.com/lib/pq")),
    ("golang-github-jackc-pgx-v4-dev", File("/usr/share/gocode/src/github.com/jackc/pgx/v4")),
    (
        "golang-github-go-sql-driver-mysql-dev",
        File("/usr/share/gocode/src/github.com/go-sql-driver"),
    ),
    (
        "golang-github-mattn-go-sqlite3-dev",
        File("/usr/share/gocode/src/github.com/mattn/go-sqlite3"),
    ),
];
pub(super) const DOTNET_DRIVERS: &[Package] = &[
    ("libmono-sqlite4.0-cil", File("/usr/lib/mono/4.5/Mono.Data.Sqlite.dll")),
    ("libmariadb3", File("/usr/share/doc/libmariadb3")),
];
pub(super) const C_TOOLS: &[Package] = &[
    ("g++", Runs("g++", VERSION)),
    ("clang", Runs("clang", VERSION)),
    ("pkg-config", Runs("pkg-config", VERSION)),
    ("valgrind", Runs("valgrind", VERSION)),
    ("libpq-dev", Library("libpq")),
    ("libhiredis-dev", Library("hiredis")),
    ("libmariadb-dev", Library("libmariadb")),
];

/// Returns the names of those `packages` that are not installed.
pub(super) fn missing(packages: &[Package]) -> impl Iterator<Item = &'static str> {
    let installed = |probe: &Probe| match *probe {
        Runs(program, args) => succeeds(command(program).args(args)),
        File(path) => Path::new(path).exists(),
        Library(name) => succeeds(command("pkg-config").args(["--exists", name])),
    };
    packages.iter().filter(move |(_, probe)| !installed(probe)).map(|(name, _)| *name)
}

pub(super) fn install(mut packages: Vec<&str>) -> Result<()> {
    packages.sort_unstable();
    packages.dedup();
    if packages.is_empty() {
        return Ok(());
    }
    if !succeeds(command("apt-get").arg("--version")) {
        bail!("install these first (Debian's names): {}", packages.join(" "));
    }
    shell::run(privileged("apt-get")?.arg("update"))?;
    let mut apt = privileged("env")?;
    // At run level 1, sysvinit does not start a new package's service, although systemd may. The
    // tests start their own servers on separate ports, and never use the system's.
    apt.args(["DEBIAN_FRONTEND=noninteractive", "RUNLEVEL=1", "apt-get", "install", "--yes"]);
    shell::run(apt.arg("--no-install-recommends").args(packages))
}

fn privileged(program: &str) -> Result<Command> {
    if output(command("id").arg("-u"))?.trim() == "0" {
        return Ok(command(program));
    }
    let mut sudo = command("sudo");
    sudo.arg(program);
    Ok(sudo)
}
