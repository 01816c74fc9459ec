"""Compiles a copy of the whole core, with `harness.rs` added."""

import ctypes
import os
import shutil
import subprocess
from pathlib import Path

HERE = Path(__file__).resolve().parent
CORE = HERE.parents[3] / "core"

# Another version may emit instructions that the translation does not know.
RUST_VERSION = (HERE / "rust-version").read_text().strip()
RUSTC = os.environ.get("RUSTC", "rustc")

FLAGS = [
    "--edition=2024",
    "--crate-name=harness",
    "--crate-type=cdylib",
    "--cap-lints=allow",
    "-Copt-level=3",
    "-Cpanic=abort",
    # An overflow is then a panic, which the proof rules out. So it holds without this flag too.
    "-Coverflow-checks=on",
    # Each exported function must be free of calls, memory accesses and vectors.
    "-Ccodegen-units=1",
    "-Cllvm-args=-inline-threshold=10000",
    "-Cno-vectorize-slp",
    # This halves the time for each planted flaw.
    "-Cincremental=incremental",
]


class BuildError(Exception):
    """The core could not be compiled as the proof requires."""


class CoreCopy:
    """The core's source in a temporary folder."""

    def __init__(self, folder: Path) -> None:
        _check_version()
        self._folder = folder
        shutil.copytree(CORE / "src", folder / "src")
        shutil.copy(CORE / "README.md", folder)
        shutil.copy(HERE / "harness.rs", folder / "src")
        with (folder / "src/config.rs").open("a") as config:
            config.write('#[path = "harness.rs"] mod harness;\n')

    def compile(self) -> tuple[str, ctypes.CDLL]:
        """Returns the LLVM IR, and the library that was generated from it."""
        ir = self._run_rustc("--emit=link=harness.so")
        return ir, ctypes.CDLL(str(self._folder / "harness.so"))

    def compile_with_edit(self, file: str, find: str, replace: str) -> str:
        """Returns the LLVM IR of the core with one edit, and restores the copy."""
        path = self._folder / "src" / file
        source = path.read_text(encoding="utf-8")
        if source.count(find) != 1:
            raise BuildError(f"`{find}` must occur once in core/src/{file}: update flaws.py")
        path.write_text(source.replace(find, replace), encoding="utf-8")
        try:
            return self._run_rustc()
        finally:
            path.write_text(source, encoding="utf-8")

    def _run_rustc(self, *flags: str) -> str:
        command = [RUSTC, *FLAGS, *flags, "--emit=llvm-ir=harness.ll", "src/lib.rs"]
        if subprocess.run(command, cwd=self._folder, check=False).returncode != 0:
            raise BuildError("the core does not compile with harness.rs")
        return (self._folder / "harness.ll").read_text(encoding="utf-8")


def _check_version() -> None:
    version = subprocess.check_output([RUSTC, "--version"], text=True).split()[1]
    if version != RUST_VERSION:
        raise BuildError(f"this needs Rust {RUST_VERSION}, not {version}: run `cargo xtask proof`")
