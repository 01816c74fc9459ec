"""Every name and signature of a release is still there. As a program, it prints the listing."""

import inspect
import sys
from pathlib import Path

import tenure
import tenure.testing

RELEASED = Path(__file__).parents[2] / "tests/released"
PROTOCOLS = {"__init__", "__call__", "__enter__", "__exit__", "__aenter__", "__aexit__"}

# Each public module, by the prefix of its names in the listing.
MODULES = {"": tenure, "testing.": tenure.testing}
EXPORTED = {name for module in MODULES.values() for name in module.__all__}


def parameters(name, function):
    """A compatible change only adds lines, so the required parameters also share one."""
    yield f"{name}: {'coroutine ' if inspect.iscoroutinefunction(function) else ''}function"
    required = []
    for place, one in enumerate(inspect.signature(function).parameters.values()):
        if one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD):
            yield f"{name}: takes any {one.kind.description}"
            continue
        if one.kind != one.KEYWORD_ONLY:
            yield f"{name}: argument {place} is {one.name}"
        if one.kind != one.POSITIONAL_ONLY:
            yield f"{name}: keyword {one.name}"
        if one.default is one.empty:
            required.append(one.name)
        elif isinstance(one.default, (type(None), int, float, str)):
            yield f"{name}: {one.name} defaults to {one.default!r}"
    yield f"{name}: requires ({', '.join(required)})"


def annotations(kind):
    if sys.version_info < (3, 10):
        return vars(kind).get("__annotations__", {})
    return inspect.get_annotations(kind)


def members(name, kind):
    for base in kind.__mro__:
        if base.__name__ in EXPORTED or issubclass(base, BaseException):
            yield f"{name}: is a {base.__name__}"
        if base.__module__.startswith("tenure"):
            for member in [*vars(base), *annotations(base)]:
                if member in PROTOCOLS or not member.startswith("_"):
                    yield from describe(f"{name}.{member}", getattr(kind, member, None))


def describe(name, value):
    yield name
    if inspect.isclass(value):
        yield from members(name, value)
    elif inspect.isfunction(value):
        yield from parameters(name, value)


def listing():
    lines = set()
    for prefix, module in MODULES.items():
        for name in module.__all__:
            lines.update(describe(prefix + name, getattr(module, name)))
    return lines


def test_every_released_name_and_signature_remains():
    files = RELEASED.glob("*/python.txt")
    released = {line for file in files for line in file.read_text().splitlines()}
    assert released
    assert sorted(released - listing()) == []


if __name__ == "__main__":
    print(*sorted(listing()), sep="\n")
