"""Tests the translation on handwritten IR, in the cases that correct code never reaches."""

import unittest

import z3

from .instructions import Unsupported
from .translation import translate

FAILS = None

# `%p` is poison if `%a` is 255, and `%c` is then a poisoned condition.
POISON = "%p = add nuw i8 %a, 1 \n %c = icmp eq i8 %p, 0 \n"
IS_ZERO = "%z = icmp eq i8 %b, 0 \n"
AS_BYTE = "\n %r = zext i1 %x to i8"
PANIC = "br i1 %z, label %bad, label %ok \n bad: \n call void @panic() \n unreachable \n ok: \n"
BRANCH = "br i1 %z, label %one, label %two \n one: \n br label %two \n two: \n"
PRODUCT = "%m = call { i8, i1 } @llvm.umul.with.overflow.i8(i8 %a, i8 %b) \n"

# Code that computes `%r`, and its results for pairs of `%a` and `%b`.
RESULTS: dict[str, dict[tuple[int, int], int | None]] = {
    "%r = add i8 %a, %b": {(255, 2): 1},
    "%r = sub i8 %a, %b": {(1, 2): 255},
    "%r = add nuw i8 %a, %b": {(254, 1): 255, (255, 1): FAILS},
    "%r = sub nuw i8 %a, %b": {(1, 1): 0, (1, 2): FAILS},
    "%r = add nsw i8 %a, %b": {(255, 1): 0, (127, 1): FAILS, (128, 255): FAILS},
    "%r = mul nuw nsw i8 %a, %b": {(63, 2): 126, (64, 2): FAILS, (255, 2): FAILS},
    "%r = udiv i8 %a, %b": {(7, 2): 3, (7, 0): FAILS},
    "%r = xor i8 %a, -1": {(1, 0): 254},
    "%r = add i8 %a, undef": {(0, 0): FAILS},
    "%x = icmp slt i8 %a, %b" + AS_BYTE: {(255, 0): 1, (0, 255): 0},
    "%x = icmp samesign ult i8 %a, %b" + AS_BYTE: {(1, 2): 1, (1, 128): FAILS},
    "%x = trunc nuw i8 %a to i1" + AS_BYTE: {(1, 0): 1, (2, 0): FAILS},
    "%x = trunc nsw i8 %a to i1" + AS_BYTE: {(255, 0): 1, (1, 0): FAILS},
    "%x = zext nneg i8 %a to i16 \n %r = trunc i16 %x to i8": {(127, 0): 127, (128, 0): FAILS},
    "%r = call range(i8 1, 5) i8 @llvm.umin.i8(i8 %a, i8 %b)": {(4, 9): 4, (5, 9): FAILS},
    "%r = call range(i8 -1, 5) i8 @llvm.umax.i8(i8 %a, i8 %b)": {(255, 0): 255, (5, 0): FAILS},
    "%r = call i8 @llvm.umin.i8(i8 %a, i8 range(i8 0, 5) %b)": {(9, 4): 4, (0, 5): FAILS},
    PRODUCT + "%x = extractvalue { i8, i1 } %m, 1" + AS_BYTE: {(15, 17): 0, (16, 16): 1},
    IS_ZERO + PANIC + "%r = add i8 %a, 0": {(7, 1): 7, (7, 0): FAILS},
    POISON + "%r = freeze i8 %p": {(1, 0): 2, (255, 0): FAILS},
    POISON + "%r = mul i8 %p, 0": {(255, 0): FAILS},
    POISON + "%x = or i1 %c, true" + AS_BYTE: {(0, 0): 1, (255, 0): FAILS},
    POISON + "%r = select i1 %c, i8 1, i8 1": {(255, 0): FAILS},
    POISON + IS_ZERO + "%r = select i1 %z, i8 7, i8 %p": {(255, 0): 7, (255, 1): FAILS},
    POISON + IS_ZERO + BRANCH + "%r = phi i8 [ 7, %one ], [ %p, %start ]": {
        (255, 0): 7,
        (255, 1): FAILS,
    },
    POISON + "br i1 %c, label %x, label %x \n x: \n %r = add i8 1, 1": {(0, 0): 2, (255, 0): FAILS},
    POISON + "%x = call noundef i8 @llvm.umin.i8(i8 %p, i8 1) \n %r = add i8 1, 1": {
        (0, 0): 2,
        (255, 0): FAILS,
    },
}

# Code that must be rejected, and a pattern for the message.
REJECTED = {
    "%r = sdiv i8 %a, %b": "unknown instruction.* in `%r = sdiv i8 %a, %b`",
    "%r = and i8 %a, %b": "unknown instruction",
    "store i8 %a, ptr @x": "unknown instruction",
    "%r = call i8 @other(i8 %a, i8 %b)": "unknown instruction",
    "%r = call i8 @llvm.smax.i8(i8 %a, i8 %b)": "unknown intrinsic `llvm.smax`",
    "%r = add exact i8 %a, %b": "unknown flag `exact`",
    "%r = udiv exact i8 %a, %b": "unknown instruction, flag",
    "%r = call i8 @llvm.umin.i8(i8 %a, i8 %b), !range !1": "flag or attribute",
    "%r = add i8 %a, @x": "unknown operand `@x`",
    "br label %x \n x: \n br i1 true, label %x, label %y \n y:": "it has a loop",
}


def module(code: str) -> str:
    return f"define i8 @f(i8 %a, i8 %b) {{\nstart:\n{code}\nret i8 %r\n}}\n"


class TranslationTest(unittest.TestCase):
    def test_results_and_failures(self) -> None:
        for code, results in RESULTS.items():
            function = translate(module(code), "f")
            for inputs, expected in results.items():
                with self.subTest(code=code, inputs=inputs):
                    a, b = map(z3.IntVal, inputs)
                    fails = bool(z3.simplify(function.fails_for(a, b)))
                    result = FAILS if fails else z3.simplify(function(a, b)).as_long()
                    self.assertEqual(result, expected)

    def test_unknown_code_is_rejected(self) -> None:
        for code, message in REJECTED.items():
            with self.subTest(code=code), self.assertRaisesRegex(Unsupported, message):
                translate(module(code), "f")
