"""The application's callbacks, log filters and log handlers on Tenure's threads."""

import logging
import queue
import threading

import pytest

import tenure
from support import TIMEOUT, output_of, script


@pytest.mark.parametrize("error", ["ValueError", "SystemExit"])
def test_a_log_filter_that_raises_loses_one_record(name, error):
    source = f"""
        import logging, queue
        seen = queue.Queue()

        def fail(record):
            seen.put(record.tenure["lock"])
            raise {error}

        logging.getLogger("tenure").addFilter(fail)
        for each in "ab":
            store.lock(each, at_most=0.1).acquire()
            while seen.get(timeout={TIMEOUT / 2}) != each:
                pass
            print(each)
        os._exit(0)
    """
    with script(source, f"memory://{name}", name) as process:
        output, errors = process.communicate(timeout=TIMEOUT)
    assert output.split() == ["a", "b"]
    assert error in errors


def test_a_log_filter_that_raises_does_not_fail_a_block(memory, name, caplog, monkeypatch, capsys):
    caplog.set_level(logging.DEBUG, "tenure")
    monkeypatch.setattr(logging.getLogger("tenure"), "filters", [lambda _: 1 / 0])
    with pytest.raises(SystemExit), memory.lock(name, once_per=3600):
        raise SystemExit(0)
    assert not memory.status(name).held
    assert "ZeroDivisionError" in capsys.readouterr().err


@pytest.mark.parametrize("event", ["on_lost", "on_stopping"])
def test_a_built_in_callback_is_called_without_an_argument_that_it_rejects(name, event):
    source = f"""
        import _thread
        signal.signal(signal.SIGINT, signal.default_int_handler)
        try:
            store.lock(name, at_most=0.1, {event}=_thread.interrupt_main).acquire()
            for _ in range({TIMEOUT * 10}):
                time.sleep(0.01)
        except KeyboardInterrupt:
            print("interrupted")
    """
    assert output_of(source, f"memory://{name}", name) == ["interrupted"]


def test_a_callback_that_raises_is_called_once(memory, name, monkeypatch):
    calls, failures = [], queue.Queue()

    def fail(error=None):
        calls.append(type(error))
        raise TypeError

    monkeypatch.setattr(threading, "excepthook", failures.put)
    memory.lock(name, at_most=0.1, on_lost=fail).acquire()
    assert failures.get(timeout=TIMEOUT).exc_type is TypeError
    assert calls == [tenure.LeaseLost]


def test_a_callback_whose_body_would_never_run_is_refused(memory, name):
    class Notifier:
        async def __call__(self):
            pass

    def generator():
        yield

    for function in (Notifier(), generator):
        with pytest.raises(TypeError, match="plain function"):
            memory.lock(name, on_lost=function)


def test_a_fork_waits_until_the_logging_thread_has_left_a_handler(name):
    source = """
        import logging
        stream, writing, forking = threading.Lock(), threading.Event(), threading.Event()

        class Slow(logging.Handler):
            def emit(self, record):
                with stream:
                    writing.set()
                    forking.wait()
                    time.sleep(0.1)

        logging.basicConfig(level="DEBUG", handlers=[Slow()])
        os.register_at_fork(before=forking.set)
        store.lock(name).acquire()
        writing.wait()
        if not os.fork():
            print(stream.locked())
            os._exit(0)
        os.wait()
    """
    assert output_of(source, f"memory://{name}", name) == ["False"]


@pytest.mark.parametrize("first_use", ["main", "pool"])
def test_locks_and_callbacks_work_in_the_thread_pool_of_gevent(redis_url, name, first_use):
    source = f"""
        lost = []

        def work():
            with store.lock(name):
                print(store.lock(name).try_acquire(0.05))
            store.lock(name + "-lost", at_most=0.1, on_lost=lost.append).acquire()

        def in_the_pool():
            gevent.get_hub().threadpool.apply(work)

        # A child has none of Tenure's threads yet.
        if os.fork():
            sys.exit(os.wait()[1] != 0)
        for step in [work, in_the_pool][:: {1 if first_use == "main" else -1}]:
            step()
            while not lost:
                time.sleep(0.01)
            print(lost.pop().reason)
    """
    prelude = "import gevent.monkey; gevent.monkey.patch_all()"
    assert output_of(source, redis_url, name, prelude) == ["None", "time_limit"] * 2


def test_a_release_waits_for_the_thread_that_is_logging_an_earlier_event(name):
    source = """
        import logging
        import tenure._lease
        tenure._lease._FLUSH_TIMEOUT = 60
        logging_began, logged = threading.Event(), []

        class Slow(logging.Handler):
            def emit(self, record):
                logging_began.set()
                time.sleep(0.2)
                logged.append(record)

        # The block begins while requests are not logged, so its release has no event of its own.
        with store.lock(name):
            logging.getLogger("tenure.request").setLevel("DEBUG")
            logging.getLogger("tenure.request").addHandler(Slow())
            store.lock(name).try_acquire()
            logging_began.wait()
        print(len(logged))
    """
    assert output_of(source, f"memory://{name}", name) == ["1"]
