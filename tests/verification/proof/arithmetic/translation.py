"""Translates loop-free functions of integers from LLVM IR into z3 terms.

A line must match one of the patterns here in full. Any other line raises `Unsupported`.
"""

import graphlib
import re
from dataclasses import dataclass

import z3

from . import instructions
from .instructions import FALSE, Unsupported, Value

# Parts of the patterns. Each has one group.
TYPE = r"i(\d+)"
OPERAND = r"([^\s,()]+)"
FLAGS = r"((?:[a-z]+ )*)"
ATTRIBUTES = r"((?:noundef )?(?:range\(i\d+ -?\d+, -?\d+\) )?)"

# A type and two operands. Those of a call can have attributes.
OPERANDS = rf"{TYPE} {OPERAND}, {OPERAND}"
ARGUMENTS = rf"{TYPE}\(i\d+ {ATTRIBUTES}{OPERAND}, i\d+ {ATTRIBUTES}{OPERAND}\)"


@dataclass(frozen=True)
class Function:
    """A compiled function. Its terms are valid for arguments that fit the parameters' types."""

    parameters: list[Value]
    result: z3.ArithRef
    # It panics, has undefined behaviour or returns poison. `result` then means nothing.
    fails: z3.BoolRef

    def __call__(self, *arguments: z3.ArithRef) -> z3.ArithRef:
        return self._substitute(self.result, arguments)

    def fails_for(self, *arguments: z3.ArithRef) -> z3.BoolRef:
        return self._substitute(self.fails, arguments)

    def _substitute(self, term: z3.ExprRef, arguments: tuple[z3.ArithRef, ...]) -> z3.ExprRef:
        variables = [parameter.number for parameter in self.parameters]
        return z3.substitute(term, *zip(variables, arguments, strict=True))


def translate(ir: str, name: str) -> Function:
    """Translates the function `name` of the module `ir`."""
    # LLVM merges functions that have the same code.
    if alias := re.search(rf"^@{name} = .*\balias .* @(\w+)$", ir, re.MULTILINE):
        return translate(ir, alias[1])
    pattern = rf"^define {ATTRIBUTES}i\d+ @{name}\((.*)\).*\n((?:.*\n)*?)}}"
    definition = re.search(pattern, ir, re.MULTILINE)
    if definition is None:
        raise Unsupported(f"cannot translate `{name}`: it is missing, or has an unknown signature")
    try:
        return _Translator().function(*definition.groups())
    except Unsupported as error:
        raise Unsupported(f"cannot translate `{name}`: {error}") from None


class _Translator:
    def __init__(self) -> None:
        self.values: dict[str, Value] = {}
        self.pairs: dict[str, tuple[Value, Value]] = {}
        # `jumps[target][source]` is the condition that execution goes from `source` to `target`.
        self.jumps: dict[str, dict[str, z3.BoolRef]] = {}
        self.returns: list[tuple[z3.BoolRef, Value]] = []
        self.failures: list[z3.BoolRef] = []
        # The current block, and the condition that execution reaches it.
        self.label = "the caller"
        self.reached = z3.BoolVal(True)

    def function(self, attributes: str, signature: str, body: str) -> Function:
        parameters = [self.parameter(text) for text in signature.split(", ")]
        blocks = _blocks(body)
        entry = next(iter(blocks))
        self.jump(entry, z3.BoolVal(True))
        for label in _execution_order(blocks):
            self.block(label, blocks[label])
        if not self.returns:
            raise Unsupported("it never returns")
        result = _with_range(attributes, _merge(self.returns))
        return Function(parameters, result.number, z3.Or(result.poison, *self.failures))

    def parameter(self, text: str) -> Value:
        m = re.fullmatch(rf"{TYPE} (?:noundef )?%(\S+)", text)
        if m is None:
            raise Unsupported(f"unknown kind of parameter `{text}`")
        value = self.values[f"%{m[2]}"] = Value(int(m[1]), z3.Int(m[2]))
        return value

    def block(self, label: str, lines: list[str]) -> None:
        if label not in self.jumps:
            raise Unsupported(f"no branch leads to the block `{label}`")
        self.label = label
        self.reached = z3.Or(*self.jumps[label].values())
        # A panic ends this way. Entering such a block is a failure, whatever else it contains.
        if lines[-1] == "unreachable":
            self.failures.append(self.reached)
            return
        for line in lines:
            try:
                self.statement(line)
            except Unsupported as error:
                raise Unsupported(f"{error} in `{line}`") from None

    def statement(self, line: str) -> None:
        overflow = r"call { i\d+, i1 } @llvm\.u(add|sub|mul)\.with\.overflow"
        if m := re.fullmatch(rf"ret {TYPE} {OPERAND}", line):
            self.returns.append((self.reached, self.operand(m[1], m[2])))
        elif m := re.fullmatch(r"br label %(\S+)", line):
            self.jump(m[1], z3.BoolVal(True))
        elif m := re.fullmatch(rf"br i1 {OPERAND}, label %(\S+), label %(\S+)", line):
            condition = self.operand("1", m[1])
            self.fail_if(condition.poison)
            self.jump(m[2], condition.number == 1)
            self.jump(m[3], condition.number != 1)
        elif m := re.fullmatch(rf"(\S+) = {overflow}\.{ARGUMENTS}", line):
            self.pairs[m[1]] = instructions.with_overflow(m[2], *self.arguments(m))
        elif m := re.fullmatch(r"(\S+) = (.*)", line):
            self.values[m[1]] = self.expression(m[2])
        else:
            raise Unsupported("unknown instruction")

    def expression(self, text: str) -> Value:
        if m := re.fullmatch(rf"(add|sub|mul) {FLAGS}{OPERANDS}", text):
            return instructions.arithmetic(m[1], m[2].split(), *self.operands(m))
        if m := re.fullmatch(rf"(udiv|urem) {OPERANDS}", text):
            dividend, divisor = self.operands(m)
            self.fail_if(z3.Or(divisor.poison, divisor.number == 0))
            return instructions.division(m[1], dividend, divisor)
        if m := re.fullmatch(rf"(and|or|xor) i(1) {OPERAND}, {OPERAND}", text):
            return instructions.logic(m[1], *self.operands(m))
        if m := re.fullmatch(rf"xor {TYPE} {OPERAND}, -1", text):
            return instructions.complement(self.operand(m[1], m[2]))
        if m := re.fullmatch(rf"icmp {FLAGS}(eq|ne|[us][lg][te]) {OPERANDS}", text):
            return instructions.comparison(m[2], m[1].split(), *self.operands(m))
        if m := re.fullmatch(rf"zext {FLAGS}{TYPE} {OPERAND} to {TYPE}", text):
            return instructions.zero_extension(m[1].split(), self.operand(m[2], m[3]), int(m[4]))
        if m := re.fullmatch(rf"trunc {FLAGS}{TYPE} {OPERAND} to {TYPE}", text):
            return instructions.truncation(m[1].split(), self.operand(m[2], m[3]), int(m[4]))
        if m := re.fullmatch(rf"select i1 {OPERAND}, {TYPE} {OPERAND}, i\d+ {OPERAND}", text):
            return instructions.selection(self.operand("1", m[1]), *self.operands(m))
        if m := re.fullmatch(rf"freeze {TYPE} {OPERAND}", text):
            # LLVM turns poison into an arbitrary number here. Failing instead is stricter.
            return self.with_attributes("noundef", self.operand(m[1], m[2]))
        if m := re.fullmatch(r"extractvalue { i\d+, i1 } (%\S+), ([01])", text):
            return self.pairs[m[1]][int(m[2])]
        if m := re.fullmatch(rf"phi {TYPE} (\[.*\])", text):
            return self.phi(m[1], m[2])
        if m := re.fullmatch(rf"call {ATTRIBUTES}i\d+ @llvm\.([a-z.]+)\.{ARGUMENTS}", text):
            return self.with_attributes(m[1], instructions.intrinsic(m[2], *self.arguments(m)))
        raise Unsupported("unknown instruction, flag or attribute")

    def phi(self, bits: str, entries: str) -> Value:
        """Returns the operand that is listed for the block that execution came from."""
        jumps = self.jumps[self.label]
        listed = re.findall(r"\[ (.+?), %(\S+) \]", entries)
        return _merge([(jumps[source], self.operand(bits, text)) for text, source in listed])

    def operands(self, match: re.Match[str]) -> tuple[Value, Value]:
        """Reads the last three groups of `match` as a type and two operands."""
        bits, a, b = match.groups()[-3:]
        return self.operand(bits, a), self.operand(bits, b)

    def arguments(self, match: re.Match[str]) -> tuple[Value, Value]:
        """Reads the last groups of `match` as `ARGUMENTS`."""
        bits, attributes_of_a, a, attributes_of_b, b = match.groups()[-5:]
        return (
            self.with_attributes(attributes_of_a, self.operand(bits, a)),
            self.with_attributes(attributes_of_b, self.operand(bits, b)),
        )

    def with_attributes(self, attributes: str, value: Value) -> Value:
        value = _with_range(attributes, value)
        if "noundef" in attributes:
            self.fail_if(value.poison)
        return value

    def operand(self, bits: str, text: str) -> Value:
        if text in self.values:
            return self.values[text]
        # Treating `undef` as poison can only add failures.
        if text in ("poison", "undef"):
            return Value(int(bits), z3.IntVal(0), poison=z3.BoolVal(True))
        if text in ("true", "false"):
            return Value(1, z3.IntVal(int(text == "true")))
        if re.fullmatch(r"-?\d+", text):
            return Value(int(bits), z3.IntVal(int(text) % (1 << int(bits))))
        raise Unsupported(f"unknown operand `{text}`")

    def jump(self, target: str, condition: z3.BoolRef) -> None:
        sources = self.jumps.setdefault(target, {})
        # Both arms of a branch may have the same target.
        other_arm = sources.get(self.label, FALSE)
        sources[self.label] = z3.Or(other_arm, z3.And(self.reached, condition))

    def fail_if(self, condition: z3.BoolRef) -> None:
        self.failures.append(z3.And(self.reached, condition))


def _blocks(body: str) -> dict[str, list[str]]:
    """Returns the lines of each block by its label."""
    blocks: dict[str, list[str]] = {}
    label = ""
    for line in filter(None, map(_without_hints, body.splitlines())):
        if line.endswith(":"):
            label = line.removesuffix(":")
        else:
            blocks.setdefault(label, []).append(line)
    return blocks


def _execution_order(blocks: dict[str, list[str]]) -> list[str]:
    """Lists each block after all blocks that can jump to it."""
    order = graphlib.TopologicalSorter[str]()
    for label, lines in blocks.items():
        order.add(label)
        for target in re.findall(rf"label %{OPERAND}", " ".join(lines)):
            order.add(target, label)
    try:
        return list(order.static_order())
    except graphlib.CycleError:
        raise Unsupported("it has a loop") from None


def _without_hints(line: str) -> str:
    """Removes what does not affect a result: comments, branch weights and `tail`."""
    return re.sub(r";.*|, !prof !\d+|\btail (?=call )", "", line).strip()


def _merge(cases: list[tuple[z3.BoolRef, Value]]) -> Value:
    """Returns the value whose condition holds. The conditions exclude each other."""
    _, merged = cases[-1]
    for condition, value in cases[:-1]:
        merged = instructions.choice(condition, value, merged)
    return merged


def _with_range(attributes: str, value: Value) -> Value:
    if m := re.search(r"range\(i\d+ (\S+), (\S+)\)", attributes):
        return instructions.in_range(value, int(m[1]), int(m[2]))
    return value
