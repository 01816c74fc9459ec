"""Proves `arithmetic/claims.py` for the compiled core. Run it with `cargo xtask proof`."""

import ctypes
import sys
import tempfile
import unittest
from pathlib import Path

import z3

from arithmetic import samples, test_translation
from arithmetic.claims import CLAIMS, Claim, Statement, always_returns
from arithmetic.compiler import BuildError, CoreCopy
from arithmetic.flaws import FLAWS, Flaw
from arithmetic.instructions import Unsupported
from arithmetic.translation import translate
from solver import Undecided, find_model


class ProofFailed(Exception):
    """A claim is false, or a check of the proof itself has failed."""


def main() -> None:
    tests = unittest.defaultTestLoader.loadTestsFromModule(test_translation)
    if not unittest.TextTestRunner(verbosity=0).run(tests).wasSuccessful():
        raise ProofFailed("the tests of the translation")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        core = CoreCopy(Path(folder))
        ir, library = core.compile()
        for claim in CLAIMS:
            prove(claim, ir)
        compare_with_machine_code(ir, library)
        for flaw in FLAWS:
            detect(flaw, core)
    print(f"arithmetic: {len(CLAIMS)} claims proved, {len(FLAWS)} planted flaws detected")


def prove(claim: Claim, ir: str) -> None:
    for name, statement in obligations(claim, ir).items():
        if inputs := find_counterexample(name, statement):
            raise ProofFailed(f"{name} is refuted by {inputs}")
        if find_model(f"the premise of {name}", *statement.given) is None:
            raise ProofFailed(f"no input satisfies the premise of {name}")
    print(f"proved: {claim.__name__}", flush=True)


def compare_with_machine_code(ir: str, library: ctypes.CDLL) -> None:
    names = sorted({name for used in CLAIMS.values() for name in used})
    for name in names:
        if difference := samples.find_difference(name, translate(ir, name), library):
            raise ProofFailed(f"`{name}` is translated wrongly: {difference}")
    print(f"compared with the machine code: {len(names)} functions, {samples.SAMPLES} inputs each")


def detect(flaw: Flaw, core: CoreCopy) -> None:
    ir = core.compile_with_edit(flaw.file, flaw.find, flaw.replace)
    for name, statement in obligations(flaw.refutes, ir).items():
        if inputs := find_counterexample(name, statement):
            print(f"planted flaw detected: {flaw.name}\n    {name}: {inputs}", flush=True)
            return
    raise ProofFailed(f"{flaw.refutes.__name__} still holds if {flaw.name}")


def obligations(claim: Claim, ir: str) -> dict[str, Statement]:
    """Returns what must be proved, by name: that the claim's functions return, then the claim."""
    functions = {name: translate(ir, name) for name in CLAIMS[claim]}
    returns = {f"always_returns({name})": always_returns(functions[name]) for name in functions}
    return returns | {claim.__name__: claim(**functions)}


def find_counterexample(name: str, statement: Statement) -> str | None:
    model = find_model(name, *statement.given, z3.Not(statement.then))
    if model is None:
        return None
    inputs = sorted(f"{item} = {model[item]}" for item in model if item.arity() == 0)
    return ", ".join(inputs) or "any input"


if __name__ == "__main__":
    try:
        main()
    except (BuildError, ProofFailed, Undecided, Unsupported) as error:
        sys.exit(f"FAILED: {error}")
