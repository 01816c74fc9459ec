"""Loads release files as their users do, and takes a lock with each.

    python load_and_lock.py FOLDER KIND...

The kinds are command, wheel, c, npm and nuget. Each needs its file for this machine in FOLDER. All
but npm, which has no file store, lock the same folder, so their tokens must rise.
"""

import os
import platform
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ARCH = {"amd64": "x86_64", "arm64": "aarch64"}.get(platform.machine().lower(), platform.machine())
SYSTEM = {"darwin": "apple", "win32": "pc"}.get(sys.platform, "unknown-linux")
STORE = "./locks"
TIMEOUT_SECONDS = 600

PYTHON_PROGRAM = """
import sys, tenure
with tenure.connect(sys.argv[1]).lock("release") as lease:
    print(lease.token)
"""

# ctypes needs no C compiler. A handle is a struct of one 64-bit number, and is passed like one.
C_PROGRAM = """
import sys
from ctypes import CDLL, byref, c_char_p, c_int64, c_size_t, c_uint64
address, sans_io, client = sys.argv[1], CDLL(sys.argv[2]), CDLL(sys.argv[3])
client.tenure_client_error_message.restype = c_char_p
def check(status):
    if status != 0:
        sys.exit(client.tenure_client_error_message().decode())
store, lease, token = c_uint64(), c_uint64(), c_uint64()
check(client.tenure_client_connect(address.encode(), byref(store)))
check(client.tenure_client_acquire(store, b"release", c_size_t(7), None, c_int64(0), byref(lease)))
check(client.tenure_client_token(lease, byref(token)))
check(client.tenure_client_release(lease))
print(token.value)
"""

JAVASCRIPT_PROGRAM = """
import { LockManager, memory } from "tenure";
await new LockManager(memory()).request("release", (lease) => console.log(`${lease.token}`));
"""

CSHARP_PROGRAM = """
await using var store = await Tenure.LockStore.ConnectAsync(args[0]);
await using var lease = await store.Lock("release").AcquireAsync(TimeSpan.FromMinutes(1));
Console.WriteLine(lease.Token);
"""


def with_command(dist: Path) -> str:
    tenure = unpack(dist, "tenure") / "bin/tenure"
    return run(tenure, "run", "--store", STORE, "release", "--", "printenv", "TENURE_TOKEN")


def with_wheel(dist: Path) -> str:
    run(sys.executable, "-m", "venv", "venv")
    python = Path("venv/Scripts/python" if os.name == "nt" else "venv/bin/python").absolute()
    only_wheels = ["--no-index", "--only-binary=:all:", "--find-links", dist]
    run(python, "-m", "pip", "install", "--disable-pip-version-check", *only_wheels, "tenure")
    return run(python, "-I", "-c", PYTHON_PROGRAM, STORE)


def with_c(dist: Path) -> str:
    prefix = unpack(dist, "tenure-c")
    libraries = {
        "darwin": ["lib/libtenure.dylib", "lib/libtenure_client.dylib"],
        "linux": ["lib/libtenure.so", "lib/libtenure_client.so"],
        "win32": ["bin/tenure_c.dll", "bin/tenure_client.dll"],
    }[sys.platform]
    return run(sys.executable, "-c", C_PROGRAM, STORE, *(prefix / name for name in libraries))


def with_npm(dist: Path) -> str:
    Path("package.json").write_text("{}")
    run("npm", "install", "--offline", "--no-audit", "--no-fund", find(dist, "tenure-*.tgz"))
    return run("node", "--input-type=module", "--eval", JAVASCRIPT_PROGRAM)


def with_nuget(dist: Path) -> str:
    # The package must come from the folder, and not from a cache or a feed.
    os.environ["NUGET_PACKAGES"] = str(Path("nuget-cache").absolute())
    Path("nuget.config").write_text(
        "<configuration><packageSources><clear /></packageSources></configuration>"
    )
    run("dotnet", "new", "console", "--no-restore", "--no-update-check", "--output", "app")
    Path("app/Program.cs").write_text(CSHARP_PROGRAM)
    run("dotnet", "add", "app", "package", "Tenure", "--source", dist)
    run("dotnet", "build", "app", "--no-restore", "--disable-build-servers", "--output", "built")
    return run("dotnet", "built/app.dll", STORE)


KINDS = {
    "command": with_command,
    "wheel": with_wheel,
    "c": with_c,
    "npm": with_npm,
    "nuget": with_nuget,
}


def find(dist: Path, pattern: str) -> Path:
    found = list(dist.glob(pattern))
    if len(found) != 1:
        sys.exit(f"expected one {pattern} in {dist}, but found {len(found)}")
    return found[0]


def unpack(dist: Path, product: str) -> Path:
    """Unpacks the product's archive for this machine, and returns its folder."""
    path = find(dist, f"{product}-[0-9]*-{ARCH}-{SYSTEM}-*.tar.gz")
    shutil.unpack_archive(path)
    return Path(path.name.removesuffix(".tar.gz")).absolute()


def run(*command: "str | Path") -> str:
    """Returns the command's output, or exits if it fails."""
    result = subprocess.run(
        command, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT_SECONDS, check=False
    )
    if result.returncode != 0:
        sys.exit(f"{result.stdout}{command[0]} exited with {result.returncode}")
    return result.stdout


def take_locks(dist: Path, kinds: list[str]) -> None:
    highest = 0
    for kind in kinds:
        token = int(KINDS[kind](dist))
        print(f"{kind}: took a lock with token {token}", flush=True)
        if kind == "npm":
            continue

        if token <= highest:
            sys.exit(f"{kind}: the token is not above {highest}")
        highest = token


def main() -> None:
    kinds = sys.argv[2:]
    if not kinds or any(kind not in KINDS for kind in kinds):
        sys.exit(__doc__)
    dist = Path(sys.argv[1]).resolve()

    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        try:
            take_locks(dist, kinds)
        finally:
            # Windows cannot remove the current folder.
            os.chdir(Path(folder).parent)


if __name__ == "__main__":
    main()
