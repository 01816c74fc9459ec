"""Runs the examples of the README and of the reference page."""

import asyncio
import contextlib
import re
from pathlib import Path
from unittest import mock

import psycopg
import pytest
import sqlalchemy

import tenure

README = (Path(__file__).parents[1] / "README.md").read_text()
REFERENCE = (Path(__file__).parents[2] / "docs/reference/python.md").read_text()
EXAMPLES = re.findall(r"^```python\n(.*?)^```", README + REFERENCE, re.MULTILINE | re.DOTALL)
RECIPES = [example for example in EXAMPLES if "tenure_admit" in example]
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


@pytest.mark.parametrize("library", ["psycopg", "sqlalchemy"])
def test_a_recipe_writes_for_the_holder_and_rejects_its_predecessor(
    postgres_url, memory, name, library
):
    (recipe,) = [recipe for recipe in RECIPES if re.search(rf"(import|from) {library}", recipe)]
    names = {"tenure": tenure}
    exec(recipe, names)
    old = memory.lock(name).acquire()
    old.release()
    with contextlib.ExitStack() as stack:
        admin = stack.enter_context(psycopg.connect(postgres_url, autocommit=True))
        admin.execute("DROP TABLE IF EXISTS orders")
        admin.execute("CREATE TABLE orders AS SELECT 7 AS id, 30 AS due, 0 AS paid")
        if library == "psycopg":
            db = stack.enter_context(psycopg.connect(postgres_url))
        else:
            db = sqlalchemy.create_engine(postgres_url.replace("postgres:", "postgresql+psycopg:"))
            stack.callback(db.dispose)
        with memory.lock(name) as new:
            names["pay"](db, new)
        assert admin.execute("UPDATE orders SET due = 99 RETURNING paid").fetchone() == (30,)
        with pytest.raises(tenure.StaleToken):
            names["pay"](db, old)
        assert admin.execute("SELECT paid FROM orders").fetchone() == (30,)
