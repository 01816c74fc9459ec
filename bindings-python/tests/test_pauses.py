"""`tenure.testing` on data in memory, with threads and with asyncio."""

import asyncio
import re
import subprocess
import sys
import threading
from pathlib import Path

import pytest

import tenure
from support import TIMEOUT, eventually, guide_example
from tenure.testing import (
    ExplorationError,
    checkpoint,
    checkpoint_async,
    explore_pauses,
    explore_pauses_async,
    lose,
)

MISTAKES = [
    "lease check only",
    "no install",
    "install after read",
    "fence apart from write",
    "rejection ignored",
]


class Bank:
    def reset(self):
        self.balance = self.fence = 0

    def admit(self, token):
        if token < self.fence:
            raise tenure.StaleToken(f"{token} is below {self.fence}")
        self.fence = token

    def steps(self, lease, mistake):
        """Make a deposit, and yield the label of each point."""
        yield "install"
        if mistake not in ("no install", "install after read"):
            self.admit(lease.token)
        yield "read"
        balance = self.balance

        yield "check"
        if mistake == "install after read":
            self.admit(lease.token)
        lease.check()

        yield "write"
        if mistake == "rejection ignored" and lease.token < self.fence:
            return
        if mistake != "lease check only":
            self.admit(lease.token)
        if mistake == "fence apart from write":
            yield "write later"
        self.balance = balance + 1

    def matches(self, paused, rival):
        made = paused.ok + rival.ok
        balance = self.balance
        assert made <= balance <= made + (paused.kind == "lease_lost")


def on_threads(mistake, **options):
    def deposit(store):
        with store.lock("account") as lease:
            for label in bank.steps(lease, mistake):
                checkpoint(label)

    bank = Bank()
    return explore_pauses(setup=bank.reset, work=deposit, check=bank.matches, **options)


def in_tasks(mistake, **options):
    async def deposit(store):
        async with store.lock("account") as lease:
            for label in bank.steps(lease, mistake):
                await checkpoint_async(label)

    bank = Bank()
    test = explore_pauses_async(setup=bank.reset, work=deposit, check=bank.matches, **options)
    return asyncio.run(test)


def never_blocked():
    return False


def nothing(*arguments):
    pass


def hold(store):
    with store.lock("account"):
        checkpoint()


async def hold_async(store):
    async with store.lock("account"):
        await checkpoint_async()


def unchecked(work=hold, **options):
    options = {"setup": nothing, "check": nothing, "is_blocked": never_blocked, **options}
    return explore_pauses(work=work, **options)


def unchecked_async(work=hold_async, **options):
    options = {"setup": nothing, "check": nothing, "is_blocked": never_blocked, **options}
    return explore_pauses_async(work=work, **options)


@pytest.mark.parametrize("explore", [on_threads, in_tasks])
def test_a_correct_deposit_passes(explore):
    assert explore(None, is_blocked=never_blocked) == (40, 0)


@pytest.mark.parametrize("explore", [on_threads, in_tasks])
@pytest.mark.parametrize("mistake", MISTAKES)
def test_each_mistake_is_found_and_replayed(explore, mistake):
    with pytest.raises(ExplorationError, match="the check failed after A") as found:
        explore(mistake, is_blocked=never_blocked)
    assert type(found.value.__cause__) is AssertionError

    with pytest.raises(ExplorationError) as replayed:
        explore(mistake, is_blocked=never_blocked, replay=found.value.replay)
    assert str(replayed.value) == str(found.value)


def test_only_a_task_that_learns_of_its_loss_is_cancelled_at_its_pause():
    async def work(store):
        async with store.lock("account") as lease:
            for _ in range(8):
                await checkpoint_async()
                assert lease.held

    kinds = []
    asyncio.run(unchecked_async(work, check=lambda paused, rival: kinds.append(paused.kind)))
    assert kinds[1:] == ["returned", "lease_lost"] * 72


def test_the_losses_of_an_exploration_are_not_logged(caplog, memory, name):
    unchecked()
    assert "lease lost" not in caplog.text

    lease = memory.lock(name).acquire()
    lose(memory, name)
    eventually(lambda: "lease lost" in caplog.text)
    assert not lease.release()


def test_a_read_before_the_lock_is_found():
    def deposit(store):
        balance = bank.balance
        checkpoint("after the read")
        with store.lock("account") as lease:
            checkpoint("write")
            bank.admit(lease.token)
            bank.balance = balance + 1

    bank = Bank()
    with pytest.raises(ExplorationError, match="paused at point 1: after the read"):
        unchecked(deposit, setup=bank.reset, check=bank.matches)


def test_a_side_that_waits_for_a_mutex_is_found_by_time():
    def work(store):
        with store.lock("account"), mutex:
            checkpoint()

    mutex = threading.Lock()
    assert unchecked(work, is_blocked=None, blocked_after=0.1) == (2, 2)


def test_a_job_that_is_done_and_a_busy_lock_are_outcomes():
    def job(store):
        checkpoint()
        with store.lock("job", once_per=10**9, blocking=False):
            checkpoint()

    kinds = set()
    unchecked(job, check=lambda *outcomes: kinds.update(each.kind for each in outcomes))
    assert kinds == {"returned", "lease_lost", "busy", "already_done"}


def test_an_outcome_has_the_value_or_the_error_of_its_function():
    def work(store):
        try:
            hold(store)
        except tenure.LeaseLost as error:
            raise ValueError("wrapped") from error
        return "first"

    seen = []
    unchecked(work, rival=lambda store: hold(store) or "rival", check=lambda *it: seen.append(it))
    assert {rival.value for _, rival in seen} == {"rival"}
    assert {(paused.value, str(paused.error)) for paused, _ in seen} == {
        ("first", "None"),
        (None, "wrapped"),
    }


def test_any_other_exception_fails_even_in_the_handler_of_an_outcome():
    def work(store):
        try:
            hold(store)
        except tenure.LeaseLost as error:
            return error.no_such_attribute

    with pytest.raises(ExplorationError, match="A failed with: AttributeError") as found:
        unchecked(work)
    assert found.value.replay == "1.1.aware"
    assert isinstance(found.value.__cause__, AttributeError)


def loop_forever(store):
    with store.lock("account"):
        while True:
            checkpoint()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"work": lambda _: hold(tenure.connect("memory://not-given"))}, "took no lock"),
        ({"work": lambda store: store.lock("account").acquire().release()}, "no checkpoint"),
        ({"rival": lambda store: store.lock("other").acquire().release()}, "no rival"),
        ({"rival": lambda _: pytest.fail("the rival's own")}, "B failed with: Failed"),
        ({"check": lambda *_: False}, "without any pause(.|\n)*it returned False"),
        ({"max_schedules": 3}, "(?s)more than 3.*has 1 point,.*3 done, 4 expected"),
        ({"timeout": 0}, "timeout"),
        ({"work": loop_forever}, "passed 10000 points"),
        ({"work": hold_async}, "explore_pauses_async"),
    ],
)
def test_a_test_that_proves_nothing_fails(options, message):
    with pytest.raises(ExplorationError, match=message):
        unchecked(**options)

    for thread in threading.enumerate():
        if thread.name.startswith("tenure-testing"):
            thread.join(TIMEOUT)
            assert not thread.is_alive()


@pytest.mark.parametrize(
    ("options", "error", "message"),
    [
        ({"setup": None}, TypeError, "setup must be a function"),
        ({"check": lambda *_: asyncio.sleep(0), "work": 1}, TypeError, "work must be"),
        ({"setup": lambda: asyncio.sleep(0)}, TypeError, "explore_pauses_async"),
        ({"is_blocked": lambda: (False,)}, TypeError, "must return a bool"),
        ({"replay": "soon"}, tenure.InvalidArgument, "replay must be"),
        ({"max_schedules": 0}, tenure.InvalidArgument, "max_schedules"),
    ],
)
def test_bad_arguments_name_their_cause(options, error, message):
    with pytest.raises(error, match=message):
        unchecked(**options)


def test_a_blocking_checkpoint_is_refused_in_a_task_and_works_in_its_thread():
    with pytest.raises(ExplorationError, match="checkpoint_async"):
        asyncio.run(unchecked_async(hold))
    assert asyncio.run(unchecked_async(lambda store: asyncio.to_thread(hold, store))) == (4, 0)


def test_a_cancelled_exploration_ends_its_sides():
    async def main():
        async def hang(store):
            try:
                has_started.set()
                await asyncio.Event().wait()
            finally:
                has_ended.set()

        has_started, has_ended = asyncio.Event(), asyncio.Event()
        test = asyncio.ensure_future(unchecked_async(hang))
        await has_started.wait()
        test.cancel()
        await asyncio.wait_for(has_ended.wait(), TIMEOUT)
        return test.cancelled()

    assert asyncio.run(main())


def test_a_label_is_one_line_without_control_characters():
    def work(store):
        with store.lock("account"):
            checkpoint("SELECT\n  '\x1b[2J\ud800'" + "x" * 200)

    with pytest.raises(ExplorationError, match=r"1: SELECT '\\u\{1b\}\[2J\\ud800'x{80,99}\.\.\.\n"):
        unchecked(work, check=lambda *_: False)


def test_a_lease_is_lost_at_once_and_can_be_acquired_again(memory, name, tmp_path):
    async def lose_in_a_task():
        async with memory.lock(name):
            assert lose(memory, name)
            await asyncio.sleep(TIMEOUT)

    with pytest.raises(tenure.LeaseLost):
        asyncio.run(lose_in_a_task())

    for token in range(2, 200):
        lease = memory.lock(name).try_acquire()
        assert lose(memory, name)
        assert (lease.token, lease.held) == (token, False)

    assert not lose(memory, name)
    with pytest.raises(tenure.Unsupported, match="memory://"):
        lose(tenure.connect(tmp_path), name)

    guide_example("testing", "Testing your code")["test_a_lost_lease"]()


def test_lose_refuses_the_store_of_an_exploration():
    with pytest.raises(ExplorationError, match="Unsupported: lose needs a store from"):
        unchecked(lambda store: lose(store, "account"))


def test_the_first_example_fails_as_the_guide_shows_and_passes_with_its_fix():
    guide = (Path(__file__).parents[2] / "docs/guide/pauses.md").read_text()
    code, shown = re.findall(r"^```\w+\n(.*?)^```", guide, re.MULTILINE | re.DOTALL)[:2]
    code = code.replace("check=balance_matches", "check=balance_matches, blocked_after=600")

    names = {}
    exec(code, names)
    with pytest.raises(ExplorationError) as found:
        names["test_deposit"]()
    assert f"{found.value}\n" == shown

    read = "balance = account.read()"
    exec(code.replace(read, f"account.install(lease.token); {read}"), names)
    names["test_deposit"]()


def test_a_program_does_not_load_the_module():
    program = (
        "import sys, tenure; print([it for it in sys.modules if 'testing' in it or 'pauses' in it])"
    )
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "[]\n"
