"""Prints the Python package's public names as Markdown, from its sources: python_api.py PACKAGE"""

import ast
import sys
from pathlib import Path

FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
WIDTH = 80


def signature(function, is_method):
    if any(ast.unparse(it) == "property" for it in function.decorator_list):
        return f"{function.name}: {ast.unparse(function.returns)}"
    arguments = function.args
    if is_method and arguments.args and arguments.args[0].arg in ("self", "cls"):
        arguments.args = arguments.args[1:]
    keyword = "async def" if isinstance(function, ast.AsyncFunctionDef) else "def"
    listed, result = ast.unparse(arguments), ast.unparse(function.returns)
    listed = listed.replace("=", " = ")
    if len(keyword + function.name + listed + result) > WIDTH:
        lines, depth = "", 0
        for character in listed:
            depth += (character in "[(") - (character in "])")
            lines += ",\n   " if character == "," and depth == 0 else character
        listed = f"\n    {lines},\n"
    return f"{keyword} {function.name}({listed}) -> {result}"


def entry(code, text):
    """Return a declaration and its docstring, in which `name: meaning` lines become a list."""
    lines = []
    for line in (text or "").splitlines():
        names, colon, meaning = line.partition(": ")
        is_item = colon and all(it.isidentifier() and it.islower() for it in names.split(", "))
        starts_list = not lines or not lines[-1] or lines[-1].startswith(("- ", " "))
        lines.append(f"- `{names}`: {meaning}" if is_item and starts_list else line)
    return f"```python\n{code}\n```\n\n" + "\n".join(lines) + "\n"


def members(node):
    for member, following in zip(node.body, [*node.body[1:], None]):
        if isinstance(member, FUNCTIONS) and not member.name.startswith("_"):
            yield member.name, entry(signature(member, True), ast.get_docstring(member))
        elif isinstance(member, ast.AnnAssign) and not member.target.id.startswith("_"):
            has_text = isinstance(following, ast.Expr) and isinstance(following.value, ast.Constant)
            yield member.target.id, entry(ast.unparse(member), has_text and following.value.value)


def main(package):
    definitions, public = {}, {}
    for file in package.glob("*.py"):
        for node in ast.parse(file.read_text(encoding="utf-8")).body:
            if isinstance(node, (ast.ClassDef, *FUNCTIONS)):
                definitions[file.stem, node.name] = node
            elif isinstance(node, ast.ImportFrom) and file.stem == "__init__":
                public.update((it.name, node.module) for it in node.names if it.name != "VERSION")

    def lineage(node, module):
        """Return the public bases of a class, and its members with those of its private bases."""
        bases, found = [], list(members(node))
        for base in map(ast.unparse, node.bases):
            if base not in public and (module, base) in definitions:
                more, inherited = lineage(definitions[module, base], module)
                bases, found = bases + more, found + inherited
            elif base != "BlockManager":
                bases.append(base)
        return bases, found

    first = [
        "_store",
        "_lock",
        "_arguments",
        "_lease",
        "_election",
        "_fence",
        "_ticket",
        "_reports",
    ]
    order = [*first, *sorted(set(public.values()) - set(first))]
    for name, module in sorted(public.items(), key=lambda it: order.index(it[1])):
        node = definitions[module, name]
        print(f"## `{name}`\n")
        if isinstance(node, FUNCTIONS):
            print(entry(signature(node, False), ast.get_docstring(node)))
            continue
        bases, found = lineage(node, module)
        parents = f"({', '.join(bases)})" if bases else ""
        print(entry(f"class {name}{parents}", ast.get_docstring(node)))
        for member, text in found:
            print(f"### `{name}.{member}`\n\n{text}")


def print_testing(package: Path) -> None:
    """Print the names in `__all__` of `tenure.testing`."""
    files = [package / "testing.py", *sorted(package.glob("_pauses/*.py"))]
    nodes = [node for file in files for node in ast.parse(file.read_text(encoding="utf-8")).body]
    exported = next(node.value for node in nodes if ast.unparse(node).startswith("__all__"))
    names = ast.literal_eval(exported)

    for node in nodes:
        if getattr(node, "name", None) not in names:
            continue

        print(f"## `testing.{node.name}`\n")
        if isinstance(node, FUNCTIONS):
            print(entry(signature(node, False), ast.get_docstring(node)))
        else:
            print(entry(f"class {node.name}", ast.get_docstring(node)))
            for member, text in members(node):
                print(f"### `testing.{node.name}.{member}`\n\n{text}")


main(Path(sys.argv[1]))
print_testing(Path(sys.argv[1]))
