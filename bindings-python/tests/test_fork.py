"""A fork at any moment harms neither the parent's locks nor the child."""

import os
import sys

import pytest

from support import PASSWORD, TIMEOUT, output_of

FORKS = int(os.environ.get("TENURE_TEST_FORKS", "40"))

# `idle_child(work)` forks a child that does `work`, and then keeps its copies of the descriptors.
CHILDREN = f"""
import contextlib, logging, os, random, signal, traceback, warnings
warnings.simplefilter("ignore", DeprecationWarning)
logging.disable()
TIMEOUT = {TIMEOUT}

@contextlib.contextmanager
def idle_child(work):
    answer, tell = os.pipe()
    if (child := os.fork()) == 0:
        try:
            signal.alarm(TIMEOUT)
            work()
            signal.alarm(3 * TIMEOUT)
            os.write(tell, b"y")
            signal.pause()
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(1)
    os.close(tell)
    try:
        with open(answer, "rb", buffering=0) as result:
            yield lambda: result.read(1) == b"y"
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
"""


@pytest.fixture
def sqlite_url(tmp_path):
    return f"sqlite://{tmp_path}/locks.db"


@pytest.fixture
def advisory_url(postgres_url):
    return "postgres+advisory:" + postgres_url.partition(":")[2]


@pytest.fixture(params=["folder", "sqlite", "redis", "advisory"])
def address(request):
    return request.getfixturevalue(f"{request.param}_url")


@pytest.mark.parametrize("batch", range(FORKS // 40))
def test_forks_at_random_moments_leave_no_child_hung_and_no_lock_taken(address, name, batch):
    """Each batch forks ten times on each of the four stores."""
    source = """
        stop = threading.Event()
        names = [f"{name}-{number}" for number in range(6)]

        def acquire():
            while not stop.is_set():
                store.lock(names[0]).acquire(timeout=TIMEOUT).release()
                store.status(names[0])

        def renew():
            lease = store.lock(names[1], ttl=0.5).acquire(timeout=TIMEOUT)
            stop.wait()
            lease.release()

        async def cancel():
            async def hold():
                async with store.lock(random.choice(names[2:])):
                    await asyncio.sleep(1)

            while not stop.is_set():
                task = asyncio.ensure_future(hold())
                await asyncio.sleep(random.random() * 0.004)
                task.cancel()
                await asyncio.wait([task])

        def own_lock():
            store.lock(f"{name}-child-{os.getpid()}").acquire(timeout=TIMEOUT).release()

        works = [acquire, renew, lambda: asyncio.run(cancel())]
        threads = [threading.Thread(target=work, daemon=True) for work in works]
        for thread in threads:
            thread.start()
        with contextlib.ExitStack() as children:
            results = []
            for _ in range(10):
                time.sleep(random.random() * 0.05)
                results.append(children.enter_context(idle_child(own_lock)))
            print(sum(succeeded() for succeeded in results))
            stop.set()
            for thread in threads:
                thread.join()
            for each in names:
                store.lock(each).acquire(timeout=TIMEOUT / 2).release()
    """
    assert output_of(source, address, f"{name}-{batch}", CHILDREN) == ["10"]


@pytest.mark.skipif(sys.platform != "linux", reason="it reads the names of threads from /proc")
@pytest.mark.parametrize("work", ["sqlite", "look-up"])
def test_blocking_work_leaves_no_thread_in_tokios_pool(sqlite_url, redis_server, name, work):
    """With tokio's feature `parking_lot`, such a thread makes a few children hang or crash."""
    by_name = f"redis://:{PASSWORD}@localhost:{redis_server.port}"
    source = """
        import pathlib
        store.lock(name).acquire().release()
        for thread in pathlib.Path("/proc/self/task").iterdir():
            print((thread / "comm").read_text())
    """
    threads = output_of(source, sqlite_url if work == "sqlite" else by_name, name)
    assert "tenure-blocking" in threads
    assert "tenure-tokio" not in threads


def test_a_child_survives_many_idle_threads_of_its_parent(sqlite_url, name):
    source = """
        from concurrent.futures import ThreadPoolExecutor

        def lock(number):
            own = tenure.connect(f"{sys.argv[1]}-{os.getpid()}-{number}")
            own.lock(name).acquire(timeout=TIMEOUT).release()

        def lock_many():
            with ThreadPoolExecutor(16) as threads:
                list(threads.map(lock, range(16)))

        lock_many()
        for _ in range(3):
            with idle_child(lock_many) as succeeded:
                assert succeeded()
    """
    output_of(source, sqlite_url, name, CHILDREN)


def test_a_child_is_refused_zookeeper_only_after_its_parent_has_used_it(name):
    source = """
        import socket
        silent = socket.create_server(("127.0.0.1", 0))

        def connect():
            try:
                tenure.connect(f"zookeeper://127.0.0.1:{silent.getsockname()[1]}?connect_timeout=1")
            except tenure.TenureError as error:
                print(type(error).__name__)

        for _ in range(2):
            with idle_child(connect) as succeeded:
                assert succeeded()
            connect()
    """
    errors = output_of(source, "memory://", name, CHILDREN)
    assert errors == ["Unreachable", "Unreachable", "Unsupported", "Unreachable"]


def test_a_fork_waits_for_an_sqlite_request(sqlite_url, name):
    source = """
        import subprocess
        path = sys.argv[1][len("sqlite://"):]
        # While another process reads, a commit waits with its file lock taken.
        reading = (
            "import select, sqlite3, sys; db = sqlite3.connect(sys.argv[1]); db.execute('BEGIN');"
            "db.execute('SELECT * FROM sqlite_master').fetchall(); print(flush=True);"
            "sys.stdin.readline(); select.select([], [], [], 0.3)"
        )
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
        with subprocess.Popen([sys.executable, "-c", reading, path], **pipes) as reader:
            reader.stdout.readline()
            writer = threading.Thread(target=lambda: store.lock(name).acquire().release())
            writer.start()
            while not os.path.exists(path + "-journal"):
                time.sleep(0.001)
            reader.stdin.write(b"\\n")
            own_lock = store.lock(name + "-own")
            with idle_child(lambda: own_lock.acquire(timeout=TIMEOUT / 2).release()) as succeeded:
                print(succeeded())
                writer.join()
    """
    assert output_of(source, sqlite_url, name, CHILDREN) == ["True"]


def test_a_child_that_exits_leaves_the_parents_lock_taken(address, name):
    source = """
        lease = store.lock(name).acquire()
        if os.fork() == 0:
            lease.release()
            del lease, store
            sys.exit()
        print(os.wait()[1], lease.held, tenure.connect(sys.argv[1]).lock(name).try_acquire())
        print(lease.release())
    """
    assert output_of(source, address, name, CHILDREN) == ["0", "True", "None", "True"]


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has private descriptor tables")
@pytest.mark.parametrize("reuse", ["nothing", "sockets", "files"])
def test_a_daemon_can_lock_and_keeps_its_own_descriptors(redis_url, name, reuse, tmp_path):
    source = f"""
        import fcntl, socket

        def nothing():
            return lambda: True

        def sockets():
            ends = [end for _ in range(20) for end in socket.socketpair()]
            for end in ends:
                end.send(b"mine")
            return lambda: all(end.recv(9, socket.MSG_DONTWAIT) == b"mine" for end in ends)

        def files():
            # Closing any descriptor of a file, even a duplicate, would end its POSIX lock.
            opened = [open(f"{tmp_path}/{{number}}", "w") for number in range(40)]
            for file in opened:
                fcntl.lockf(file, fcntl.LOCK_EX)
            return lambda: all("POSIX" in open(f"/proc/self/fdinfo/{{file.fileno()}}").read()
                               for file in opened)

        if os.fork() == 0:
            os.closerange(3, 1024)
            untouched = {reuse}()
            for each in store, tenure.connect(sys.argv[1]):
                print(each.lock(name).acquire(timeout=TIMEOUT / 2).release())
            print(untouched())
        else:
            assert os.wait()[1] == 0
    """
    assert output_of(source, redis_url, name, CHILDREN) == ["True"] * 3


@pytest.mark.parametrize("relative", ["./locks", "sqlite:locks.db"])
def test_a_child_in_another_directory_uses_its_parent_s_store(tmp_path, name, relative):
    (tmp_path / "other").mkdir()
    source = f"""
        os.chdir({str(tmp_path)!r})
        stores = [tenure.connect({relative!r}, lazy=lazy) for lazy in (False, True)]

        def contend():
            os.chdir("other")
            assert not any(one.lock(name).try_acquire() for one in stores)

        with stores[0].lock(name), idle_child(contend) as succeeded:
            assert succeeded()
    """
    output_of(source, "memory://", name, CHILDREN)


def test_a_signal_interrupts_a_wait_in_the_child_of_any_thread(redis_url, name):
    source = """
        def wait_until_interrupted():
            signal.signal(signal.SIGUSR1, signal.default_int_handler)
            threading.Timer(0.2, os.kill, (os.getpid(), signal.SIGUSR1)).start()
            with contextlib.suppress(KeyboardInterrupt):
                store.lock(name).acquire()

        def fork():
            with idle_child(wait_until_interrupted) as has_succeeded:
                print(has_succeeded())

        with store.lock(name):
            thread = threading.Thread(target=fork)
            thread.start()
            thread.join()
    """
    assert output_of(source, redis_url, name, CHILDREN) == ["True"]
