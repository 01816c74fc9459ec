"""Tenure and `sqlite3` on one file, in one process."""

from __future__ import annotations

import contextlib
import ctypes
import platform
import sqlite3
import sys
from pathlib import Path

import pytest

import tenure
from support import output_of, script

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="they use /proc and seccomp")

COMMITS_BETWEEN_KILLS = 10

HELPERS = '''
import contextlib, pathlib, sqlite3, subprocess, sys, time

path = sys.argv[2]
url = "sqlite://" + path

def open_database(journal_mode):
    db = sqlite3.connect(path, isolation_level=None, timeout=600)
    db.execute(f"PRAGMA journal_mode = {journal_mode}").fetchall()
    return db

def is_locked(file):
    """Ask in another process, to which all of this one's locks are visible."""
    take = "import fcntl, sys; fcntl.lockf(open(sys.argv[1], 'r+'), fcntl.LOCK_EX | fcntl.LOCK_NB)"
    other = subprocess.run([sys.executable, "-S", "-c", take, file], capture_output=True)
    return b"BlockingIOError" in other.stderr

def sqlite_threads():
    found = []
    for thread in pathlib.Path("/proc/self/task").iterdir():
        with contextlib.suppress(OSError):  # The thread has just ended.
            if (thread / "comm").read_text() == "tenure-sqlite\\n":
                found.append(thread)
    return found

def wait_for_threads(count):
    while len(threads := sqlite_threads()) != count:
        time.sleep(0.01)
    return threads

def refusal_of(call):
    try:
        call()
    except tenure.UnsafeSettings as error:
        return str(error)
    raise AssertionError("it was not refused")
'''

# Makes system calls fail in the test's own child process, as a container's profile can.
FORBID = """
import ctypes, errno, struct

def forbid(*calls):
    load_number, jump_if_equal, answer = 0x20, 0x15, 0x06
    fail, allow = 0x50000 | errno.EPERM, 0x7FFF0000
    steps = [(load_number, 0, 0, 0)]
    for call in calls:
        steps += [(jump_if_equal, 0, 1, call), (answer, 0, 0, fail)]
    steps.append((answer, 0, 0, allow))
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    program = struct.pack("HP", len(steps), ctypes.addressof(code))

    no_new_privileges, set_seccomp, filter_mode = 38, 22, 2
    prctl, word = ctypes.CDLL(None).prctl, ctypes.c_ulong
    assert prctl(no_new_privileges, word(1), word(0), word(0), word(0)) == 0
    assert prctl(set_seccomp, word(filter_mode), program) == 0
"""
CLOSE_RANGE = 436
UNSHARE = 272 if platform.machine() == "x86_64" else 97
NO_CLOSE_RANGE = f"{FORBID}\nforbid({CLOSE_RANGE})"
NO_PRIVATE_TABLE = f"{FORBID}\nforbid({CLOSE_RANGE}, {UNSHARE})"

in_both_modes = pytest.mark.parametrize("mode", ["delete", "wal"])
with_either_call = pytest.mark.parametrize(
    "system", ["", NO_CLOSE_RANGE], ids=["close_range", "unshare"]
)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "app.db"


def run(source: str, path: Path, system: str = "") -> list[str]:
    return output_of(source, "memory://", str(path), HELPERS + system)


def query(path: Path, sql: str) -> list[tuple[object, ...]]:
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as db:
        return db.execute(sql).fetchall()


@in_both_modes
def test_four_processes_lose_no_commit_when_they_are_killed(path: Path, mode: str) -> None:
    query(path, f"PRAGMA journal_mode = {mode}")
    query(path, "CREATE TABLE orders (id TEXT PRIMARY KEY, note BLOB)")
    source = """
        import itertools, sqlite3
        from concurrent.futures import ThreadPoolExecutor

        db = sqlite3.connect(sys.argv[1][len("sqlite://"):], isolation_level=None, timeout=600)
        db.execute("SELECT * FROM orders").fetchall()

        def lock():
            with store.lock(name, ttl=600):
                pass

        with ThreadPoolExecutor(1) as beside:
            for number in itertools.count():
                locking = beside.submit(lock)
                db.execute("INSERT INTO orders VALUES (?, zeroblob(2000))", [f"{name}-{number}"])
                os.write(1, f"{name}-{number}\\n".encode())
                locking.result()
    """
    committed = []
    with contextlib.ExitStack() as stack:
        workers = [stack.enter_context(script(source, f"sqlite://{path}", name)) for name in "abcd"]
        for index, victim in enumerate(workers):
            for worker in workers[index:] * COMMITS_BETWEEN_KILLS:
                committed.append(worker.stdout.readline().strip())
                assert committed[-1], worker.stderr.read()
            victim.kill()
            committed += victim.stdout.read().split()

    assert query(path, "PRAGMA integrity_check") == [("ok",)]
    assert set(committed) <= {order for (order,) in query(path, "SELECT id FROM orders")}


@in_both_modes
@with_either_call
def test_no_call_cancels_the_applications_locks(path: Path, mode: str, system: str) -> None:
    source = f"""
        tenure.init(url)
        db = open_database("{mode}")
        db.executescript("CREATE TABLE orders (id); BEGIN; SELECT * FROM orders")

        tenure.init(url)
        store = tenure.connect(url)
        store.status("job")
        list(store.list())
        if "{mode}" == "wal":  # Otherwise a reader blocks every write.
            store.lock("job").acquire().release()
        store.close()
        wait_for_threads(0)

        assert is_locked(path)
        assert "{mode}" != "wal" or is_locked(path + "-shm")
        db.close()
        assert not is_locked(path)
    """
    run(source, path, system)


def test_commits_after_init_survive_a_crash(path: Path) -> None:
    source = """
        db = open_database("wal")
        db.execute("CREATE TABLE orders (id)")
        tenure.init(url)
        for order in range(10):
            db.execute("INSERT INTO orders VALUES (?)", [order])
        os._exit(0)
    """
    run(source, path)
    assert query(path, "SELECT count(*) FROM orders") == [(10,)]


@in_both_modes
def test_a_request_respects_the_applications_transaction(path: Path, mode: str) -> None:
    source = f"""
        db = open_database("{mode}")
        db.executescript("CREATE TABLE orders (id); BEGIN IMMEDIATE")
        try:
            tenure.init(url)
        except tenure.TenureError as error:
            print(type(error).__name__)
        assert is_locked(path)
    """
    assert run(source, path) == ["Overloaded"]


def test_the_module_exports_no_symbol_of_sqlite() -> None:
    """A lookup also searches the module's libraries, so it has no SQLite among them either."""
    module = ctypes.CDLL(tenure._native.__file__)
    assert hasattr(module, "PyInit__native")
    assert not hasattr(module, "sqlite3_open_v2")


def test_the_applications_descriptors_stay_as_they_are(path: Path) -> None:
    """A shared SQLite would leave our descriptor's number for the application to close."""
    source = """
        def descriptors():
            numbers = pathlib.Path("/proc/self/fd").iterdir()
            return {number: os.readlink(number) for number in list(numbers) if number.exists()}

        db = open_database("wal")
        db.execute("CREATE TABLE orders (id)")
        before = descriptors()
        tenure.connect(url).lock("job").acquire().release()
        assert descriptors() == before
        db.close()
        others = {number: file for number, file in before.items() if not file.startswith(path)}
        assert descriptors() == others
    """
    run(source, path)


@with_either_call
def test_the_thread_inherits_no_descriptor_and_takes_no_signal(path: Path, system: str) -> None:
    source = """
        store = tenure.connect(url)
        (thread,) = wait_for_threads(1)
        print(*{os.readlink(number) for number in (thread / "fd").iterdir()})

        status = dict(line.split(":", 1) for line in (thread / "status").read_text().splitlines())
        for number in signal.SIGINT, signal.SIGTERM, signal.SIGCHLD:
            assert int(status["SigBlk"], 16) & 1 << (number - 1)
    """
    assert run(source, path, system) == ["/"]


def test_a_file_has_one_thread_under_all_names_until_its_last_store_closes(path: Path) -> None:
    source = """
        os.symlink(path, path + ".symbolic")
        stores = [tenure.connect(url + ".symbolic")]
        os.link(path, path + ".hard")
        stores += [tenure.connect(url), tenure.connect(url + ".hard")]
        threads = wait_for_threads(1)

        other = tenure.connect(url + ".other")
        wait_for_threads(2)
        for store in other, *stores[1:]:
            store.close()
        assert wait_for_threads(1) == threads

        stores[0].close()
        wait_for_threads(0)
    """
    run(source, path)


def test_a_store_moves_to_the_thread_of_the_file_that_replaces_its_own(path: Path) -> None:
    source = """
        store = tenure.connect(url)
        wait_for_threads(1)
        successor = tenure.connect(url + ".new")
        with successor.lock("job"):
            os.replace(path + ".new", path)
            os.link(path, path + ".new")
            assert store.lock("job").try_acquire() is None
            wait_for_threads(1)
    """
    run(source, path)


def test_a_forked_child_starts_a_thread_of_its_own(path: Path) -> None:
    source = """
        store = tenure.connect(url)
        if os.fork() == 0:
            db = open_database("wal")
            db.execute("CREATE TABLE orders (id)")
            store.lock("job").acquire().release()
            print(len(sqlite_threads()), is_locked(path))
            os._exit(0)
        os.wait()
        print(store.lock("job").acquire().token)
    """
    assert run(source, path) == ["1", "True", "2"]


@in_both_modes
def test_without_a_private_table_other_tables_are_refused_and_keep_their_locks(
    path: Path, mode: str
) -> None:
    source = f"""
        db = open_database("{mode}")
        db.executescript("CREATE TABLE orders (id); BEGIN; SELECT * FROM orders")

        refusal = refusal_of(lambda: tenure.init(url))
        assert "has other tables" in refusal and "`tenure store init`" in refusal, refusal
        descriptors = len(os.listdir("/proc/self/fd"))
        refusal_of(lambda: tenure.connect(url))
        assert len(os.listdir("/proc/self/fd")) == descriptors

        wait_for_threads(0)
        assert is_locked(path)
        assert "{mode}" != "wal" or is_locked(path + "-shm")
    """
    run(source, path, NO_PRIVATE_TABLE)
    assert query(path, "SELECT name FROM sqlite_master") == [("orders",)]


@in_both_modes
def test_without_a_private_table_a_file_works_until_it_has_other_tables(
    path: Path, mode: str
) -> None:
    source = f"""
        store = tenure.connect(url)
        db = open_database("{mode}")
        db.execute("ANALYZE")
        db.close()
        store.lock("job").acquire().release()

        db = open_database("{mode}")
        db.executescript("CREATE TABLE orders (id); BEGIN; SELECT * FROM orders")
        assert "has other tables" in refusal_of(store.lock("job").acquire)
        assert is_locked(path)
    """
    run(source, path, NO_PRIVATE_TABLE)


@in_both_modes
def test_without_a_private_table_the_first_migration_keeps_its_locks(path: Path, mode: str) -> None:
    source = f"""
        db = open_database("{mode}")
        db.executescript("BEGIN; CREATE TABLE orders (id)")
        assert "is in use" in refusal_of(lambda: tenure.init(url))
        assert is_locked(path)
    """
    run(source, path, NO_PRIVATE_TABLE)


@pytest.mark.parametrize(
    "schema",
    [
        "PRAGMA encoding = 'UTF-16'; CREATE TABLE orders (id)",
        "PRAGMA page_size = 65536; CREATE TABLE tenure_records_2 (id)",
        "PRAGMA page_size = 512;" + "".join(f"CREATE TABLE t{each} (id);" for each in range(20)),
    ],
    ids=["utf-16", "similar-name", "several-pages"],
)
def test_without_a_private_table_any_schema_is_recognised(path: Path, schema: str) -> None:
    with contextlib.closing(sqlite3.connect(path)) as db:
        db.executescript(schema)
    run("assert 'other tables' in refusal_of(lambda: tenure.init(url))", path, NO_PRIVATE_TABLE)


def test_without_a_private_table_an_encrypted_file_keeps_its_locks(path: Path) -> None:
    path.write_bytes(bytes(range(256)))
    source = """
        import fcntl
        file = open(path, "r+")
        fcntl.lockf(file, fcntl.LOCK_EX)
        try:
            tenure.init(url)
        except tenure.TenureError as error:
            print("not a database" in str(error), is_locked(path))
    """
    assert run(source, path, NO_PRIVATE_TABLE) == ["True", "True"]
