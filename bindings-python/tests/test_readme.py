"""Runs the examples of the README and of the reference page."""

import asyncio
import re
from pathlib import Path
from unittest import mock

import pytest

import tenure

README = (Path(__file__).parents[1] / "README.md").read_text()
REFERENCE = (Path(__file__).parents[2] / "docs/reference/python.md").read_text()
EXAMPLES = re.findall(r"^```python\n(.*?)^```", README + REFERENCE, re.MULTILINE | re.DOTALL)
# `test_fencing_guide.py` runs these.
RECIPES = [example for example in EXAMPLES if ".fenced(" in example]
# The functions that the examples leave to the reader.
WORK = ["backup", "export", "read", "report", "send_batch", "serve", "transfer", "write"]


def test_the_first_examples_on_each_store(address, capsys):
    names = {}
    for example in EXAMPLES[:2]:
        exec(example.replace("redis://127.0.0.1:6379", address), names)
    first, second = map(int, re.findall(r"\d+", capsys.readouterr().out))
    assert first < second


@pytest.mark.parametrize("example", [each for each in EXAMPLES[2:] if each not in RECIPES])
def test_the_other_examples(memory, example):
    work = mock.Mock(return_value=None)
    names = {"store": memory, "tenure": tenure, "asyncio": asyncio, **dict.fromkeys(WORK, work)}
    exec(example, names)
    assert work.called
